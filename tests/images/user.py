"""What the cases do as a user."""

import subprocess

from job import Program
from sites import BIN, PATIENCE_S, PROJECT


def has(text, *parts):
    assert all(part in text for part in parts), f"{text!r} lacks one of {parts}"


def same(found, wanted):
    assert found == wanted, f"wanted {wanted!r}, found {found!r}"


def files_with(text, *directories):
    return subprocess.run(["grep", "-rlFs", "-D", "skip", text, *directories], capture_output=True).stdout.split()


def until(file):
    return f"until [ -e {PROJECT / file} ]; do sleep 0.1; done"


class Job(Program):
    def __init__(self, site, done):
        super().__init__(site, "job", done.stdout.split()[-1])

    def log(self):
        return self.site.wafer("logs", self.id).stdout

    def events(self):
        return self.site.wafer("events", self.id).stdout

    def prints(self, text):
        self.wait_until(f"to print {text}", lambda: text in self.log())

    def ends(self, state="SUCCEEDED"):
        """Returns its log."""
        self.site.wafer("wait", "--timeout", f"{PATIENCE_S}s", self.id, check=False)
        log = self.log()
        same(self.show()["state"], state)
        return log


class User:
    """A mix-in for a site."""

    def run(self, image, script, *flags, **variables):
        exports = [f"{name}={value}" for name, value in variables.items()]
        return Job(
            self, self.call("env", *exports, "wafer", "run", "-qd", "--image", image, *flags, "sh", "-ec", script)
        )

    def sbatch(self, script, *flags):
        (PROJECT / "job.sh").write_text(f"#!/bin/bash\n{script}\n")
        return Job(self, self.call(BIN / "slurm-bin/sbatch", *flags, "job.sh"))

    def refuses(self, status, text, *flags):
        done = self.wafer("run", "-d", *flags, "true", check=False)
        has(done.stderr, text)
        same(done.returncode, status)
        return done.stderr
