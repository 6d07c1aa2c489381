"""What the adapters share: the choice of a save for a training call, the agreement of its ranks, and its facts."""

from __future__ import annotations

import atexit
import contextlib
import errno
import faulthandler
import functools
import inspect
import json
import math
import os
import re
import shutil
import signal
import sys
import time
from typing import TYPE_CHECKING, Any, Callable, Iterator, NamedTuple, NoReturn, TypeVar

from . import facts, process, read_words
from .facts import History, Past, directory_of, name_of, path_of, save_name

if TYPE_CHECKING:
    from .facts import Fact

Result = TypeVar("Result")

HOLD_SECONDS = 3600  # a start from zero may discard this much saved training
RANK_WAIT_SECONDS = 10  # for the other ranks, at the end of a save
STOP_WAIT_SECONDS = 2  # for the signal that follows a requested save
SEEDED_RANKS = 256  # the record has room for the seeds of this many ranks


def guarded(function: Callable[..., Result]) -> Callable[..., Result | None]:
    """A fault of the adapter gives one warning, and never reaches the program."""

    @functools.wraps(function)
    def wrapper(*args: Any, **options: Any) -> Result | None:
        try:
            return function(*args, **options)
        except Exception as error:
            if is_from_program(error):
                raise
            if type(error).__name__ != "DistNetworkError":  # rank 0 has ended, as the library will soon notice
                facts.report_fault(error)
            return None

    return wrapper


def is_from_program(error: Exception) -> bool:
    """Whether a signal handler raised it. Python runs the program's handlers wherever it is, also in the adapter."""
    import traceback

    handlers = {getattr(signal.getsignal(number), "__code__", None) for number in signal.valid_signals()}
    return any(frame.f_code in handlers for frame, _ in traceback.walk_tb(error.__traceback__))


def stop_for_hold(text: str) -> NoReturn:
    facts.report("hold", text=text)
    sys.exit(f"Waferd: {text}")


def require_release(name: str, version: str, oldest: dict[int, int], functions: dict[Any, list[str]]) -> None:
    """`oldest` has the oldest tested minor release of each major one. `functions` has the parameters that we use."""
    major, minor = map(int, [*re.findall(r"\d+", version), "0", "0"][:2])
    has_signatures = all(
        callable(function) and set(parameters) <= set(inspect.signature(function).parameters)
        for function, parameters in functions.items()
    )
    if not has_signatures or (oldest and minor < oldest.get(major, sys.maxsize)):
        raise facts.UnknownRelease(f"does not know {name} {version}")


def describe_data(data: Any) -> Any:
    """Its length and split. This reads no sample, because that could open files or draw random numbers."""
    kinds = sys.modules["torch"].utils.data
    if isinstance(data, kinds.DataLoader):
        is_subset = isinstance(data.sampler, kinds.SubsetRandomSampler)
        return describe_data(data.dataset), is_subset and describe_data(data.sampler)
    if isinstance(data, (kinds.Subset, kinds.SubsetRandomSampler)):
        return len(data.indices), [int(i) for i in data.indices[:: len(data.indices) // 999 + 1]]
    try:
        return len(data)
    except (TypeError, NotImplementedError):  # a stream
        return None


def describe_model(model: Any) -> Any:
    return type(model).__name__, len(list(model.parameters()))


def nan_parameters(model: Any) -> Iterator[str]:
    """Infinite weights do not count, because some models use them as masks. A divergence soon makes them NaN."""
    is_lazy = sys.modules["torch"].nn.parameter.is_lazy
    for name, parameter in model.named_parameters():
        if parameter.requires_grad and not is_lazy(parameter) and not parameter.is_meta:
            shard = parameter.detach()
            shard = shard.to_local() if hasattr(shard, "to_local") else shard  # a DTensor would need all ranks
            if shard.numel() and (shard.max() if shard.dtype.is_floating_point else shard).isnan().any():
                yield name


def is_in_search() -> bool:
    """Whether Optuna runs this call as a trial. A restarted study tries other settings."""
    frame: Any = sys._getframe()
    while frame and not str(frame.f_globals.get("__name__")).startswith("optuna."):
        frame = frame.f_back
    return frame is not None


def may_be_ended_by_script() -> bool:
    """Whether the job's script runs this process in the background or under timeout(1), and so can signal it."""
    if signal.getsignal(signal.SIGQUIT) == signal.SIG_IGN:  # POSIX shells do that for `COMMAND &`
        return True
    pid = os.getppid()
    while f"WAFER_JOB_ID={facts.JOB}" in read_words(f"/proc/{pid}/environ"):
        with open(f"/proc/{pid}/stat", "rb") as file:
            name, _, fields = file.read().rpartition(b")")
        if name.endswith(b"(timeout"):
            return True
        pid = int(fields.split()[1])
    return False


class Reporter:
    """A process that has begun a call. It reports how the process ends."""

    current: Reporter | None = None

    def __init__(self) -> None:
        self.pid, self.id = os.getpid(), os.urandom(6).hex()
        self.shared_calls = 0  # those with several ranks
        self.has_returned = self.has_died = self.has_kept_seeds = False
        self.takes_given = True  # every call so far got WAFER_RESUME_FROM from the script
        self.error, self.has_error_status = "", False  # of the last call, and of sys.exit() after that error
        self.previous_exit = sys.exit
        self.previous_hook, sys.excepthook = sys.excepthook, self.on_uncaught
        atexit.register(guarded(self.on_exit))
        self.record_termination()

    @guarded
    def record_termination(self) -> None:
        """Tells `timeout 1h python train.py` from a crash. Unlike a Python handler, this does not delay the signal."""
        if signal.getsignal(signal.SIGTERM) != signal.SIG_DFL or not may_be_ended_by_script():
            return

        def leave_child() -> None:
            if signal.getsignal(signal.SIGTERM) == signal.SIG_DFL:
                faulthandler.unregister(signal.SIGTERM)

        with contextlib.suppress(OSError):  # a full disk
            file = os.open(os.path.join(facts.HOME, f"terminated-{self.id}"), os.O_WRONLY | os.O_CREAT, 0o600)
            faulthandler.register(signal.SIGTERM, file, all_threads=False, chain=True)
            os.register_at_fork(after_in_child=leave_child)

    @classmethod
    def get(cls) -> Reporter:
        if not cls.current or cls.current.pid != os.getpid():
            cls.current = Reporter()
        return cls.current

    def report_death(self) -> None:
        """Python sets sys.last_value for an uncaught exception, but not when a program calls the hook itself."""
        error, trace = getattr(sys, "last_value", None), getattr(sys, "last_traceback", None)
        is_uncaught = trace and not trace.tb_frame.f_back  # pytest and C extensions set it too
        if is_uncaught and self.pid == os.getpid() and not self.has_died:
            self.has_died = True
            if not isinstance(error, (KeyboardInterrupt, SystemExit)):
                first_line = str(error).strip().partition("\n")[0]
                facts.report("uncaught", id=self.id, error=f"{type(error).__name__}: {first_line:.200}".rstrip(": "))

    def note_error(self, error: BaseException | None) -> None:
        """Hydra catches the exception of a call and exits with 1. Python tells no exit function that status."""
        self.error = type(error).__name__ if isinstance(error, Exception) else ""
        if self.error and sys.exit is self.previous_exit:
            sys.exit = self.on_sys_exit

    def on_sys_exit(self, status: Any = None) -> NoReturn:
        self.has_error_status = status not in (None, 0)
        self.previous_exit(status)

    def on_uncaught(self, kind: Any, error: BaseException, trace: Any) -> None:
        guarded(self.report_death)()
        self.previous_hook(kind, error, trace)

    def on_exit(self) -> None:
        self.report_death()  # the program may have replaced the hook
        if self.pid == os.getpid() and self.error and self.has_error_status and not self.has_died:
            facts.report("uncaught", id=self.id, error=self.error)
        has_ended = self.has_returned and not self.has_died and not facts.is_save_requested()
        if self.pid == os.getpid() and self.has_kept_seeds and has_ended:
            facts.report("ended", keep=True, seed=process.seed)


class Ranks:
    """The ranks of one call. They agree through torch's store, which ordinary steps do not use."""

    def __init__(self, rank: int = 0, count: int = 1) -> None:
        self.rank, self.count = rank, count
        self.store: Any = None
        if count > 1:
            distributed = sys.modules["torch"].distributed
            if not (distributed.is_available() and distributed.is_initialized()):
                raise facts.UnknownRelease("needs torch.distributed for a training with several ranks")
            reporter = Reporter.get()
            reporter.shared_calls += 1
            prefix = f"waferd/{os.environ.get('TORCHELASTIC_RESTART_COUNT', 0)}/{reporter.shared_calls}"
            self.store = distributed.PrefixStore(prefix, distributed.distributed_c10d._get_default_store())

    def broadcast(self, topic: str, compute: Callable[[], Any]) -> Any:
        """Rank 0 computes a value, which is None if that fails."""
        if self.rank:
            return json.loads(self.store.get(topic))
        value = guarded(compute)()
        if self.store:
            self.store.set(topic, json.dumps(value))
        return value

    def vote(self, topic: str, value: str = "") -> None:
        if self.store:
            self.store.set(f"{topic}/{self.rank}", value or "-")

    def have_voted(self, topic: str, seconds: float = 0) -> bool:
        keys, deadline = [f"{topic}/{rank}" for rank in range(self.count)], time.monotonic() + seconds
        while self.store and not self.store.check(keys):
            if time.monotonic() >= deadline:
                return False
            time.sleep(0.01)
        return True

    def votes(self, topic: str, limit: int = sys.maxsize) -> list[str]:
        ranks = range(min(self.count, limit) if self.store else 0)
        return [self.store.get(f"{topic}/{rank}").decode() for rank in ranks]


class Request:
    """One request for a save. Once all ranks have seen it, rank 0 names the next step.

    No rank can finish that step without rank 0, so all of them learn it in time.
    """

    def __init__(self, ranks: Ranks, number: int) -> None:
        self.ranks, self.topic = ranks, f"request/{number}"
        self.step: int | None = None if ranks.store else 0
        ranks.vote(self.topic)

    def is_due(self, step: int) -> bool:
        if self.step is None:
            cuda, store = sys.modules["torch"].cuda, self.ranks.store
            if cuda.is_initialized():
                cuda.synchronize()  # this process may be ahead of its GPU, and so of rank 0
            if self.ranks.rank == 0 and self.ranks.have_voted(self.topic):
                store.set(self.topic, str(step + 1))
            if store.check([self.topic]):
                self.step = int(store.get(self.topic))
        return self.step is not None and step >= self.step


class Situation(NamedTuple):
    """What an adapter knows about a call before the library loads a save."""

    settings: Any  # with the directory, these identify the call; its number cannot, because scripts skip folds
    directory: str
    argument: Any  # the save that the script passes to the library
    is_full: Callable[[str], bool] = os.path.exists  # whether a path looks like a resume point
    is_shared: bool = False  # other experiments save below the same directory


class Chooser:
    """Rank 0's choice of a save for one call. The result has these keys:

    key       the call's key
    action    "keep" the script's argument, "replace" it with `argument`, or "hold" with `text`
    save      the fact of the call's own save, if `argument` names one
    result    what the adapter noted when the call finished in an earlier attempt
    """

    def __init__(self, history: History, situation: Situation, is_appended: bool) -> None:
        self.history, self.situation, self.is_appended = history, situation, is_appended
        self.directory = name_of(situation.directory)
        self.sole = self.sole_earlier_call()
        self.key = self.find_key()
        self.is_known = self.key in history.calls
        self.past = history.calls.get(self.key) or Past(self.directory)
        self.given = find_given(history)

    def sole_earlier_call(self) -> str:
        keys = list(self.history.calls)
        return keys[0] if len(keys) == 1 and self.history.calls[keys[0]].start["run"] != facts.RUN else ""

    def find_key(self) -> str:
        settings = f"{self.history.framework} {facts.digest(repr(self.situation.settings))} "
        if self.sole.startswith(settings) and self.history.calls[self.sole].result is None:
            return self.sole  # the directory's name may have a time stamp
        return settings + facts.digest(self.directory)[:8]

    def is_ambiguous(self) -> bool:
        """Whether one attempt has two calls with this key. A command that is repeated after an error is one call."""
        start = self.past.start
        is_retry = self.past.has_raised and start["id"] != Reporter.get().id and start["command"] == process.command()
        return self.past.is_ambiguous or (start.get("run") == facts.RUN and not is_retry)

    def location(self, save: Fact) -> str:
        return facts.GIVEN if save_name(save) == self.given else path_of(save_name(save))

    def unrecorded_save(self) -> list[Fact]:
        """The supervisor's save, if it is this call's although the record ends before it."""
        if not self.given or self.given in self.history.owners or facts.IS_FROM_OTHER_POOL:
            return []
        latest: Fact = next(reversed(self.past.saves.values()), {})
        is_own = self.given == self.past.start.get("source") or directory_of(self.given) in self.past.places
        # Without any backup, another host has no record. The call's directory then identifies its saves.
        is_own |= not (self.history.calls or self.situation.is_shared) and directory_of(self.given) == self.directory
        if not is_own or latest.get("fact") == "weights" or not self.situation.is_full(facts.GIVEN):
            return []
        known = {key: latest[key] for key in ("seconds", "first_step") if key in latest}
        return [{"fact": "saved", "path": self.given, "step": sys.maxsize, "root": facts.ROOT, **known}]

    def own_save(self) -> Fact | None:
        past = self.past
        # Trying every save would use up the retries.
        if self.is_ambiguous() or past.is_overwritten or len(past.refusals) >= 3:
            return None
        saves = past.current_saves()
        is_older = self.given == past.start.get("source") and not facts.IS_PINNED  # than all that it saved since
        saves = self.unrecorded_save() + saves if is_older else saves + self.unrecorded_save()
        pinned = past.saves.get(self.given) if facts.IS_PINNED else None
        if pinned:
            saves = [save for save in saves if save["step"] <= pinned["step"] and save is not pinned]
            saves += [pinned] if pinned["fact"] == "saved" else []
        usable = [save for save in saves if past.refusals.count(save_name(save)) < 2]
        return next((save for save in reversed(usable) if os.path.exists(self.location(save))), None)

    def cleared_directory(self) -> str:
        """Where to restore files because the call's newest save is missing, or "".

        An earlier call of this attempt may have deleted its own saves, so a later call asks only for its directory.
        """
        saves = self.past.current_saves()
        is_gone = saves and not self.is_ambiguous() and not os.path.exists(self.location(saves[-1]))
        if not self.history.has_begun():
            return "/" if is_gone or (facts.GIVEN and not os.path.exists(facts.GIVEN)) else ""
        return os.path.dirname(path_of(save_name(saves[-1]))) if is_gone else ""

    def is_given_foreign(self) -> bool:
        """Whether the supervisor's save is not for this call, to which resume_args bring it like to every other."""
        if not os.path.exists(facts.GIVEN) or self.given in self.past.refusals:
            return self.is_known or self.given in self.history.owners
        owner = self.history.owners.get(self.given)
        if owner is None:
            places = [place for past in self.history.calls.values() for place in past.places]
            is_beside = self.situation.is_shared and facts.is_within(path_of(self.given), path_of(self.directory))
            return directory_of(self.given) in places or (is_beside and bool(self.past.places) and not facts.IS_PINNED)
        other = self.history.calls[owner]
        # The user may have changed a setting of the job's only call, and resumed it.
        is_edited = owner == self.sole != self.key and (other.result is None or other.directory == self.directory)
        return not is_edited or other.saves[self.given]["fact"] != "saved"

    def is_given_binding(self) -> bool:
        """A save that a person chose or a converter wrote takes the place of the call's own saves."""
        is_unknown = self.given and self.given not in self.history.owners and not self.unrecorded_save()
        is_later_call = any(directory_of(self.given) in past.places for past in self.history.calls.values())
        return bool(is_unknown) and (facts.IS_FROM_OTHER_POOL or (facts.IS_PINNED and not is_later_call))

    def script_argument(self) -> str | bool | None:
        """The script's own argument, in a form for the record. A URL could contain a secret."""
        argument = self.situation.argument
        if self.is_appended or not argument:
            return self.past.argument if self.is_appended else None
        if not isinstance(argument, (str, os.PathLike)):
            return True
        return name_of(argument) if os.path.exists(argument) else None

    def is_argument_new(self, argument: str | bool | None) -> bool:
        """Whether the script now names another save than before, and not one that it found among its own."""
        if not isinstance(argument, str) or argument in self.past.saves or directory_of(argument) in self.past.places:
            return False
        return os.path.basename(argument) != os.path.basename(str(self.past.argument))

    def choose(self) -> Fact:
        argument = self.script_argument()
        is_bound = self.is_given_binding() or (self.is_known and self.is_argument_new(argument))
        save = None if is_bound else self.own_save()
        is_found = isinstance(argument, str) and (argument in self.past.saves or argument in self.past.refusals)
        # True asks the library for the newest save in the directory.
        is_refused = argument in self.past.refusals or (argument is True and bool(self.past.refusals))
        choice: Fact = {"key": self.key, "action": "keep", "save": save, "result": self.past.result}
        source = name_of(facts.GIVEN) if self.is_appended else argument
        if save:
            choice.update(action="replace", argument=self.location(save))
            source = save_name(save)
        elif self.is_appended and not is_bound and self.is_given_foreign() or is_refused:
            source = self.past.argument if self.past.argument not in (True, *self.past.refusals) else None
            choice.update(action="replace", argument=source and path_of(str(source)))
        elif self.situation.argument and not source:
            source = True  # a URL, or a path that is missing

        abandoned = self.abandoned_calls() if not source and not is_bound else []
        after = save["step"] if save else self.past.saves.get(str(source), {}).get("step", -1)
        if facts.IS_PINNED and after == sys.maxsize:  # the record has lost that save, so the others may be newer
            after = -1
        if save or (choice["action"] == "replace" or not source) and not is_bound:
            hold = self.make_room(save, abandoned)
            if hold:
                return {**choice, "action": "hold", "text": hold}
        self.history.keep(
            "start",
            call=self.key,
            directory=self.directory,
            run=facts.RUN,
            id=Reporter.get().id,
            command=process.command(),
            argument=self.past.argument if is_found or (save and argument is not True) else argument,
            source=source,
            after=sys.maxsize if source is True else after,
            is_ambiguous=self.is_ambiguous(),
            abandons=abandoned,
        )
        return choice

    def abandoned_calls(self) -> list[str]:
        """The other unfinished calls of earlier attempts whose place this call takes when it starts from zero."""
        return [
            key
            for key, past in self.history.calls.items()
            if key != self.key and past.start["run"] != facts.RUN and past.result is None
            if self.directory in past.places or (key == self.sole and past.directory == self.directory)
        ]

    def make_room(self, save: Fact | None, abandoned: list[str]) -> str:
        """Set aside the saves that the library would overwrite or rotate. Returns the reason for a hold, if any."""
        if self.past.start.get("run") == facts.RUN and self.is_ambiguous():
            return ""  # they belong to this attempt, which goes on as a plain run would
        pasts = [self.past, *(self.history.calls[key] for key in abandoned)]
        unwanted = [each for past in pasts for each in past.saves.values() if not save or each["step"] > save["step"]]
        lost = [each for each in unwanted if each["fact"] == "saved" and not each.get("dropped")]
        # A script may delete the saves of a finished call, and the Transformers adapter deletes its extra saves.
        is_finished = self.past.result is not None
        lost = [each for each in lost if os.path.exists(self.location(each)) or not (is_finished or "is_extra" in each)]
        seconds = max((each["seconds"] for each in lost), default=0)
        if not save and seconds > HOLD_SECONDS and not facts.IS_ACCEPTED:
            return (
                f"the training would start from zero and discard {seconds / 3600:.1f} hours of saved training, "
                f"because {self.reason(abandoned)}; release the job to accept that"
            )
        names = {save_name(each) for each in unwanted} | set(self.past.refusals)
        moved = [name for name in sorted(names - {save and save_name(save)}) if set_aside(name)]
        where = f"; the unused saves are now in {ASIDE}" if moved else ""
        if not save and (lost or moved):
            facts.warn(f"the training starts from zero, because {self.reason(abandoned)}{where}")
        elif save and self.past.refusals and save_name(save) not in self.past.refusals:
            facts.warn(
                f"the training failed twice to load its newest save, and uses an older one{where}",
                f"{save_name(save)} takes the place of {self.past.refusals[-1]}",
            )
        return ""

    def reason(self, abandoned: list[str]) -> str:
        if self.past.refusals:
            return "it could not load any save that it tried"
        if self.is_ambiguous():
            return "the job has several trainings with the same settings and directory"
        if self.past.is_overwritten:
            return "several trainings save into one directory"
        if abandoned:
            return "its model, settings or split of the data differ from those of the saves"
        if self.past.current_saves():
            return "its saves have been deleted, and have no backup"
        return "it has no usable save with an optimizer"


ASIDE = f".waferd/run-{facts.RUN}"


def set_aside(name: str) -> bool:
    """A save outside the output directory stays on its own disk."""
    path = path_of(name)
    if not os.path.lexists(path):
        return False
    is_inside = facts.is_within(path, facts.ROOT)
    target = os.path.join(
        *((facts.ROOT, ASIDE, name) if is_inside else (os.path.dirname(path), ASIDE, os.path.basename(path)))
    )
    while os.path.lexists(target + ".aside"):
        target += "+"
    os.makedirs(os.path.dirname(target), exist_ok=True)
    try:
        os.rename(path, target + ".aside")
    except OSError as error:
        if error.errno != errno.EXDEV:
            raise
        shutil.move(path, target + ".aside")
    return True


def find_given(history: History) -> str:
    """The record's name for WAFER_RESUME_FROM, which may be a copy outside the output directory."""
    name = name_of(facts.GIVEN) if facts.GIVEN else ""
    if name in history.owners or facts.is_within(path_of(name), facts.ROOT):
        return name
    return max((each for each in history.owners if facts.GIVEN.endswith("/" + each)), key=len, default=name)


class Call:
    """One call of train() or fit() in one rank. Use it as a context manager around the library's function."""

    def __init__(self, is_trial: bool = False) -> None:
        self.saves_on_request = False
        self.reporter, self.ranks = Reporter.get(), Ranks()
        self.is_trial = is_trial or is_in_search()  # trials always start again, and may diverge
        self.history: History | None = None  # only in rank 0, and not for a trial
        self.key = ""
        self.save: Fact | None = None  # its own save, from which it resumes
        self.source = ""  # the name of the save that the adapter or resume_args gave to the library
        self.result: Fact | None = None  # an adapter sets it when the training has finished
        self.earlier_result: Fact | None = None
        self.warns_of_weights = not self.is_trial  # whether a save without an optimizer gives a warning
        self.first_step: int | None = None
        self.step: int | None = None
        self.reported_step: int | None = None
        self.started_at = self.reported_at = 0.0
        self.shape: Fact = {}
        self.initial_nans: set[str] = set()
        self.has_diverged = self.has_saved = self.is_answered = False
        self.pending: list[tuple[str, Fact]] = []  # saves that other ranks are still writing
        self.request: Request | None = None
        self.request_count = 0

    def __enter__(self) -> Call:
        self.reporter.has_returned = False
        facts.report("begun", pid=self.reporter.pid, id=self.reporter.id, saves_on_request=self.saves_on_request)
        return self

    def __exit__(self, kind: Any, error: BaseException | None, trace: Any) -> None:
        if os.getpid() != self.reporter.pid:  # a child of os.fork() leaves through its parent's frames
            return
        self.end(error)
        self.reporter.has_returned = error is None
        self.reporter.note_error(error)
        facts.report(
            "raised" if kind else "returned", id=self.reporter.id, **({"error": kind.__name__} if kind else {})
        )

    @guarded
    def end(self, error: BaseException | None) -> None:
        if self.step != self.reported_step and self.step is not None:
            self.report_step(self.step)
        if error is None:
            self.confirm_saves(RANK_WAIT_SECONDS)
            if self.result is not None:
                self.keep("left", result=self.result)
        else:
            # An error after the load, such as a lack of GPU memory, says nothing about the save.
            is_refused = self.source and self.first_step is None and isinstance(error, Exception)
            self.keep("left", refused=[self.source] if is_refused and not facts.is_save_requested() else [])

    def keep(self, fact: str, **fields: Any) -> None:
        if self.history:
            self.history.keep(fact, call=self.key, **fields)

    @property
    def past(self) -> Past:
        return self.history.calls[self.key] if self.history else Past("")

    def is_appended(self, argument: Any) -> bool:
        """Whether the argument comes from resume_args. A script may also find the same save by itself."""
        is_given = isinstance(argument, (str, os.PathLike)) and os.path.normpath(argument) == os.path.normpath(
            facts.GIVEN
        )
        self.reporter.takes_given &= is_given
        words = process.words + sys.argv  # only sys.argv has them in a process that multiprocessing spawned
        return bool(facts.GIVEN) and self.reporter.takes_given and any(facts.GIVEN in word for word in words)

    def choose(self, ranks: Ranks, argument: Any, describe: Callable[[], Situation]) -> Any:
        """The save to give to the library in place of `argument`. All ranks must call this."""
        self.ranks, is_appended = ranks, self.is_appended(argument)
        if self.is_trial:
            return None if is_appended else argument

        @functools.lru_cache(maxsize=None)
        def chooser() -> Chooser:
            return Chooser(History.read(process.framework), describe(), is_appended)

        def choose_for_all() -> Fact:
            choice = chooser().choose()
            self.history = None if choice["action"] == "hold" else chooser().history
            return choice

        ranks.vote("seed", f"{process.rank} {process.seed}")
        cleared = ranks.broadcast("cleared", lambda: chooser().cleared_directory())
        if cleared:  # each host may have a disk of its own
            guarded(facts.restore_deleted)(cleared)
        choice = ranks.broadcast("choice", choose_for_all)
        if not choice:
            return argument
        if choice["action"] == "hold":
            stop_for_hold(choice["text"])
        self.key, self.save, self.earlier_result = choice["key"], choice["save"], choice["result"]
        if self.save:
            self.source = save_name(self.save)
        elif is_appended and choice["action"] == "keep":
            self.source = name_of(facts.GIVEN)
        if choice["action"] == "keep":
            return argument
        # Another rank may have its own directory, or find this one under another path.
        is_elsewhere = ranks.rank and self.save and not os.path.exists(choice["argument"])
        return path_of(self.source) if is_elsewhere else choice["argument"]

    def loaded(self, model: Any, step: int, total: float, batch: int | None, places: list[str]) -> None:
        """The library is about to train. `model` is None if its weights cannot be read."""
        self.first_step, self.started_at = step, time.monotonic()
        self.shape = {"total": int(total) if 0 < total < sys.maxsize else 0, "batch": batch and int(batch)}
        if model is not None and not facts.IGNORES_NAN:
            # A parameter that the model never uses may be uninitialized memory.
            nans = set(nan_parameters(model))
            self.initial_nans = (
                nans if len(nans) * 2 < sum(each.requires_grad for each in model.parameters()) else set()
            )
        if self.ranks.rank:
            return
        self.compare_schedule()
        facts.report("loaded", step=step, total=self.shape["total"], saves_on_request=self.saves_on_request)
        self.keep("places", places=[name_of(place) for place in places if "://" not in place])

    def compare_schedule(self) -> None:
        """Another global batch or total than that of the call's save ends the process after a move, and else warns."""
        pasts = self.history.calls.values() if self.history else []
        save = self.save or next((past.saves[self.source] for past in pasts if self.source in past.saves), {})
        changes = [
            f"the {name} is {self.shape[key]}, but was {save[key]} at the save"
            for key, name in (("batch", "global batch"), ("total", "total number of steps"))
            if save.get(key) and self.shape[key] and save[key] != self.shape[key]
        ]
        if changes and facts.KEEPS_SCHEDULE:
            stop_for_hold(  # as in supervisor_move.c
                f"after the move, {', and '.join(changes)}; move the job back with 'wafer resume --pool "
                f"{os.environ.get('WAFER_RESUME_POOL')}', or accept the change with 'wafer release'; "
                "a job that is submitted with --gpus keeps its ranks"
            )
        for change in changes:
            facts.warn(change, f"that save is {self.source}")

    def keep_seeds(self) -> None:
        if self.history and process.seed and not self.reporter.has_kept_seeds and self.ranks.have_voted("seed"):
            self.reporter.has_kept_seeds = True
            seeds = dict(vote.split(" ") for vote in self.ranks.votes("seed", SEEDED_RANKS))
            fields = {"script": process.script, "command": process.command(), "job": facts.JOB}
            self.history.keep("seeds", seed=process.seed, seeds={**seeds, process.rank: process.seed}, **fields)

    def stepped(self, step: int, read_loss: Callable[[], float | None] | None = None) -> float | None:
        """Returns the loss if it was read. That happens about once a second, because it waits for the GPU."""
        is_first, self.step = self.step is None, step
        if self.ranks.rank:
            return None
        if is_first:
            self.keep_seeds()
            if self.past.refusals or self.past.result is not None:
                self.keep("trained")
        if self.pending:
            self.confirm_saves(0)
        if not is_first and time.monotonic() < self.reported_at + 1:
            return None
        loss = read_loss() if read_loss else None
        self.report_step(step, loss)
        return loss

    def report_step(self, step: int, loss: float | None = None) -> None:
        self.reported_step, self.reported_at = step, time.monotonic()
        if self.ranks.rank == 0:
            has_loss = loss is not None and math.isfinite(loss) and not self.has_diverged
            facts.report("step", step=step, **({"loss": loss} if has_loss else {}))

    def check_weights(self, model: Any) -> bool:
        """Report a divergence, and return whether this rank's weights are free of NaN."""
        if model is None or facts.IGNORES_NAN or all(name in self.initial_nans for name in nan_parameters(model)):
            return True
        if not self.has_diverged and not self.is_trial:
            facts.report("diverged", step=self.step or self.first_step or 0)
        self.has_diverged = True
        return False

    def saved(self, path: str, step: int, model: Any, is_full: bool, **fields: Any) -> bool:
        """This rank has written its part of a save. Returns whether rank 0 has reported it as a resume point."""
        if "://" in path or self.first_step is None:
            return False
        is_finite, topic = self.check_weights(model), f"save/{step}"
        self.ranks.vote(topic, "" if is_finite else "nan")
        self.has_saved = True
        if self.ranks.rank:
            return False
        if not is_full and self.warns_of_weights:
            facts.warn("the script saves only weights, without the optimizer, so a restart cannot use its saves")
        name = name_of(path)
        seconds = (self.save or {}).get("seconds", 0) + round(time.monotonic() - self.started_at)
        save = {"path": os.path.relpath(path_of(name), facts.ROOT), "step": step, "seconds": seconds, **self.shape}
        save.update(fields, fact="saved" if is_full and is_finite and not self.is_trial else "weights")
        if name != save["path"]:
            save["name"] = name
        # A script may save in rank 0 alone. Only the first such save waits.
        patience = 0 if self.pending else RANK_WAIT_SECONDS
        self.pending = [*self.pending[-3:], (topic, save)]
        self.keep_seeds()
        self.confirm_saves(patience)
        self.has_saved = not any(each is save for _, each in self.pending) and save["fact"] == "saved"
        return self.has_saved

    def confirm_saves(self, seconds: float) -> None:
        """Report the saves that all ranks have completed. An asynchronous writer creates the file later."""
        for entry in self.pending[:]:
            topic, save = entry
            is_newest = entry is self.pending[-1]
            if self.ranks.have_voted(topic, seconds * is_newest) and os.path.exists(path_of(save_name(save))):
                self.pending.remove(entry)
                if "nan" in self.ranks.votes(topic):
                    save["fact"] = "weights"
                if self.history:
                    self.keep(**save)
                else:
                    facts.report(**save)

    def is_save_due(self, step: int) -> bool:
        """Whether all ranks should answer the supervisor's request with a save after this step."""
        if not self.request:
            is_requested = facts.is_save_requested()
            self.is_answered &= is_requested
            if not is_requested or self.is_answered:
                return False
            self.request_count += 1
            self.request = Request(self.ranks, self.request_count)
        return self.request.is_due(step)

    def settle(self, is_agreed: bool = False) -> bool:
        """The library and the script's callbacks have finished a save. Tell the supervisor if it waits for one."""
        has_saved, self.has_saved = self.has_saved, False
        if is_agreed and self.request:
            topic, self.request, self.is_answered = self.request.topic + "/settled", None, True
            self.ranks.vote(topic, "" if has_saved else "failed")
            if not self.ranks.have_voted(topic, RANK_WAIT_SECONDS) or "failed" in self.ranks.votes(topic):
                return False
        if not has_saved or not facts.is_save_requested():
            return False
        self.request, self.is_answered = None, True
        facts.report("settled")
        return True


def await_stop() -> None:
    """Steps after the requested save would be repeated, and a later save could rotate it away."""
    deadline = time.monotonic() + STOP_WAIT_SECONDS
    while facts.is_save_requested() and time.monotonic() < deadline:
        time.sleep(0.02)
