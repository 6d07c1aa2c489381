"""The job of a row: its request, its trace and its files."""

import itertools
import json
import shlex
import time
from collections import namedtuple

from sites import CONTROL, PROJECT, Failure, wait_for

MODEL = "final/model.pt"
ENDED = ("SUCCEEDED", "FAILED", "CANCELLED", "TIMEOUT", "LOST")
exports = itertools.count(1)


def read(path):
    return path.read_text() if path.is_file() else None


def exported(site, job, path, user=None):
    """Returns the text of one file of a job's newest checkpoint."""
    directory = CONTROL / f"export-{next(exports)}"
    done = site.wafer("ckpt", "export", job, directory, user=user, check=False)
    if "on server: " in done.stderr and "wafer ckpt store" in done.stderr:  # it is in place on the added host
        job = site.wafer("ckpt", "store", "-q", job, user=user).stdout.strip()
        site.wafer("ckpt", "export", job, directory, user=user)
    elif done.returncode:
        raise Failure(f"the export of {job} failed: {done.stderr.strip()}")
    return read(directory / path)


class Program:
    """One run of train.sh, which may take several attempts."""

    def __init__(self, site, name, job=None, user=None):
        self.site, self.name, self.id, self.user = site, name, job, user

    @property
    def index(self):
        """The index of an array task, or an empty string."""
        return self.name.partition("-")[2]

    def trace(self, *kinds):
        lines = [line.split() for line in (read(CONTROL / f"{self.name}.trace") or "").split("\n")[:-1]]
        return [dict(kind=kind, **dict(word.split("=") for word in words)) for kind, *words in lines if kind in kinds]

    def order(self, step, order="go"):
        draft = CONTROL / "order"
        draft.write_text(f"{order}\n")
        draft.chmod(0o666)
        draft.rename(CONTROL / f"{self.name}.{step}")

    def show(self):
        return self.site.query("show", self.id, user=self.user)["item"]

    def fail_if_stuck(self, job):
        if job["state"] in (*ENDED, "HELD"):
            raise Failure(f"job {self.id} ({self.name}) is {job['state']}: {job.get('detail') or job.get('reason')}")

    def wait_until(self, what, condition):
        """Fails at once if the job ends or is held first."""
        asked = time.monotonic()

        def is_met():
            nonlocal asked
            if not condition() and time.monotonic() > asked + 1:
                asked, job = time.monotonic(), self.show()
                if not condition():
                    self.fail_if_stuck(job)
            return condition()

        wait_for(f"job {self.id} ({self.name}) {what}", is_met)

    def reaches(self, step):
        self.wait_until(f"to reach step {step}", lambda: {"kind": "waits", "step": str(step)} in self.trace("waits"))

    def becomes(self, state):
        def has_state():
            job = self.show()
            return job["state"] == state or self.fail_if_stuck(job)

        wait_for(f"job {self.id} ({self.name}) to be {state}", has_state)


Devices = namedtuple("Devices", "pool gpus flags keys directive")


class Job:
    """What the values of a row have asked for. Each option has a flag and a key of the job file."""

    def __init__(self, row, site):
        self.row, self.site = row, site
        self.flags, self.keys = [], {}
        self.directory, self.styles = "private", []
        self.has_snapshot = self.has_output_dir = self.stops_while_away = False
        self.last_backup = None  # a function that lets the program end, in place of the order at step 5
        self.independent = None  # the next job, if it does not wait for this one
        self.repeats = 0  # of the program, after it has finished
        self.earlier = None  # the id of a job that has left a model
        self.wrapper, self.base_word = [], None
        self.launcher = ""  # precedes the command in a batch script
        self.next = None  # the generator of the next stage
        self.tasks = []  # the event happens to the last one
        self.backup_step = 0

    def add(self, keys, *flags):
        self.keys |= keys
        self.flags += flags or [f"--set={key}={value}" for key, value in keys.items()]

    def request(self, pool, gpus, flags, keys=None, directive=None):
        self.devices = Devices(pool, gpus, flags, {"queue": pool, **(keys or {})}, directive)

    @property
    def task(self):
        return self.tasks[-1]

    @property
    def program(self):
        return ["bash", "train.sh", "train", self.directory, *self.styles]

    @property
    def command(self):
        return [*self.wrapper, *self.program, *([f"base={self.base_word}"] if self.base_word else [])]

    @property
    def script_line(self):
        return " ".join(word if word.startswith("base=") else shlex.quote(word) for word in self.command)

    def write_file(self):
        document = {"apiVersion": "wafer/v1", "kind": "Job", "name": "train"}
        keys = {"program.command": self.command, "program.launch": "plain", **self.devices.keys, **self.keys}
        for key, value in keys.items():
            *sections, last = key.split(".")
            place = document
            for section in sections:
                place = place.setdefault(section, {})
            place[last] = value
        (PROJECT / "job.yaml").write_text(json.dumps(document))

    def has_backed_up(self, step):
        """Whether the save of step 2 or 4 is in the vault."""
        backups = self.site.backups(self.task.id)
        if "rewrite" not in self.styles:
            return any(item["step"] >= step for item in backups)
        # A save without a number in its name is stored under the last step that the supervisor has read, which may be
        # the step before or after it. This style tears its second save, so each attempt completes one of the two.
        return any(item["attempt"] >= step // 2 for item in backups)

    def stored_model(self, task):
        """Returns the path of the model in a checkpoint."""
        return f"out{task.index}/{MODEL}" if self.has_snapshot else MODEL

    def output_directory(self, task, pool):
        return self.site.home_of(pool) / PROJECT.name / f"out{task.index}"

    def model(self, task):
        """Returns the model from where the user would look for it: the output directory, or else the vault."""
        if self.has_output_dir:
            return read(self.output_directory(task, task.trace("starts")[-1]["pool"]) / MODEL)
        return exported(self.site, task.id, self.stored_model(task))
