"""differential_vault.py WORK_DIR FIRST-LAST: differential.py on a personal site whose vault is often full.

A thread lowers and raises the storage limit all the time, so any backup may be skipped or freed.
The seeds also cancel and resume the job, roll it back, and start another job from its result.
"""
import collections
import json
import os
import random
import shutil
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

import differential
from differential import differences, read_tree, until, wafer
from generated import Saves

squeezes = 0  # how often the vault has been full


def squeeze(has_ended):
    global squeezes
    pick = random.Random(0)
    while not has_ended.is_set():
        wafer("quota", "set", f"user:{os.getuid()}", "--set", "storage=1M")
        until("a full vault", lambda: json.loads(wafer("-o", "json", "quota", "show"))["personal_vault"]["is_full"])
        has_ended.wait(pick.choice([0.5, 2, 6]))
        squeezes += 1
        wafer("quota", "set", f"user:{os.getuid()}", "--set", "storage=100G")
        has_ended.wait(pick.choice([1, 3]))


class Trial(differential.Trial):
    stored_step = property(lambda self: 0, lambda self, step: None)  # no backup is certain to stay

    def __init__(self, seed):
        super().__init__(seed)
        if self.mode == "private":
            self.mode = "new"
        self.is_named = self.is_marked or self.has_pattern or self.habits.names[0] in differential.CONVENTIONAL
        self.rollback_step = None
        for fault in self.faults:  # a plain copy cannot move to another disk
            if fault["kind"] in ("move", "stop"):
                fault |= {"kind": "stop", "then": self.pick.choice(["resume", "resume", "rollback"])}

    def checkpoints(self):
        listed = json.loads(wafer("-o", "json", "ckpt", "ls", self.id))
        return [each for each in listed["items"] if each["state"] == "VERIFIED"] + listed["in_place"]

    def step_in(self, checkpoint):
        export = self.home / "stored"
        shutil.rmtree(export, ignore_errors=True)
        subprocess.run(["wafer", "ckpt", "export", checkpoint, export], capture_output=True, check=False)
        return Saves(self.habits, export).newest_step()

    def exported_step(self):
        return self.step_in(self.id)

    def stop_job(self, fault):
        if fault.get("then") == "resume":
            wafer("cancel", self.id)
            self.job.await_end()
            until("the cancellation", lambda: self.show()["state"] == "CANCELLED")
            self.id = wafer("resume", "-q", self.id, cwd=self.home / "work")
            self.counts["resumed jobs"] += 1
        elif fault.get("then") == "rollback" and self.is_named:
            wafer("requeue", "--hold", self.id)
            self.job.await_end()
            until("the hold", lambda: self.show()["state"] == "HELD")
            self.roll_back()
        else:
            super().stop_job(fault)

    def roll_back(self):
        for each in sorted(self.checkpoints(), key=lambda each: each["step"]):
            step = each["resume_step"] != 0 and self.step_in(each["id"])
            if step and not subprocess.run(["wafer", "resume", self.id, "--from", each["id"]],
                                           capture_output=True, check=False).returncode:
                # The resume point is not in the export if the user has deleted it from the directory.
                self.rollback_step = max(step, each["resume_step"] or 0)
                self.counts["rollbacks in place" if each["directory"] else "rollbacks to a backup"] += 1
                return
        wafer("release", self.id)

    def restart(self, fault):
        if self.rollback_step is None:
            return super().restart(fault)
        self.job.await_start()
        self.job.advance("loaded")
        step = self.job.at["step"]
        assert step and step <= self.rollback_step, f"a rollback to step {self.rollback_step} loaded {step}"
        return False

    def compare_at_end(self):
        super().compare_at_end()
        self.counts["results in place"] += bool(self.show()["checkpoint"]["in_place"])
        self.compare_initial_files()
        self.keep_only_copy()

    def compare_initial_files(self):
        copy = self.home / "initial"
        wafer("run", "-q", "--detach", "--wait", "--init-from", self.id, "--", "sh", "-c",
              'cp -a "${WAFER_INIT_FROM%%/init*}/init" "$0"', copy, cwd=self.home)
        found, expected = read_tree(copy), read_tree(self.home / "export")
        different = {name: how for name, how in differences(expected, found).items() if how != "missing"}
        assert Saves(self.habits, copy).newest_step() == Saves(self.habits, self.home / "export").newest_step()
        assert not different or not self.show()["checkpoint"]["in_place"], f"--init-from gives {different}"

    def keep_only_copy(self):
        """Once the output directory is gone, a full vault must keep the result that it has."""
        shutil.rmtree(self.home / "work")
        before = squeezes
        if self.show()["checkpoint"]["in_place"]:
            return
        until("a full vault", lambda: squeezes > before)  # a decision from before the removal is over
        stored, before = self.show()["checkpoint"], squeezes
        if not stored["in_place"]:
            until("a full vault", lambda: squeezes > before)
            assert self.show()["checkpoint"] == stored, "the vault has freed the only copy"
            self.counts["only copies kept"] += 1


if __name__ == "__main__":
    differential.Trial = Trial
    first, last = map(int, sys.argv[2].split("-"))
    wafer("run", "-q", "--", "sh", "-c", 'head -c 2M /dev/urandom >"$WAFER_CKPT_DIR/ballast"')
    has_ended = threading.Event()
    with ThreadPoolExecutor(13) as pool:
        squeezer = pool.submit(squeeze, has_ended)
        try:
            counts = sum(pool.map(differential.check, range(first, last + 1)), collections.Counter())
        finally:
            has_ended.set()
        squeezer.result()
    print(f"{last + 1 - first} seeds:", ", ".join(f"{count} {name}" for name, count in sorted(counts.items())))
    sys.exit(counts["clean seeds"] != last + 1 - first)
