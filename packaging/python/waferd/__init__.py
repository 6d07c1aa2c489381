"""Submit and follow Waferd jobs from Python.

    job = waferd.submit(["python", "train.py"], gpus=1, snapshot=True)
    print(waferd.wait(job).metrics["loss"])

Each function runs the client `wafer`, which finds the controller as it does in a shell.
Other keyword arguments are the command's flags: `output_dir="out"` is `--output-dir out`.
The functions may be called from several threads.

resumable() is for the job's own script, and runs no command.
"""

from __future__ import annotations

import itertools
import json
import math
import os
import shutil
import subprocess
import sys
import time
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any, TypeVar, Union, overload

__all__ = [
    "Error", "Job", "JobFailed", "Point", "Timeout",
    "cancel", "fetch", "get", "jobs", "logs", "metrics", "resumable", "submit", "tasks", "wait",
]  # fmt: skip

Word = Union[str, int, float, "os.PathLike[str]", "Job"]
# True gives a flag without a value, and False or None omits it. A sequence or a mapping repeats the flag.
Flag = Union[None, bool, Word, Sequence[Word], Mapping[str, Word]]

_Item = TypeVar("_Item")

_CHECK_SECONDS = 5  # how often wait() looks for a job that Waferd has held
_OUTAGE_SECONDS = 600  # how long it waits for a controller that is restarting
# These end a wait even if the job is pending.
_FAILURE_REASONS = ("RetryLimit", "LaunchFailed", "Diverged", "DependencyNeverSatisfied")
_ALL_JOBS = 1_000_000
_EXIT_OUTCOMES = range(1, 64)  # of `wafer wait`: how the job ended, or that it has not
_EXIT_UNREACHABLE = 69


class Error(Exception):
    """A command failed. The text is the client's message, and `code` is a name such as E_DENIED."""

    def __init__(self, message: str, exit_status: int | None = None, code: str | None = None) -> None:
        super().__init__(message)
        self.exit_status = exit_status
        self.code = code


class Timeout(Error):
    """wait() reached its time limit. The job continues."""


class JobFailed(Error):
    """`job` ended without success, or Waferd has held it after a failure or a wrong start."""

    def __init__(self, job: Job) -> None:
        reason = job.raw["reason"] or {}
        detail = job.raw["detail"] or reason.get("detail")
        super().__init__(f"job {job.id} is {job.state}" + (f": {detail}" if detail else ""))
        self.job = job

    def __reduce__(self) -> tuple[type[JobFailed], tuple[Job]]:
        return JobFailed, (self.job,)  # so that a process pool can return it


@dataclass(frozen=True)
class Job:
    """A job at one moment. get() returns a newer view."""

    id: str  # "7", or "7_2" for a task of an array
    name: str
    state: str
    attempt: int
    exit_code: int | None
    metrics: Mapping[str, float] = field(compare=False)  # the last value of each
    raw: Mapping[str, Any] = field(compare=False, repr=False)  # the item of `wafer show -o json`


@dataclass(frozen=True)
class Point:
    """One point of a job's curves. The step falls back when an attempt resumes from a checkpoint."""

    attempt: int
    step: int
    loss: float | None
    eval_loss: float | None
    steps_per_s: float | None


Target = Union[Job, int, str]  # a job, its ID or its name


def _client() -> str:
    """The wheel's own client, which need not be on PATH. Without the wheel, the one on PATH."""
    site_packages = Path(__file__).absolute().parent.parent
    # `pip install --target DIR` uses DIR for both. Otherwise the module is in PREFIX/lib/pythonX.Y/site-packages.
    is_installed = any(site_packages.glob("waferd-*.dist-info"))
    for prefix in (site_packages, site_packages.parent.parent.parent) if is_installed else ():
        if (prefix / "libexec/waferd/bin/wafer").exists():
            return str(prefix / "libexec/waferd/bin/wafer")
    found = shutil.which("wafer")
    if not found:
        raise Error("the command wafer is not on PATH")
    return os.path.abspath(found)


def _word(value: Word) -> str:
    if isinstance(value, Job):
        return value.id
    return os.fspath(value) if isinstance(value, os.PathLike) else str(value)


def _flags(flags: Mapping[str, Flag]) -> list[str]:
    words = []
    for name, value in flags.items():
        flag = "--" + name.replace("_", "-")
        if value is None or isinstance(value, bool):
            words += [flag] if value else []
        elif isinstance(value, Mapping):
            words += [f"{flag}={key}={_word(each)}" for key, each in value.items()]
        else:
            for each in value if isinstance(value, Sequence) and not isinstance(value, str) else [value]:
                kind = "afterok:" if name == "after" and isinstance(each, Job) else ""
                words.append(f"{flag}={kind}{_word(each)}")
    return words


def _error(stderr: str, status: int) -> Error:
    lines, code = [], None
    for line in stderr.splitlines():
        if line.startswith('{"schema":"wafer.error/'):
            error = json.loads(line)
            line = ": ".join(filter(None, [error["field"], error["message"]]))
            line += f" ({error['hint']})" if error["hint"] else ""
            code = error["code"]
        lines.append(line)
    return Error("\n".join(lines) or f"wafer exited with status {status}", status, code)


def _run(*words: str, is_log: bool = False, cwd: Word | None = None) -> str:
    """Return the client's output. Its warnings go to sys.stderr, where a notebook shows them too."""
    try:
        done = subprocess.run(
            [_client(), "-o", "table" if is_log else "json", *words],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT if is_log else subprocess.PIPE,  # a log has the program's two streams
            cwd=None if cwd is None else _word(cwd),
            check=False,
        )
    except OSError as error:
        raise Error(f"cannot run wafer: {error}") from error
    stdout, stderr = done.stdout.decode(errors="replace"), (done.stderr or b"").decode(errors="replace")
    if done.returncode:
        raise _error(stdout if is_log else stderr, done.returncode)
    sys.stderr.write(stderr)
    return stdout


def _job(item: Mapping[str, Any], is_whole_array: bool = False) -> Job:
    numbers = {}
    for name, value in {"loss": (item["progress"] or {}).get("loss"), **(item["metrics"] or {})}.items():
        try:
            numbers[name] = float(value)
        except (TypeError, ValueError):
            continue  # a status line may also have text, such as phase=eval
    is_task = item["array_id"] is not None and not is_whole_array
    job_id = f"{item['array_id']}_{item['array_index']}" if is_task else str(item["array_id"] or item["id"])
    return Job(job_id, item["name"], item["state"], item["attempt"], (item["exit"] or {}).get("code"), numbers, item)


def _id(job: Target) -> str:
    return job.id if isinstance(job, Job) else str(job)


def submit(command: str | Sequence[Word], *, cwd: Word | None = None, **flags: Flag) -> Job:
    """Submit a program, as `wafer run --detach` does in the directory `cwd`.

    A string is a shell command. With `array`, the result's ID stands for the whole array.
    With several GPUs, a command without a launcher or a framework needs `launch`: "per_rank" or "plain".
    """
    if refused := flags.keys() & {"plan", "wait", "follow", "stdin", "pty"}:
        raise Error(f"submit() only submits the job, so it does not take {min(refused)}", code="E_USAGE")
    words = [command] if isinstance(command, str) else [_word(word) for word in command]
    reply = json.loads(_run("run", "--detach", *_flags(flags), "--", *words, cwd=cwd))
    return _job(reply["item"], is_whole_array=True)


def jobs(**flags: Flag) -> list[Job]:
    """List your active jobs, as `wafer ls` does. `all=True` adds the ended ones."""
    return [_job(item) for item in json.loads(_run("ls", *_flags({"limit": _ALL_JOBS, **flags})))["items"]]


def get(job: Target) -> Job:
    """Return the job as it is now. For an array, that is its first task under the array's ID."""
    item = json.loads(_run("show", "--", _id(job)))["item"]
    return _job(item, is_whole_array=_id(job) in (str(item["array_id"]), item["name"]))


def tasks(job: Target) -> list[Job]:
    """Return the tasks of an array, by index. Any other job is its only task.

    As in `wafer show`, an array's name means the latest run of each task, and so does get() of that name.
    """
    first = job if isinstance(job, Job) and job.raw.get("array_summary") else get(job)
    ids = (first.raw.get("array_summary") or {}).get("jobs")
    if not ids:
        return [first]
    named = {task.raw["id"]: task for task in jobs(all=True, name=first.name, user=first.raw["uid"])}
    return [named[each] for each in ids]


def _is_over(job: Job) -> bool:
    """Whether the job has ended, or needs a person after a failure or a wrong start."""
    reason = job.raw["reason"] or {}
    if job.state == "PENDING" and reason.get("path"):  # it still tries again by itself
        return False
    return bool(job.raw["ended_at"] or reason.get("after_failure") or reason.get("code") in _FAILURE_REASONS)


def _pause(job: Job, seconds: float) -> None:
    """Sleep, but not beyond the job's end."""
    try:
        _run("wait", "--quiet", f"--timeout={math.ceil(seconds)}s", job.id)
    except Error as error:
        if error.exit_status not in _EXIT_OUTCOMES:
            raise


def _print_warnings(found: Sequence[Job]) -> None:
    """Print each distinct warning once, as `wafer wait` does."""
    texts: dict[str, str] = {}
    for job in found:
        if job.raw.get("warning_count"):
            for event in json.loads(_run("events", f"--limit={_ALL_JOBS}", job.id))["items"]:
                if event["kind"] == "JOB_WARNING":
                    texts.setdefault(event["text"], job.id)
    for text, job_id in texts.items():
        print(f"wafer: warning: job {job_id}: {text}", file=sys.stderr)


def wait(job: Target, *, timeout: float | None = None, check: bool = True) -> Job:
    """Wait until the job or array ends, or until Waferd holds it after a failure or a wrong start.

    Raises JobFailed unless it succeeded or `check` is false, and Timeout after `timeout` seconds.
    For an array, the result is the first task that did not succeed, if there is one.
    The job's warnings are printed on sys.stderr at the end.
    """
    deadline = math.inf if timeout is None else time.monotonic() + timeout
    reached = time.monotonic()
    while True:
        try:
            job = job if isinstance(job, Job) else get(job)  # a name may later mean another job
            found = tasks(job)
            reached = time.monotonic()
            if all(map(_is_over, found)):
                _print_warnings(found)
                break
            if reached < deadline:
                is_mixed = len({task.raw["array_id"] for task in found}) > 1  # no ID stands for all of them
                awaited = next(task for task in found if not _is_over(task)) if is_mixed else job
                _pause(awaited, min(deadline - reached, _CHECK_SECONDS))
                continue
        except Error as error:
            if error.exit_status != _EXIT_UNREACHABLE or time.monotonic() > reached + _OUTAGE_SECONDS:
                raise
            time.sleep(0.5)
        if time.monotonic() >= deadline:
            raise Timeout(f"job {_id(job)} has not ended after {timeout} seconds")
    failed = next((task for task in found if task.state != "SUCCEEDED"), None)
    if failed and check:
        raise JobFailed(failed)
    return failed or replace(found[0], id=job.id)


def logs(job: Target, **flags: Flag) -> str:
    """Return what the program has printed so far. `bare=False` adds times and Waferd's own lines."""
    return _run("logs", *_flags({"bare": True, **flags}), "--", _id(job), is_log=True)


def metrics(job: Target) -> list[Point]:
    """Return the job's curves, oldest point first. Job.metrics has the last value of every metric."""
    points = json.loads(_run("metrics", "--", _id(job)))["points"]
    return [Point(p["attempt"], p["step"], p["loss"], p["eval_loss"], p["steps_per_s"]) for p in points]


def fetch(job: Target, *, cwd: Word | None = None, overwrite: bool = False) -> None:
    """Copy the job's outputs, as `wafer fetch` does in the directory `cwd`."""
    _run("fetch", *_flags({"overwrite": overwrite}), "--", _id(job), cwd=cwd)


def cancel(job: Target, **flags: Flag) -> bool:
    """Cancel a job or an array. Returns False if it had already ended."""
    try:
        _run("cancel", "--yes", *_flags(flags), "--", _id(job))
    except Error as error:
        if error.code != "E_ENDED":
            raise
        return False
    return True


@overload
def resumable(items: None = None, *, also: Iterable[object] = ()) -> Iterable[int]: ...
@overload
def resumable(items: Iterable[_Item], *, also: Iterable[object] = ()) -> Iterable[_Item]: ...
def resumable(items: Iterable[Any] | None = None, *, also: Iterable[object] = ()) -> Iterable[Any]:
    """Make a PyTorch loop continue after a restart: `for epoch in waferd.resumable(range(epochs)):`.

    The loop saves what it has changed. Without `items`, it counts from 0 for ever. `also` names objects of
    libraries whose attributes are state, and long lists whose items change. Outside a job it returns `items`.
    """
    # In a job with the adapter pytorch, the agent replaces this function.
    if os.environ.get("WAFER_LOOP_ADAPTER") == "omitted":
        raise RuntimeError(
            "the loop cannot save, because the job was restarted without its adapter after a failed import; "
            "replace the default for PYTHONPATH with PYTHONPATH=DIR:$PYTHONPATH, and submit the job again"
        )
    if os.environ.get("WAFER_JOB_ID") and not _warned:
        _warned.append(True)
        text = "the loop runs without saves, because the job lacks the adapter; submit it with --framework pytorch"
        print("Waferd: warning:", text, file=sys.stderr, flush=True)
    return itertools.count() if items is None else items


_warned: list[bool] = []
