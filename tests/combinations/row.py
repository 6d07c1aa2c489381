"""Runs one row, inside its namespaces: row.py FOLDER INSTALLATION VALUE,VALUE,...

The log goes to standard output. FOLDER/verdicts.json gets each check that was made, with null or why it failed.
"""

import contextlib
import json
import os
import subprocess
import sys
import tempfile
from collections import namedtuple
from pathlib import Path

from job import MODEL, Job, Program, exported, read
from sites import BIN, CONTROL, PATIENCE_S, Failure, enter_machine
from table import DIMENSIONS, EXCLUDED, UNSUPPORTED

Row = namedtuple("Row", DIMENSIONS)
ONLY_COPY = f"{'model':2097152}"


def unsupported_pair(row):
    return next((pair for pair in EXCLUDED if set(pair) <= set(row)), None)


def plain_model(task):
    """Runs the program without Waferd."""
    with tempfile.TemporaryDirectory() as folder:
        for step in 3, 5:
            Path(folder, f"{task.name}.{step}").write_text("go\n")
        environment = {"PATH": os.defpath, "CONTROL": folder, "WAFER_ARRAY_INDEX": task.index}
        command = ["bash", BIN / "source/train.sh", task.name.partition("-")[0], folder]
        subprocess.run(command, env=environment, check=True, stdout=subprocess.DEVNULL, timeout=PATIENCE_S)
        return Path(folder, MODEL).read_text()


def expect(what, found, wanted):
    if found != wanted:
        raise Failure(f"{what}: wanted {wanted!r:.80}, found {found!r:.80}")


class Run:
    def __init__(self, row):
        self.row, self.verdicts = row, {}
        self.values = Row(*(DIMENSIONS[dimension][value] for dimension, value in row._asdict().items()))
        self.site = self.values.where()
        self.job = Job(row, self.site)

    def check(self, name, function):
        """A check that has failed once stays failed."""
        try:
            function()
            self.verdicts.setdefault(name, None)
        except (Failure, subprocess.TimeoutExpired) as failure:
            print(f"FAILED {name}: {failure}")
            self.verdicts[name] = self.verdicts.get(name) or str(failure)
        return self.verdicts[name] is None

    # ---- the stages ----

    def set_up(self):
        """Starts the site with an earlier job and a bystander, and prepares the vault and the event."""
        site, job, values = self.site, self.job, self.values
        values.on(job)
        values.files(job)
        site.request(job)
        site.start(job)
        site.set_quota(storage="1G")
        values.policy(job)

        script = "printf %-2097152s model >$WAFER_CKPT_DIR/model.pt"
        job.earlier = site.wafer("run", "-qd", "--wait", "--queue", "wafer", "sh", "-c", script).stdout.split()[0]
        values.start(job)
        values.command(job)
        flags = ["--name", "bystander", "--priority", "p1", *site.one_system(job.devices.pool)]
        command = ["bash", "-c", (BIN / "source/train.sh").read_text(), "-", "bystander", "private"]
        started = site.wafer("run", "-qd", *flags, *command, user=site.neighbour, quiet=True)
        self.bystander = Program(site, "bystander", started.stdout.strip(), site.neighbour)
        self.bystander.reaches(3)

        self.vault, self.event, job.next = values.vault(job), values.event(job), values.next(job)
        next(self.vault)
        next(self.event)
        for entry in UNSUPPORTED.values():
            if entry.applies and entry.applies(job):
                entry.adapt(job)

    def submit(self):
        site, job = self.site, self.job
        done = self.values.how(job)
        self.check("says-so", lambda: self.warns_where_it_applies(done.stderr))
        if done.returncode:
            raise Failure(f"the job was refused: {done.stderr.strip()}")
        ids = [item["id"] for item in site.query("ls", "--all", "--name", "train")["items"]]
        tasks = [Program(site, f"train-{index}", f"{min(ids)}_{index}") for index in range(1, len(ids) + 1)]
        job.tasks = tasks if len(ids) > 1 else [Program(site, "train", ids[0])]

    def run_to_last_wait(self):
        """The other tasks of an array finish. The event happens after step 3, and the job then gets to step 5."""
        site, job = self.site, self.job
        self.submit()
        for task in job.tasks[:-1]:
            task.order(3)
            task.order(5)
            task.becomes("SUCCEEDED")
        job.task.reaches(3)

        def has_dealt_with_save():
            job.backup_step = 2 if job.has_backed_up(2) else 0
            return job.backup_step or site.has_skipped_backup(job.task.id)

        job.task.wait_until("to back up its save, or to skip that", has_dealt_with_save)
        next(self.event, None)
        job.task.order(3)
        job.task.reaches(5)

    def run_to_end(self):
        if self.job.last_backup:
            self.job.last_backup()
        self.job.task.order(5)
        self.job.task.becomes("SUCCEEDED")
        next(self.vault, None)

    def run(self):
        if not self.check("set-up", self.set_up):
            return
        if unsupported_pair(self.row):
            self.check("says-so", self.says_so)
            return
        if self.check("succeeds", self.run_to_last_wait):
            if self.check("next", lambda: next(self.job.next)):
                del self.verdicts["next"]  # it has only begun
            if self.check("succeeds", self.run_to_end):
                self.check("steps", self.repeats_no_more_steps)
                self.check("inputs", self.had_the_same_inputs)
                self.check("grace", self.had_its_grace_period)
                self.check("devices", self.had_its_devices)
                self.check("ranks", self.had_its_ranks)
                # Without a result, the next stage has nothing to work on.
                if self.check("result", self.equals_plain_run) and "next" not in self.verdicts:
                    self.check("next", self.next_stage_gets_result)
                    self.check("copies", self.equals_plain_run)
        self.check("copies", self.keeps_only_copies)
        self.check("bystander", self.leaves_bystander_alone)

    # ---- the checks ----

    def says_so(self):
        self.site.said, words = "", UNSUPPORTED[unsupported_pair(self.row)].words
        with contextlib.suppress(Failure):
            self.submit()
            next(self.job.next)
        if words not in self.site.said:
            raise Failure(f"the submission did not say {words!r}, but {self.site.said!r}")

    def warns_where_it_applies(self, said):
        for words, applies, _ in UNSUPPORTED.values():
            if applies and applies(self.job) != (words in said):
                raise Failure(f"the submission should {'not ' * (words in said)}say {words!r}, and said {said!r}")

    def equals_plain_run(self):
        for task in self.job.tasks:
            expect(f"the model of {task.name}", self.job.model(task), plain_model(task))

    def next_stage_gets_result(self):
        expect("the model that the next stage got", next(self.job.next), plain_model(self.job.task))

    def repeats_no_more_steps(self):
        """A restart continues from the last intact save on its disk, or from the backup if that is later."""
        for task in self.job.tasks:
            saved, floor, starts = {}, 0, 0
            for entry in task.trace("starts", "saves", "tears"):
                if entry["kind"] == "starts":
                    starts += 1
                    wanted = max(saved.get(entry["disk"], 0), floor)
                    if int(entry["step"]) < wanted:
                        raise Failure(f"{task.name} restarted at step {entry['step']}, and not at {wanted}")
                else:
                    saved[entry["disk"]] = int(entry.get("step", 0))
                    floor = self.job.backup_step if task is self.job.task else 0
            has_event = self.job.stops_while_away or self.row.event not in ("no-event", "away")
            interrupted = task is self.job.task and has_event
            repeats = self.job.repeats if task is self.job.task else 0
            expect(f"the number of starts of {task.name}", starts, 1 + interrupted + repeats)

    def had_the_same_inputs(self):
        base = "model" if self.job.base_word else "none"
        for task in self.job.tasks:
            first, *others = task.trace("reads")
            expect(f"the base model of {task.name}", (first["argument"], first["variable"]), (base, base))
            for inputs in others:
                for name, value in inputs.items():
                    expect(f"the input {name!r} of {task.name} after a restart", value, first[name])

    def had_its_grace_period(self):
        """The children of a batch script follow Slurm's rules instead."""
        if self.row.event in ("cancel", "preemption", "fallback") and self.row.how != "sbatch":
            expect("whether the signal handler finished", bool(self.job.task.trace("stops")), True)

    def had_its_devices(self):
        """A job keeps its GPUs in another pool that has some. Any other job gets one whole system there."""
        devices = self.job.devices
        for task in self.job.tasks:
            for number, start in enumerate(task.trace("starts")):
                has_moved = self.row.event == "fallback" and task is self.job.task and number > 0
                pool = self.job.keys["fallback.pool"] if has_moved else devices.pool
                expect(f"the pool of {task.name}", start["pool"], pool)
                gpus = set(start["gpus"].split(",")) - {""}
                if gpus == {"all"}:
                    gpus = range(self.site.gpus_of_host(pool))
                whole = self.site.gpus_of_system(pool)
                wanted = whole if has_moved and not (whole and devices.gpus) else devices.gpus
                expect(f"the number of GPUs of {task.name}", len(gpus), wanted)

    def had_its_ranks(self):
        for task in self.job.tasks:
            ranks = [int(start["ranks"]) for start in task.trace("starts")]
            expect(f"the ranks of each attempt of {task.name}", ranks, [self.job.devices.gpus or 1] * len(ranks))

    def keeps_only_copies(self):
        """The earlier job's model is only in the vault. A save in an output directory may be moved, but not deleted."""
        expect("the model of the earlier job", exported(self.site, self.job.earlier, "model.pt"), ONLY_COPY)
        for task in self.job.tasks if self.job.has_output_dir else []:
            for entry in task.trace("starts", "saves"):
                if entry["kind"] == "starts":
                    directory = self.job.output_directory(task, entry["pool"])
                elif not any(directory.rglob(f"{entry['file']}*")):
                    raise Failure(f"the save {entry['file']} of {task.name} is gone")

    def leaves_bystander_alone(self):
        bystander = self.bystander
        bystander.order(3)
        bystander.order(5)
        bystander.becomes("SUCCEEDED")
        expect("the number of starts of the bystander", len(bystander.trace("starts")), 1)
        path = f"wafer-ckpt/{MODEL}" if "--snapshot" in self.site.anywhere else MODEL
        model = exported(self.site, bystander.id, path, bystander.user)
        expect("the model of the bystander", model, plain_model(bystander))

    def describe(self):
        for file in sorted(CONTROL.glob("*.trace")):
            print(f"---- {file.name}\n{read(file)}", end="")
        for task in self.job.tasks:
            for verb in "explain", "events", "logs":
                self.site.wafer(verb, task.id, check=False)


def main(folder, install, name):
    enter_machine(Path(folder), install)
    run = Run(Row(*name.split(",")))
    run.run()
    if any(run.verdicts.values()):
        run.describe()
    Path("/srv/verdicts.json").write_text(json.dumps(run.verdicts))


if __name__ == "__main__":
    main(*sys.argv[1:])
