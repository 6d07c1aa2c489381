"""The protocol between an adapter and the supervisor.

A call is one call of a library's train() or fit(). WAFER_ADAPTER_DIR is a scratch directory of the attempt on
each host, with these files:

facts   The adapter appends one JSON object per line, each with one write. Its key "fact" names the kind.
record  The supervisor provides the lines of earlier attempts that have "keep": true, in order. They come from the
        first host, and are the same on all hosts. It may omit all but the newest 256 KiB.
save    The supervisor creates it to ask for a save before a planned stop, and signals after `settled`.
        After `settled`, the Trainer waits up to two seconds.
restore-*  A request to restore the files that the script has deleted since the attempt began. It contains an absolute
        directory, or nothing for all. The adapter reports `deleted`, and waits until the request is gone.
terminated-*  One for each process that has begun a call in the background or under timeout(1).
        It is empty until that process gets SIGTERM.
seed-*  The adapter's own files.

The supervisor reads these kinds, and ignores other kinds and keys. Every number is finite.

given     {}            A process has started with WAFER_RESUME_FROM in its arguments.
begun     {pid, id, saves_on_request}
                        A process entered a call. Every rank reports it. `id` is unique to the process.
returned  {id}          That call returned.
raised    {id, error}   That call left with an exception, which may be SystemExit. `error` names its type.
uncaught  {id, error}   A process that had begun a call died of an uncaught exception other than KeyboardInterrupt,
                        or caught the exception of its call and exited with an error status.
loaded    {step, total, saves_on_request}
                        Rank 0 is about to train from that step. `total` is 0 if it is unknown.
step      {step, loss?} From rank 0: the first and the last step, each logged loss, and about one step a second.
saved     {path, step}  From rank 0: the save is complete on every rank, and has an optimizer and no NaN weights.
weights   {path, step}  From rank 0: the save is no resume point.
saving    {}            From every rank: it has begun the save that answers the request.
settled   {}            From every rank: a save that answers the request is complete, with the callbacks' files.
diverged  {step}        From any rank: the weights contain NaN.
warning   {text, detail?}
                        The text is shown once and enters the journal, so only the detail may name a file.
declined  {}            The adapter does not handle this call or release, or has failed. The framework file applies.
deleted   {}            From every rank: it has made a request to restore files.
hold      {text}        The process ends without training, and the job should be held.

A path is relative to the output directory: WAFER_OUTPUT_DIR, or else WAFER_CKPT_DIR. It may begin with "..".
The steps of a ModelZoo configuration with several phases include those of the earlier phases.
The adapter moves saves that are in a training's way to .waferd/run-DIGEST/PATH.aside, as aside.c does.

sitecustomize.py sets these variables from the file `settings`, except WAFER_RESUME_FROM:

WAFER_ADAPTER_RUN         A string that differs for each attempt.
WAFER_RESUME_FROM         The supervisor's own choice of a save, which it also appends in resume_args.
WAFER_ADAPTER_PINNED=1    A person or a rollback chose that save, so its call must use no newer one.
WAFER_ADAPTER_ACCEPT=1    The user has released the job after a `hold`.
WAFER_ADAPTER_IGNORE_NAN=1  The adapter does not check the weights.
WAFER_ADAPTER_KEEP_SCHEDULE=1  The job has just moved, so another global batch or total than the save's is a `hold`.
WAFER_ADAPTER_GPUS=1      The job has fallen back from a pool without GPUs to one with GPUs.

Only rank 0 writes kept facts and chooses a save. It tells the other ranks through torch's store.
History describes the kept facts. The supervisor understands only `ended`.
"""

from __future__ import annotations

import json
import os
import time
import zlib

TYPE_CHECKING = False  # every process of a restarted job loads this file
if TYPE_CHECKING:
    from typing import Any, Dict

    Fact = Dict[str, Any]

HOME = os.environ.get("WAFER_ADAPTER_DIR", "")
JOB = os.environ.get("WAFER_JOB_ID", "")
CHECKPOINT_ROOT = os.path.realpath(os.environ.get("WAFER_CKPT_DIR") or os.environ.get("WAFER_OUTPUT_DIR") or ".")
ROOT = os.path.realpath(os.environ.get("WAFER_OUTPUT_DIR") or CHECKPOINT_ROOT)
GIVEN = os.environ.get("WAFER_RESUME_FROM", "")
IS_PINNED = os.environ.get("WAFER_ADAPTER_PINNED") == "1"
IS_ACCEPTED = os.environ.get("WAFER_ADAPTER_ACCEPT") == "1"
IGNORES_NAN = os.environ.get("WAFER_ADAPTER_IGNORE_NAN") == "1"
KEEPS_SCHEDULE = os.environ.get("WAFER_ADAPTER_KEEP_SCHEDULE") == "1"
IS_ON_GPUS = os.environ.get("WAFER_ADAPTER_GPUS") == "1"
IS_FROM_OTHER_POOL = os.environ.get("WAFER_RESUME_POOL", "") not in ("", os.environ.get("WAFER_POOL"))

# A summary of at most SUMMARY_BYTES follows every SUMMARY_INTERVAL_BYTES, so that 256 KiB always contain one.
SUMMARY_BYTES = 96 * 1024
SUMMARY_INTERVAL_BYTES = 48 * 1024
SUMMARIZED_SAVES = 4

warned: set[str] = set()


def digest(text: str) -> str:
    """Two checksums, because hashlib takes long to load."""
    data = text.encode(errors="backslashreplace")
    return f"{zlib.crc32(data):08x}{zlib.adler32(data):08x}"


# A restart by torchrun counts as another attempt.
RUN = digest(os.environ.get("WAFER_ADAPTER_RUN", "") + " " + os.environ.get("TORCHELASTIC_RESTART_COUNT", "0"))[:8]


def report(fact: str, **fields: Any) -> int:
    """Append a fact, and return its size. A full disk must not stop the training."""
    line = json.dumps({"fact": fact, **fields}, allow_nan=False).encode() + b"\n"
    try:
        with open(os.path.join(HOME, "facts"), "ab", buffering=0) as file:
            file.write(line)
    except OSError:
        pass
    return len(line)


def warn(text: str, detail: str = "") -> None:
    if text not in warned:
        warned.add(text)
        report("warning", text=text, **({"detail": detail} if detail else {}))


class UnknownRelease(Exception):
    """The adapter cannot handle this release or use of a library. The argument says why."""


def report_fault(error: Exception) -> None:
    """Only the first fault of a process gives a warning."""
    if "fault" in warned:
        return
    warned.add("fault")
    is_known = isinstance(error, UnknownRelease)
    reason = str(error) if is_known else f"failed with {type(error).__name__}"
    detail = "" if is_known else f"{error!s:.200}"
    warn(f"the trainer adapter {reason}; only the framework file's options and patterns apply", detail)
    report("declined")


def is_save_requested() -> bool:
    return os.path.exists(os.path.join(HOME, "save"))


def restore_deleted(directory: str) -> None:
    """Wait until the supervisor has restored the files below `directory`, as far as it can."""
    name = os.urandom(8).hex()
    draft, request = os.path.join(HOME, name), os.path.join(HOME, "restore-" + name)
    with open(draft, "wb") as file:
        file.write(os.fsencode(directory.rstrip("/")))
    os.rename(draft, request)
    while os.path.exists(request):
        report("deleted")  # a full disk may have lost the previous one
        deadline = time.monotonic() + 10
        while os.path.exists(request) and time.monotonic() < deadline:
            time.sleep(0.05)


def is_within(path: str, directory: str) -> bool:
    return (path + "/").startswith(directory.rstrip("/") + "/")


def name_of(path: str | os.PathLike[str]) -> str:
    """The name of a path in the record: relative to the output directory if it moves with it, and else absolute."""
    path = os.path.realpath(path)
    moves = is_within(path, ROOT) or (is_within(path, CHECKPOINT_ROOT) and is_within(ROOT, CHECKPOINT_ROOT))
    return os.path.relpath(path, ROOT) if moves else path


def path_of(name: str) -> str:
    return os.path.normpath(os.path.join(ROOT, name))


def directory_of(name: str) -> str:
    return os.path.dirname(name) or "."


class Past:
    """What the record says about one call."""

    def __init__(self, directory: str) -> None:
        self.directory = directory  # that of its first start
        self.start: Fact = {}  # the latest
        self.argument: str | bool | None = None  # what the script itself passed to the library
        self.places: list[str] = []  # the directories of its saves in the latest run
        self.saves: dict[str, Fact] = {}  # by name, oldest first; "dropped" marks those of an abandoned course
        self.refusals: list[str] = []  # the saves that it failed to load, since it last trained
        self.result: Fact | None = None  # set once it has finished
        self.has_raised = False
        self.is_ambiguous = False  # one attempt had several calls with this key
        self.is_overwritten = False  # another call has since saved into the same directory

    def current_saves(self) -> list[Fact]:
        return [save for save in self.saves.values() if save["fact"] == "saved" and not save.get("dropped")]

    def drop(self, names: list[str]) -> None:
        for name in self.saves.keys() & set(names):
            self.saves[name]["dropped"] = True


def save_name(save: Fact) -> str:
    return save.get("name") or save["path"]


class History:
    """The kept facts of one framework. Those before `seeds`, and `summary`, have "call", the call's key.

    start    {directory, run, id, command, argument, source, after, is_ambiguous, abandons}
             The call chose the save `source`. That drops its saves after the step `after`, and all saves of the
             calls in `abandons`.
    places   {places}   It saves into these directories.
    trained  {}         It made a step after a refusal or a result.
    saved, weights      These also have "name" if it differs from the path, and what a resume needs.
    left     {refused?, result?}  It raised, or has finished.
    seeds    {seed, script, command, job, seeds}  The seeds of a process and its fellow ranks.
    ended    {seed}     That process exited after its training.
    clash    {seed, run}  In that attempt, its successor died of FileExistsError before its training.
    excused  {}         From the supervisor: an outage or a shortage has ended the attempt, so its save is not at fault.
    summary  {past}     A copy of the call's Past, for when the record has lost its older lines.
    """

    def __init__(self, framework: str) -> None:
        self.framework = framework
        self.calls: dict[str, Past] = {}
        self.seeds: dict[str, Fact] = {}
        self.owners: dict[str, str] = {}  # for each save, the call that wrote it last
        self.unsummarized_bytes = 0

    @classmethod
    def read(cls, framework: str, files: list[str] | None = None) -> History:
        history = cls(framework)
        for name in files or ["record", "facts"]:
            if os.path.exists(os.path.join(HOME, name)):
                with open(os.path.join(HOME, name), "rb") as file:
                    for line in file:
                        if b'"keep"' in line:
                            history.apply_line(line)
        return history

    def has_begun(self) -> bool:
        """Whether this attempt has started a call."""
        return any(past.start.get("run") == RUN for past in self.calls.values())

    def apply_line(self, line: bytes) -> None:
        self.unsummarized_bytes += len(line)
        try:
            self.apply(json.loads(line))
        except (ValueError, LookupError, TypeError, AttributeError):
            pass  # a torn line, or one from another release

    def keep(self, fact: str, **fields: Any) -> None:
        self.unsummarized_bytes += report(fact, keep=True, **fields)
        self.apply({"fact": fact, **fields})
        if self.unsummarized_bytes > SUMMARY_INTERVAL_BYTES:
            History.read(self.framework).summarize()  # other processes may have added facts
            self.unsummarized_bytes = 0

    def apply(self, fact: Fact) -> None:
        kind = fact["fact"]
        if kind == "summarized":
            self.unsummarized_bytes = 0
        elif kind == "seeds":
            self.seeds[fact["seed"]] = {key: value for key, value in fact.items() if key not in ("fact", "keep")}
        elif kind == "ended":
            self.seeds.get(fact["seed"], {})["has_ended"] = True
        elif kind == "excused":
            for past in self.calls.values():
                if past.has_raised and past.start.get("source") in past.refusals[-1:]:
                    past.refusals, past.has_raised = past.refusals[:-1], False
        elif kind == "clash":
            row = self.seeds.get(fact["seed"], {})
            row["clashes"] = sorted({*row.get("clashes", []), fact["run"]})
        elif fact["call"].startswith(self.framework + " "):
            self.apply_to_call(fact["call"], fact)

    def apply_to_call(self, key: str, fact: Fact) -> None:
        kind = fact["fact"]
        if kind == "summary":
            past = self.calls.setdefault(key, Past(""))
            vars(past).update(fact["past"], saves={**past.saves, **fact["past"]["saves"]})
            self.owners.update(dict.fromkeys(fact["past"]["saves"], key))
        elif kind == "start":
            self.apply_start(self.calls.setdefault(key, Past(fact["directory"])), fact)
        elif key not in self.calls:
            return  # a summary follows
        elif kind in ("saved", "weights"):
            self.apply_save(key, fact)
        elif kind == "places":
            self.calls[key].places = fact["places"]
        elif kind == "trained":
            self.calls[key].refusals, self.calls[key].result = [], None
        elif kind == "left":
            past = self.calls[key]
            past.has_raised, past.result = "result" not in fact, fact.get("result", past.result)
            past.refusals = (past.refusals + fact.get("refused", [])) if past.has_raised else []

    def apply_start(self, past: Past, fact: Fact) -> None:
        past.start = {key: fact[key] for key in ("run", "id", "command", "source")}
        past.argument, past.is_ambiguous, past.has_raised = fact["argument"], fact["is_ambiguous"], False
        past.drop(
            [name for name, save in past.saves.items() if save["step"] > fact["after"] and name != fact["source"]]
        )
        past.saves.get(fact["source"], {}).pop("dropped", None)
        if not fact["source"]:
            past.refusals, past.result = [], None
        for other in map(self.calls.get, fact["abandons"]):
            if other:
                other.drop(list(other.saves))

    def apply_save(self, key: str, save: Fact) -> None:
        name, past = save_name(save), self.calls[key]
        if name in self.owners:
            self.calls[self.owners[name]].saves.pop(name, None)
        self.owners[name], past.saves[name], past.is_overwritten = key, save, False
        for other in self.calls.values():
            if other is not past and directory_of(name) in other.places:
                other.is_overwritten = True

    def summarize(self) -> None:
        """Repeat what matters about the newest calls and processes."""
        lines: list[tuple[str, Fact]] = []
        for key, past in self.calls.items():
            wanted = list(past.saves.values())[-SUMMARIZED_SAVES:] + past.current_saves()[-SUMMARIZED_SAVES:]
            saves = {name: save for name, save in past.saves.items() if any(save is each for each in wanted)}
            lines.append(("summary", {"call": key, "past": {**vars(past), "saves": saves}}))
        seeds = [("seeds", row) for row in self.seeds.values()]
        for rows, room in (lines, SUMMARY_BYTES * 3 // 4), (seeds, SUMMARY_BYTES // 4):
            sizes = [len(json.dumps(fields)) + 40 for _, fields in rows]
            excess = sum(sizes) - room
            for (kind, fields), size in zip(rows, sizes):  # noqa: B905 (Python 3.8)
                if excess <= 0:
                    report(kind, keep=True, **fields)
                excess -= size
        report("summarized", keep=True)
