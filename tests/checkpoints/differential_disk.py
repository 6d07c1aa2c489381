"""differential_disk.py DISK FIRST-LAST: differential.py on a disk that is nearly full.

DISK is a tmpfs with the site's vault and spool. It also gets the job's output directory, one seed at a time.
Its size is what the plain copy has needed so far, plus a drawn slack. Backups may be skipped or deleted,
but the job must never run out of space, and must find the files of a plain restart.
"""
import collections
import os
import shutil
import subprocess
import sys
from pathlib import Path

import differential
from differential import differences, read_tree, until, wafer

DISK = Path(sys.argv[1])
MARGIN_BYTES = 14 << 20  # the vault leaves 12 MiB free, and the journal grows
os.environ["GENERATED_BYTES"] = str(4 << 20)


def tree_bytes(root):
    return sum(path.lstat().st_size for path in root.rglob("*"))


def has_pieces():
    return any(DISK.glob("state/waferd/*/vault/ckpt/*/pieces/*.*"))


def after_each_point(copy, action):
    receive = copy.receive
    copy.receive = lambda: (receive(), action())


class Trial(differential.Trial):
    stored_step = property(lambda self: 0, lambda self, step: None)  # no backup is certain to stay

    def __init__(self, seed):
        super().__init__(seed)
        if self.mode == "private":
            self.mode = "new"
        for fault in self.faults:  # a plain copy cannot move to another disk
            fault["kind"] = {"move": "stop", "lose_host": "power_cut"}.get(fault["kind"], fault["kind"])
        self.save_bytes = self.habits.size * len(self.habits.files)
        self.size = 0
        self.fixed_bytes = (shutil.disk_usage(DISK).used + MARGIN_BYTES
                            + self.save_bytes * self.pick.choice([1, 2, 3, 5]))
        (DISK / "work").mkdir()
        (self.home / "work").symlink_to(DISK / "work")
        after_each_point(self.plain, self.grow_disk)
        after_each_point(self.job, self.await_room)

    def grow_disk(self):
        size = self.fixed_bytes + tree_bytes(self.home / "plain")
        if size > self.size:
            self.size = size
            subprocess.run(["mount", "-o", f"remount,size={size}", DISK], check=True)

    def await_room(self):
        """A real program takes longer between two saves than the vault needs to free space."""
        if self.job.at["where"] == "step":
            until("room for two saves",
                  lambda: shutil.disk_usage(DISK).free >= 2 * self.save_bytes or not has_pieces())

    def exported_step(self):
        events = wafer("events", self.id)
        return self.habits.every if "is VERIFIED" in events or "is INCOMPLETE" in events else 0

    def compare_at_end(self):
        for copy in (self.plain, self.job):
            if copy.at["where"] != "finished":
                copy.advance("finished")
            copy.await_end(b"go")
        assert self.process.wait() == 0
        wafer("wait", "--timeout", f"{differential.PATIENCE_S}s", self.id)
        different = differences(read_tree(self.plain.out), read_tree(self.job.out))
        assert not different, f"the output directory differs: {different}"
        events = wafer("events", self.id)
        assert "SUSPENDED" not in events, "the job waited for a backup"
        self.counts["seeds with a skipped backup"] += "backups are skipped" in events
        self.counts["seeds with a stored backup"] += "is VERIFIED" in events

    def close(self):
        super().close()
        until("the end of the job", lambda: self.show()["ended_at"])
        until("the deletion", lambda: not subprocess.run(["wafer", "data", "delete", "--yes", self.id],
                                                         capture_output=True, check=False).returncode)
        until("an empty vault", lambda: not has_pieces())
        shutil.rmtree(DISK / "work")


if __name__ == "__main__":
    differential.Trial = Trial
    first, last = map(int, sys.argv[2].split("-"))
    counts = sum(map(differential.check, range(first, last + 1)), collections.Counter())
    print(f"{last + 1 - first} seeds:", ", ".join(f"{count} {name}" for name, count in sorted(counts.items())))
    sys.exit(counts["clean seeds"] != last + 1 - first)
