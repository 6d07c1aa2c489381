"""Call, the interface between a framework's adapter and Waferd. tests/adapters/toy.py is the smallest example.

A framework creates a Call in every rank for each call of train() or fit(), and enters it around the library's
function. It may use only the members below, and assigns none. A test enforces that.

In this order:
    require_joined if the library itself joins the ranks
    choose         before the library loads a save
    loading        around the load, if the adapter itself loads
    write_alone    if rank 0 writes whole saves
    loaded         when the library is about to train
    note           then, with what a later start from zero needs
    replan         when it learns its total number of steps later
    stepped        after each step
    is_save_due    after that, if the framework saves on request
    is_overdue     also after that, if it obeys checkpoint.max_interval
    reset_interval when all ranks begin a save with an optimizer
    logged         when the library logs a loss
    writing        around the write of each save, if the framework saves on request
    saved          when this rank has written its part of a save
    list_save      with the parts of an extra save, once that is finished
    settle         when the library and the script's callbacks have finished that save
    settle_request the same, if the framework saves on request
    decline_request  if it cannot save
    doubt_save     if what the adapter added to its save may have caused an error
    finished       when the library's function has returned

To read:
    rank, is_trial, saves_on_request, is_appended, save, is_private, own_saves, notes, earlier_result, first_step, step
    makes_private_saves

private_saves.py extends a Call, and uses its other members too.
"""

from __future__ import annotations

import contextlib
import functools
import math
import os
import sys
import time
from typing import TYPE_CHECKING, Any, Callable, Iterable, Iterator

from . import disk, facts, process
from .choose import Attempt, Situation, choose, cleared_directory
from .facts import name_of, path_of
from .guards import guarded, is_from_program
from .history import Past, save_name
from .holds import require_consent, stop_for_hold
from .loads import is_load_error
from .ranks import Ranks, Request
from .record import Record
from .releases import Releases, describe_downgrade, describe_hold
from .reporter import Reporter
from .tensors import nan_parameters

if TYPE_CHECKING:
    from .facts import Fact

RANK_WAIT_SECONDS = 10  # for the other ranks, at the end of a save
STOP_WAIT_SECONDS = 2  # for the signal that follows a requested save
SEEDED_RANKS = 256  # the record has room for the seeds of this many ranks


def describe_allocation() -> str:
    """It changes only at a move, at the user's request, or within the range of an elastic job.

    In a Slurm pool, the user asks for nodes, and the next ones may have more GPUs.
    """
    size = [os.environ.get("WAFER_HOSTS", "")]
    if os.environ.get("WAFER_BACKEND") != "slurm":
        gpus = process.environment.get("CUDA_VISIBLE_DEVICES", "").count(",")
        size += [os.environ.get("WAFER_WORLD_SIZE", ""), str(gpus)]
    return " ".join([facts.ORIGIN, *size])


def await_stop() -> None:
    """Steps after the requested save would be repeated, and a later save could rotate it away."""
    deadline = time.monotonic() + STOP_WAIT_SECONDS
    while facts.is_save_requested() and time.monotonic() < deadline:
        time.sleep(0.02)


def describe_ranks(count: int) -> str:
    return "1 rank" if count == 1 else f"{count} ranks"


def is_in_search() -> bool:
    """Whether Optuna runs this call as a trial. A restarted study tries other settings."""
    frame: Any = sys._getframe()
    while frame and not str(frame.f_globals.get("__name__")).startswith("optuna."):
        frame = frame.f_back
    return frame is not None


class Call:
    """One call of train() or fit() in one rank."""

    def __init__(
        self,
        loaders: Iterable[Any] = (),
        is_trial: bool = False,
        saves_on_request: bool = False,
        packages: dict[str, str] | None = None,
    ) -> None:
        """Only an error within `loaders`, the library's functions that read a save, counts against that save.

        `packages` has the imported package of each library whose release the saves record.
        """
        self.releases: Releases = {name: str(sys.modules[each].__version__) for name, each in (packages or {}).items()}
        self.reporter, self.ranks, self.loaders = Reporter.get(), Ranks(), loaders
        self.is_trial = is_trial or is_in_search()  # trials always start again, and may diverge
        self.saves_on_request = saves_on_request and not self.is_trial
        self.record: Record | None = None  # only in rank 0, and not for a trial
        self.key = ""
        self.save: Fact | None = None  # its own save, from which it resumes
        self.private_obstacle = ""  # why it must make no private saves
        self.makes_private_saves = False  # in this rank
        self.save_paths: set[str] = set()  # of the library's saves in this attempt
        self.save_count = 0
        self.resume_step = -1  # of the last of those that has an optimizer and outlasts the call
        self.source = ""  # the name of the save that the adapter or resume_args gave to the library
        self.source_fact: Fact = {}  # what the record says about that save
        self.result: Fact | None = None  # once the training has finished
        self.earlier_result: Fact | None = None  # if it has finished in an earlier attempt
        self.first_step: int | None = None
        self.step: int | None = None
        self.reported_step: int | None = None
        self.read_loss: Callable[[], float | None] | None = None  # of `step`
        self.started_at = self.reported_at = 0.0
        self.shape: Fact = {}
        self.initial_nans: set[str] = set()
        self.has_diverged = self.has_saved = self.is_answered = False
        self.overflow_step: int | None = None  # the last logged step, if its gradient norm was not finite
        self.pending: list[tuple[str, Fact]] = []  # saves that other ranks are still writing
        self.request: Request | None = None
        self.request_count = 0
        self.interval: tuple[int, float] = 0, 0.0  # the step and the time at which it began
        self.overdue: Request | None = None
        self.new_total: Fact = {}

    @property
    def rank(self) -> int:
        return self.ranks.rank

    @property
    def is_private(self) -> bool:
        """Whether `save` is a private one, which the library cannot load."""
        return bool(self.save and self.save["fact"] == "private")

    @property
    def past(self) -> Past:
        return self.record.history.calls[self.key] if self.record else Past("")

    @property
    def own_saves(self) -> list[Fact]:
        """Those of earlier attempts too. Only rank 0 knows them."""
        return list(self.past.saves.values())

    @property
    def notes(self) -> Fact:
        """From the call's last note(), if an earlier attempt of this job made it. Only rank 0 knows them."""
        notes = self.past.notes
        return notes if notes.get("job") == facts.JOB and notes["run"] != facts.RUN else {}

    def note(self, **notes: Any) -> None:
        self.keep("noted", notes={**notes, "job": facts.JOB, "run": facts.RUN})

    def keep(self, fact: str, **fields: Any) -> None:
        if self.record:
            self.record.keep(fact, call=self.key, **fields)

    # ---- the start ----

    def __enter__(self) -> Call:
        self.reporter.has_returned = False
        facts.report("begun", pid=self.reporter.pid, id=self.reporter.id, saves_on_request=self.saves_on_request)
        return self

    def is_appended(self, argument: Any) -> bool:
        """Whether the argument comes from resume_args. A script may also find the same save by itself."""
        is_path = isinstance(argument, (str, os.PathLike))
        self.reporter.takes_given &= is_path and os.path.normpath(argument) == os.path.normpath(facts.GIVEN)
        words = process.words + sys.argv  # only sys.argv has them in a process that multiprocessing spawned
        return bool(facts.GIVEN) and self.reporter.takes_given and any(facts.GIVEN in word for word in words)

    def describe_attempt(self, is_appended: bool) -> Attempt:
        return Attempt(
            facts.ROOT,
            facts.RUN,
            self.reporter.id,
            process.command(),
            given=facts.GIVEN,
            is_appended=is_appended,
            is_pinned=facts.IS_PINNED,
            is_accepted=facts.IS_ACCEPTED,
            is_from_other_pool=facts.IS_FROM_OTHER_POOL,
            earlier_pool=facts.EARLIER_POOL,
            releases=self.releases,
            private_root=facts.PRIVATE_ROOT,
            job=facts.JOB,
            ranks=self.ranks.count,
        )

    def carry_out_choice(self, record: Record, situation: Situation, attempt: Attempt) -> Fact:
        """In rank 0. Returns what all ranks need to know."""
        choice = choose(record.history, situation, disk, attempt)
        if choice.hold:
            record.keep("held", call=choice.key)
        else:
            for name in choice.aside:
                disk.set_aside(name)
            if choice.warning:
                facts.warn(choice.warning, choice.detail)
            record.keep("start", call=choice.key, **choice.start)
            self.record = record
        fact = choice.source.save or record.history.find_save(str(choice.source.name))
        fields = {name: getattr(choice, name) for name in ("key", "hold", "result", "private_obstacle")}
        return dict(choice.source._asdict(), fact=fact, **fields)

    def require_joined(self, count: int, remedy: str) -> None:
        """`count` is the library's number of ranks. Ranks that it has not joined would overwrite each other's files."""
        launched = os.environ.get("WORLD_SIZE", "") if "RANK" in os.environ else ""
        is_joined = count > 1 or self.reporter.shared_calls  # one rank may go on alone after a joint training
        if launched.isdigit() and int(launched) > 1 and not (is_joined or self.is_trial):
            require_consent(f"the trainer has not joined the {launched} ranks, so each runs the whole training", remedy)

    def choose(self, ranks: Ranks, argument: Any, describe: Callable[[], Situation]) -> Any:
        """The save to give to the library in place of `argument`. All ranks must call this."""
        self.ranks, is_appended = ranks, self.is_appended(argument)
        if self.is_trial:
            return None if is_appended else argument

        @functools.lru_cache(maxsize=None)
        def inputs() -> tuple[Record, Situation, Attempt]:
            return Record.get(process.framework), describe(), self.describe_attempt(is_appended)

        def find_cleared() -> str:
            record, situation, attempt = inputs()
            return cleared_directory(record.history, situation, disk, attempt)

        ranks.vote("seed", f"{process.rank} {process.seed}")
        cleared = ranks.broadcast("cleared", find_cleared)
        if cleared:  # each host may have a disk of its own
            guarded(facts.restore_deleted)(cleared)
        choice = ranks.broadcast("choice", lambda: self.carry_out_choice(*inputs()))
        if not choice:
            return argument
        if choice["hold"]:
            stop_for_hold(choice["hold"])
        self.key, self.save, self.earlier_result = choice["key"], choice["save"], choice["result"]
        self.private_obstacle = choice["private_obstacle"]
        self.source, self.source_fact = "", {}  # a call chooses again after a misfit
        if self.save or (is_appended and not choice["is_replaced"]):
            self.source, self.source_fact = choice["name"], choice["fact"]
        if not choice["is_replaced"]:
            return argument
        # Another rank may have its own directory, or find this one under another path.
        is_elsewhere = ranks.rank and self.save and not self.is_private and not os.path.exists(choice["path"])
        return path_of(self.source) if is_elsewhere else choice["path"]

    @contextlib.contextmanager
    def loading(self) -> Iterator[None]:
        """An error within it counts against the save, also after loaded()."""
        try:
            yield
        except Exception as error:
            if not (isinstance(error, MemoryError) or "OutOfMemory" in type(error).__name__ or is_from_program(error)):
                self.report_load_error()
            raise

    def find_downgrade(self) -> str:
        return describe_downgrade((self.save or {}).get("releases", {}), self.releases)

    def report_load_error(self) -> None:
        """It counts against the save, unless newer libraries wrote that. The job is then held."""
        downgrade = self.find_downgrade()
        if downgrade:
            facts.report("outdated", keep=True, call=self.key, releases=self.releases)
            facts.report("hold", text=describe_hold(downgrade, facts.EARLIER_POOL))
        else:
            facts.report("refused", keep=True, call=self.key, path=self.source)
        self.ranks.set_flag("refused")

    def report_unfit(self, **fields: str) -> None:
        """Any rank may report it, because only the facts of rank 0's host are kept."""
        facts.report("unfit", keep=True, call=self.key, path=self.source, **fields)

    def write_alone(self, rank: int) -> None:
        """From now on, the other ranks need not confirm a save."""
        self.ranks = Ranks(rank)

    def loaded(self, model: Any, step: int, total: float, batch: int | None, places: list[str]) -> None:
        """`model` is None if its weights cannot be read. `places` are the directories of the coming saves."""
        self.first_step, self.started_at = step, time.monotonic()
        self.reset_interval(step)
        self.shape = {"total": int(total) if 0 < total < sys.maxsize else 0, "batch": batch and int(batch)}
        self.shape["ranks"] = self.ranks.count
        if model is not None and not facts.IGNORES_NAN:
            # A parameter that the model never uses may be uninitialized memory.
            nans = set(nan_parameters(model))
            self.initial_nans = (
                nans if len(nans) * 2 < sum(each.requires_grad for each in model.parameters()) else set()
            )
        process.watch_command()
        has_no_start = self.is_trial or (self.rank and self.key)  # in its host's record
        if has_no_start or process.has_resume_option:
            facts.report("adapted", keep=True, call=process.framework, has_option=process.has_resume_option)
        if self.rank:
            return
        self.compare_schedule()
        source = {"is_private": True} if self.is_private else {}
        facts.report("loaded", step=step, total=self.shape["total"], saves_on_request=self.saves_on_request, **source)
        self.keep("places", places=[name_of(place) for place in places if "://" not in place])

    def replan(self, total: int) -> None:
        """0: it is unknown."""
        self.shape["total"] = self.new_total["total"] = total

    def compare_schedule(self) -> None:
        """Hold the job if its schedule differs from that of the call's save, unless the user has asked for that."""
        save = self.source_fact
        batch = ("batch", "global batch") if save.get("batch") and self.shape["batch"] else ("ranks", "number of ranks")
        changes = {
            key: f"the {name} is {self.shape[key]}, but was {save[key]} at the save"
            for key, name in (batch, ("total", "total number of steps"))
            if save.get(key) and self.shape[key] and save[key] != self.shape[key]
        }
        if changes and facts.KEEPS_SCHEDULE:
            stop_for_hold(  # as in supervisor/move.c
                f"after the move, {', and '.join(changes.values())}; move the job back with 'wafer resume --pool "
                f"{os.environ.get('WAFER_RESUME_POOL')}', or accept the change with 'wafer release'; "
                "a job that is submitted with --gpus keeps its ranks, and --fallback-gpus or 'wafer up --native' "
                "limits its GPUs on a Slurm cluster"
            )
        if batch[0] in changes and save.get("allocation") == describe_allocation():
            require_consent(changes.pop(batch[0]), "restore the earlier size before you release the job")
        for change in changes.values():
            facts.warn(change, f"that save is {self.source}")

    def keep_seeds(self) -> None:
        if self.record and process.seed and not self.reporter.has_kept_seeds and self.ranks.have_voted("seed"):
            self.reporter.has_kept_seeds = True
            seeds = dict(vote.split(" ") for vote in self.ranks.votes("seed", SEEDED_RANKS))
            fields = {"script": process.script, "command": process.command(), "job": facts.JOB}
            self.record.keep("seeds", seed=process.seed, seeds={**seeds, process.rank: process.seed}, **fields)

    # ---- steps ----

    def stepped(
        self, step: int, read_loss: Callable[[], float | None] | None = None, model: Any = None, is_long: bool = False
    ) -> None:
        """The loss is read about once a second, because that waits for the GPU. A long step is always reported."""
        is_first, self.step, self.read_loss = self.step is None, step, read_loss
        if self.rank:
            return
        if is_first:
            self.keep_seeds()
            if self.past.refusals or self.past.result is not None:
                self.keep("trained")
        if self.pending:
            self.confirm_saves(0)
        if not (is_first or is_long) and time.monotonic() < self.reported_at + 1:
            return
        loss = read_loss() if read_loss else None
        self.report_step(step, loss)
        if loss is not None and not math.isfinite(loss):
            self.check_weights(model)

    def logged(self, step: int, loss: float, norm: Any, model: Any) -> None:
        """The Trainer logs a NaN loss as 0. One NaN norm is no evidence, because it is normal with fp16."""
        self.overflow_step = step if isinstance(norm, float) and not math.isfinite(norm) else None
        if not loss or not math.isfinite(loss) or self.overflow_step is not None:
            self.check_weights(model)
        self.report_step(step, loss)

    def report_step(self, step: int, loss: float | None = None) -> None:
        self.reported_step, self.reported_at = step, time.monotonic()
        if self.rank == 0:
            has_loss = loss is not None and math.isfinite(loss) and not self.has_diverged
            facts.report("step", step=step, **self.new_total, **({"loss": loss} if has_loss else {}))

    def check_weights(self, model: Any) -> bool:
        """Report a divergence, and return whether this rank's weights are free of NaN."""
        if model is None or facts.IGNORES_NAN or all(name in self.initial_nans for name in nan_parameters(model)):
            return True
        self.report_divergence()
        return False

    def report_divergence(self) -> None:
        if not self.has_diverged and not self.is_trial:
            facts.report("diverged", step=self.step or self.first_step or 0)
        self.has_diverged = True

    def warn_of_overflow(self) -> None:
        """At a save and at the end. DeepSpeed and fp16 skip such an update, so the weights stay finite."""
        is_needless = self.rank or self.has_diverged or self.is_trial or facts.IGNORES_NAN
        if self.overflow_step is not None and not is_needless:
            facts.warn(
                "the last logged gradient norm is not finite, so the update was probably skipped; "
                "if that persists, the model no longer learns",
                f"that norm is of step {self.overflow_step}",
            )

    # ---- saves ----

    @contextlib.contextmanager
    def writing(self) -> Iterator[None]:
        """A planned stop waits for this block. Otherwise a long periodic save would look like a hung step."""
        facts.report("syncing")
        try:
            yield
        finally:
            facts.report("synced")

    def describe_save(self, step: int) -> Fact:
        seconds = (self.save or {}).get("seconds", 0) + round(time.monotonic() - self.started_at)
        return {
            "step": step,
            "seconds": seconds,
            **self.shape,
            "allocation": describe_allocation(),
            **({"releases": self.releases} if self.releases else {}),
        }

    def is_in_save(self, path: str) -> bool:
        """Whether a real path is a save that the library has written in this attempt, or lies within one."""
        return any(path[:at] in self.save_paths for at, letter in enumerate(path + "/") if letter == "/")

    def saved(self, path: str, step: int, model: Any, is_full: bool, has_full: bool = False, **fields: Any) -> bool:
        """Returns whether the save is a resume point, as far as this rank knows.

        `is_full`: it has an optimizer. `has_full`: the script also writes such saves. The record keeps `fields`.
        """
        if "://" in path or self.first_step is None:
            return False
        is_finite, topic = self.check_weights(model), f"save/{step}"
        self.ranks.vote(topic, "" if is_finite else "nan")
        self.has_saved = is_full
        self.resume_step = step if is_full and not fields.get("is_extra") else self.resume_step
        self.save_paths.add(os.path.realpath(path))
        self.save_count += 1
        if self.rank:
            return self.has_saved
        if not (is_full or has_full or self.is_trial or self.makes_private_saves):
            facts.warn("the script saves only weights, without the optimizer, so a restart cannot use its saves")
        name = name_of(path)
        if os.path.isabs(name) and not self.is_trial:
            facts.warn(
                "the training saves outside the output directory, so its saves have no backup and cannot move "
                "with the job; give their directory, which the job's log names, to --output-dir",
                f"the training saves in {os.path.dirname(name)}, but the output directory is {facts.ROOT}",
            )
        save = {"path": os.path.relpath(path_of(name), facts.ROOT), **self.describe_save(step)}
        save.update(fields, fact="saved" if is_full and is_finite and not self.is_trial else "weights")
        if facts.is_save_requested():
            save["is_requested"] = True
        if name != save["path"]:
            save["name"] = name
        # A script may save in rank 0 alone. Only the first such save waits.
        patience = 0 if self.pending else RANK_WAIT_SECONDS
        self.pending = [*self.pending[-3:], (topic, save)]
        self.keep_seeds()
        self.confirm_saves(patience)
        self.warn_of_overflow()
        self.has_saved = not any(each is save for _, each in self.pending) and save["fact"] == "saved"
        return self.has_saved

    def list_save(self, name: str, parts: list[str]) -> None:
        """In later attempts, the save has the key "parts"."""
        self.keep("listed", path=name, parts=parts)

    def confirm_saves(self, seconds: float) -> None:
        """Report the saves that all ranks have completed. An asynchronous writer creates the file later."""
        for entry in self.pending[:]:
            topic, save = entry
            is_newest = entry is self.pending[-1]
            if self.ranks.have_voted(topic, seconds * is_newest) and os.path.exists(path_of(save_name(save))):
                self.pending.remove(entry)
                if "nan" in self.ranks.votes(topic):  # the supervisor ignores a divergence on other hosts
                    save["fact"] = "weights"
                    self.report_divergence()
                if self.record:
                    self.keep(**save)
                else:
                    facts.report(**save)

    def is_save_due(self, step: int) -> bool:
        """Whether all ranks should answer the supervisor's request with a save after this step."""
        if not self.request:
            is_requested = self.saves_on_request and facts.is_save_requested()
            self.is_answered &= is_requested
            if not is_requested or self.is_answered:
                return False
            self.request_count += 1
            self.request = Request(self.ranks, self.request_count)
        return self.request.is_due(step)

    def is_overdue(self, step: int) -> bool:
        """Whether all ranks should save after this step, because checkpoint.max_interval has passed."""
        first_step, began_at = self.interval
        if not self.overdue and self.saves_on_request and 0 < facts.INTERVAL_SECONDS <= time.monotonic() - began_at:
            self.overdue = Request(self.ranks, f"after-{first_step}")
        return bool(self.overdue and self.overdue.is_due(step))

    def reset_interval(self, step: int) -> None:
        self.interval, self.overdue = (step, time.monotonic()), None

    def decline_request(self) -> None:
        """The supervisor need not wait for a save."""
        facts.report("settled")

    def settle(self) -> bool:
        """Tell the supervisor of a resume point if it waits for one. Returns whether it does."""
        has_saved, self.has_saved = self.has_saved, False
        if not has_saved or not facts.is_save_requested():
            return False
        self.request, self.is_answered = None, True
        facts.report("settled")
        return True

    def settle_request(self, is_due: bool) -> None:
        """As settle(), and then wait for the stop. `is_due`: the ranks have agreed on this save."""
        if not self.saves_on_request:
            self.settle()
        elif self.ranks.count == 1:  # the request may have arrived during this save
            if not self.is_answered and self.settle():
                await_stop()
        elif is_due and self.have_all_saved() and self.settle():
            await_stop()

    def have_all_saved(self) -> bool:
        if not self.request:
            return True
        topic, self.request, self.is_answered = self.request.topic + "/settled", None, True
        self.ranks.vote(topic, "" if self.has_saved else "failed")
        self.has_saved = self.ranks.have_voted(topic, RANK_WAIT_SECONDS) and "failed" not in self.ranks.votes(topic)
        return self.has_saved

    # ---- the end ----

    def doubt_save(self) -> None:
        """Record that the loaded save may have caused the current exception, unless that has another known cause.

        In later attempts, `save` has the key "is_doubted".
        """
        error = sys.exc_info()[1]
        if error and is_load_error(error, None) and not facts.is_save_requested():
            self.keep("doubted", path=self.source)

    def finished(self, model: Any, result: Fact | None) -> bool:
        """Returns whether the call is done. It is not if `result` is None, or if its weights contain NaN."""
        self.result = result if self.check_weights(model) else None
        self.warn_of_overflow()
        return self.result is not None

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
            self.report_step(self.step, self.read_loss() if self.read_loss and error is None else None)
        self.read_loss = None
        if error is None:
            self.confirm_saves(RANK_WAIT_SECONDS)
            if self.result is not None:
                self.keep("left", result=self.result)
            else:
                self.keep("stopped")
        else:
            self.keep("left")
            if self.source and self.step is None and not facts.is_save_requested():
                self.judge_start(error)

    def judge_start(self, error: BaseException) -> None:
        """Any rank may have the damaged shard. Only the facts of rank 0's host are kept, so rank 0 also asks."""
        if self.is_private:
            if is_load_error(error, None):
                self.report_unfit()
            return
        # The Trainer reads its random states only after loaded(), and an older release may fail there.
        is_own = (self.first_step is None or self.find_downgrade()) and is_load_error(error, self.loaders)
        count, needed = self.ranks.count, self.source_fact.get("ranks", self.ranks.count)
        if is_own and count != needed:
            facts.warn(
                f"the training could not load its save with {describe_ranks(count)}; that save needs "
                f"{describe_ranks(needed)}, so resume the job with that number"
            )
        elif is_own or (self.rank == 0 and self.ranks.has_flag("refused")):
            self.report_load_error()
