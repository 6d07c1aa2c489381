"""The adapter for a plain PyTorch loop: `for epoch in waferd.resumable(range(epochs)):`.

Each outermost wrapped loop is one call. A step is a finished item of the innermost wrapped loop. A loop saves only
between two items. An inner loop saves only if the outer item began at a save, because a restart repeats the code
between the two. loop_changes.py says what a save contains, and loop_saves.py where it is.
"""

from __future__ import annotations

import collections
import itertools
import math
import os
import sys
import threading
import time
from typing import Any, Callable, Iterable, Iterator

from . import facts, process
from . import loop_saves as saves
from .call import Call, is_in_search
from .choose import Situation
from .facts import ORIGIN
from .holds import require_consent_to_inexact
from .loop_digests import GPU_ROUNDING, digest, is_near
from .loop_files import Files
from .loop_frameworks import GUIDE
from .loop_hooks import Hooks, describe_step, watch_files
from .loop_level import Level, describe_item, explain, say
from .loop_ranks import Agreement, find_ranks
from .loop_resume import Resume
from .loop_saver import Saver
from .loop_schedule import Cost, Decision, Moment, Work, decide, read_schedule
from .loop_start import Unsavable
from .ranks import Ranks
from .save_buffer import buffer
from .turns import describe_command, script_arguments

FIRST_STEP_SECONDS = 3  # from a requested save to the optimizer step that a restart is compared with
QUIET_SECONDS = 0.0002  # between two looks for a request, which would slow down a very fast loop
MOST_LOOPS = 10
CPU_ROUNDING = 1e-4  # two batches can differ by less than GPU_ROUNDING, so only this tolerance shows an equal step

places: collections.Counter[str] = collections.Counter()  # how often this process has begun each outermost loop


def warn_of_no_saves(reason: str) -> None:
    facts.warn(f"the loop runs without saves, because {reason}")


class Training:
    """An outermost loop in one rank, with the loops within it."""

    def __init__(self, level: Level, ranks: Ranks, files: Files) -> None:
        self.levels, self.ranks = [level], ranks
        self.call = Call(saves_on_request=True, packages={"PyTorch": "torch"})
        self.hooks = Hooks(self.on_optimizer_step, self.levels, files)
        self.schedule = read_schedule(os.environ, facts.INTERVAL_SECONDS)
        self.arguments = describe_command(script_arguments())
        self.saves = saves.Saves("", ranks.rank)
        self.agreement = Agreement(ranks, self.levels)
        self.resume = Resume(self.call, self.agreement, self.saves, files, self.arguments)
        self.saver = Saver(self.call, self.agreement, self.saves, self.hooks, self.arguments)
        self.step = self.saved_step = 0
        self.steps_per_item = 1  # of the outermost loop
        self.saved_at, self.save_seconds = time.monotonic(), 0.0  # 0: this attempt has not saved yet
        self.stop_time, self.stop_read_at = math.inf, -math.inf
        self.checked_at = 0.0  # when it last considered a save
        self.unchecked = ""  # the save whose next optimizer step is still to come
        self.is_resumed = False  # that save is of an earlier attempt
        self.had_warning = False  # before the save from which this attempt has resumed
        self.unsaved = ""  # the names of the objects that this save lacks
        self.has_failed = False  # the adapter itself
        self.is_answered = self.is_leaving = False  # of a request for a save

    def safely(self, function: Callable[..., Any], *words: Any) -> Any:
        """After a fault of the adapter, the loop runs on without saves."""
        try:
            return None if self.has_failed else function(*words)
        except Exception as error:
            reason, self.has_failed, self.agreement.deepest = explain(error), True, -1
            if type(error).__name__ != "DistNetworkError":  # rank 0 has ended
                warn_of_no_saves(reason)
            self.stop_saving()
            return None

    def stop_saving(self) -> None:
        self.agreement.release()
        self.saver.wait()
        buffer.release()
        saves.set_running(False)

    # ---- the start ----

    def choose(self, misfit: str = "") -> str | None:
        level = self.levels[0]
        if not self.saves.directory:
            places[repr(level.place)] += 1
            multiprocessing = sys.modules.get("multiprocessing")
            worker = multiprocessing.current_process().name if multiprocessing else "MainProcess"
            self.settings = level.place, places[repr(level.place)], worker, process.rank
            context = describe_command([*process.assignments(), os.getcwd()])
            name = self.ranks.broadcast("name", lambda: digest((self.settings, self.arguments, context)))
            self.saves.directory = os.path.join(saves.HOME, name)
        is_foreign = "/waferd-loop/" not in facts.GIVEN  # the supervisor has chosen one of the script's own saves
        options: dict[str, Any] = {"ignores_given": is_foreign, "misfit": misfit, "origin": ORIGIN}
        path = self.call.choose(
            find_ranks(), None, lambda: Situation(self.settings, self.saves.directory, None, **options)
        )
        # This host may see the directory of rank 0, which lacks this host's files under `restore: own`.
        own = facts.path_of(self.call.save["path"]) if self.call.save and self.ranks.rank else ""
        return own if path != facts.GIVEN and os.path.exists(own) else path

    def begin(self) -> None:
        level, path = self.levels[0], self.safely(self.choose)
        own_directory = self.saves.directory  # it goes on in that of its save
        misfit = self.resume_from(path) if path else ""
        if misfit:
            self.safely(self.choose, misfit)
        self.safely(self.hooks.enter)
        self.safely(self.agreement.introduce, self.saves.describe_place())
        total = (level.length or 0) * self.steps_per_item
        self.safely(self.call.loaded, level, self.step, total, None, sorted({own_directory, self.saves.directory}))
        saves.set_running(not self.has_failed)
        self.saved_at = time.monotonic()
        if sum(places.values()) > MOST_LOOPS:
            facts.warn("each finished loop keeps a save; wrap the loop around these loops in waferd.resumable() too")

    def resume_from(self, path: str) -> str:
        """Returns why the save does not fit, or ""."""
        misfit, newest = self.resume.outermost(path)
        if misfit:
            return misfit
        self.step = self.saved_step = newest["step"]
        self.steps_per_item, self.saver.kept = newest["steps_per_item"], [path]
        self.unchecked = path if self.resume.is_same_training else ""
        self.is_resumed, self.had_warning = True, newest.get("has_warning", False)
        self.unsaved = newest.get("unsaved", "")
        if newest.get("inputs") and self.unchecked and self.ranks.rank == 0 and not self.saves.read_first_step(path):
            require_consent_to_inexact(f"the loop cannot save {newest['inputs']}, and would read that input again")
        return ""

    def enter_inner(self, level: Level) -> None:
        outer = self.levels[-1]
        self.levels.append(level)
        outer.has_inner = True
        self.steps_per_item = math.prod(each.length or 0 for each in self.levels[1:])
        self.safely(self.call.replan, (self.levels[0].length or 0) * self.steps_per_item)
        level.is_at_save = outer.is_at_save and self.agreement.may_save()
        if not level.is_at_save:
            level.next_check = sys.maxsize
            return
        level.note_start(resumable, self.hooks.files)
        if level.problem:
            facts.warn(f"an inner loop runs without saves, because {level.problem}")
        if self.resume.inner_saves:
            outer.has_inner_save = True
            self.unchecked = self.unchecked if self.resume.inner(level) else ""

    # ---- items ----

    def run(self, level: Level) -> Iterator[Any]:
        self.safely(level.release)
        level.item_began_at, level.item_began_step = time.monotonic(), self.step
        first = level.done
        for box in map(lambda item: [item], level):  # no variable here keeps a batch that the script has dropped
            level.last_item = describe_item(box[0])
            if not level.done:
                level.first_item = level.last_item
            yield box.pop()  # a `break` cannot be told from an exception, so it saves nothing
            level.done += 1
            self.safely(self.end_item, level)
            if self.has_failed and facts.is_save_requested():
                self.decline()
        if level is self.levels[0] and level.done > first and not level.is_at_save and level.done != level.length:
            level.next_check = 0
            self.safely(self.consider_save, level, True)

    def report_step(self, is_long: bool = False) -> None:
        with self.saver.call_lock:
            self.call.stepped(self.step, self.hooks.read_loss, self.levels[0], is_long)

    def end_item(self, level: Level) -> None:
        if self.step in (level.item_began_step, self.saved_step):  # no two saves have the same step
            self.step += 1
        self.resume.inner_saves = []
        is_long = time.monotonic() > level.item_began_at + 0.5  # its optimizer steps have reported the step before
        self.report_step(is_long)
        if self.is_leaving:
            self.settle()
        must_check = level.done == level.length or level.has_inner or self.ranks.store or self.schedule.steps
        is_too_soon = not must_check and time.monotonic() < self.checked_at + QUIET_SECONDS
        level.is_at_save = level.done >= level.next_check and not is_too_soon and self.consider_save(level, False)
        level.has_inner = level.has_inner_save = False
        level.item_began_at, level.item_began_step = time.monotonic(), self.step

    def observe(self, level: Level, is_exhausted: bool) -> Moment:
        """Rank 0 reads the clock and the supervisor's request after an iteration."""
        now = self.checked_at = time.monotonic()
        saver = self.saver
        item = Work(now - level.item_began_at, self.step - level.item_began_step)
        is_requested = facts.is_save_requested()
        self.is_answered &= is_requested
        if now > self.stop_read_at + 1:
            self.stop_time, self.stop_read_at = facts.read_stop_time(), now
        if item.steps == 1 and 0 < self.schedule.most_seconds < item.seconds / 2:
            facts.warn(
                "one item of the loop takes longer than --save-every, and a loop saves only between its items; "
                "wrap the loop over the batches in waferd.resumable() too"
            )
        return Moment(
            done=level.done,
            length=level.done if is_exhausted else level.length,
            item=item,
            unsaved=Work(now - self.saved_at, self.step - self.saved_step),
            cost=Cost() if saver.is_reclaimed else Cost(self.save_seconds, saver.completion_seconds, saver.host_bytes),
            left_seconds=self.stop_time - time.time(),
            is_outermost=level is self.levels[0],
            has_inner=level.has_inner,
            has_inner_save=level.has_inner_save,
            is_requested=is_requested,
            is_answered=self.is_answered,
            may_save=self.agreement.may_save(),
            has_ranks=bool(self.ranks.store),
        )

    def consider_save(self, level: Level, is_exhausted: bool) -> bool:
        level.done += is_exhausted  # for a topic of its own
        moment = None if self.ranks.rank else self.observe(level, is_exhausted)
        agreed: tuple[Decision, int] | None
        if moment:
            agreed = self.agreement.announce(level, decide(self.schedule, moment), self.step)
        else:
            agreed = self.agreement.hear(level)
        level.done -= is_exhausted
        if not agreed:
            level.next_check = sys.maxsize
            return False
        decision, self.step = agreed
        level.next_check = decision.next_check
        if decision.stops and decision.saves:
            facts.report("saving")
        has_saved = decision.saves and self.save(is_exhausted, moment)
        stops = decision.stops or (has_saved and not self.ranks.store and facts.is_save_requested())
        if has_saved and stops and self.saver.wait():
            self.answer()
        elif decision.stops and level is self.levels[0]:
            self.decline()
        return has_saved

    def save(self, is_exhausted: bool, moment: Moment | None) -> bool:
        """Only rank 0 has a `moment`."""
        began, fields = buffer.clock(), {"steps_per_item": self.steps_per_item, "has_warning": self.had_warning}
        topic = self.agreement.topic("buffer")
        may_buffer = not is_exhausted and self.ranks.broadcast(topic, lambda: moment and moment.may_buffer())
        with self.call.writing():
            is_written = self.saver.save(self.step, is_exhausted, fields, may_buffer)
        if is_written:
            self.unchecked, self.is_resumed = self.saves.path(self.step), False
        self.saved_step, self.saved_at = self.step, time.monotonic()
        self.save_seconds = buffer.clock() - began
        return is_written

    # ---- the first step after a save, and the stop ----

    def on_optimizer_step(self, optimizer: Any) -> None:
        self.safely(self.note_step, optimizer)

    def note_step(self, optimizer: Any) -> None:
        if self.resume.inner_saves:  # the restart has not reached the saved inner loop yet
            return
        self.report_step()
        path, self.unchecked = self.unchecked, ""
        if path and self.ranks.rank == 0:
            now = describe_step(optimizer, self.hooks.read_loss())
            before = self.saves.read_first_step(path) if self.is_resumed else None
            if not self.is_resumed:
                self.saves.write_first_step(path, now)
            is_on_cpu = all(each.device.type == "cpu" for each in optimizer.param_groups[0]["params"][:1])
            is_equal = before is not None and is_near(before, now, CPU_ROUNDING)
            differs = before is not None and not is_near(before, now, CPU_ROUNDING if is_on_cpu else GPU_ROUNDING)
            if differs and self.unsaved:
                require_consent_to_inexact(f"the loop cannot save {self.unsaved}, and its first step now differs")
            elif differs:
                facts.warn(
                    "the first step after the restart differs from the one before it, so the resume is not exact"
                )
            elif is_equal and not (facts.warned or self.had_warning):  # one step does not refute a warning
                say("the first step after the restart equals the one before it")
        if self.is_leaving:
            self.settle()

    def answer(self) -> None:
        """One more optimizer step gives the restart something to compare with."""
        self.is_answered = self.is_leaving = True
        if not self.hooks.has_stepped:
            self.settle()
            return
        timer = threading.Timer(FIRST_STEP_SECONDS, self.call.settle)
        timer.daemon = True
        timer.start()

    def settle(self) -> None:
        self.is_leaving = False
        self.call.settle_request(True)

    def decline(self) -> None:
        if not self.is_answered:
            self.is_answered = True
            self.call.decline_request()

    # ---- the end ----

    def end(self, has_finished: bool) -> None:
        self.hooks.leave()
        self.agreement.is_leaving = not has_finished
        self.stop_saving()
        self.safely(self.call.finished, self.levels[0], {} if has_finished else None)
        self.levels[:], self.hooks.loss = [], None  # the next fold needs the memory before the garbage collector runs


class Active(threading.local):
    training: Training | None = None


active = Active()


def run_inner(training: Training, level: Level) -> Iterator[Any]:
    """A restart would repeat an earlier inner loop of the same item, so only the first one saves."""
    if training.levels[-1].has_inner or training.has_failed:
        yield from level.items
        return
    depth = len(training.levels)
    try:
        training.enter_inner(level)
        yield from training.run(level)
    finally:
        training.agreement.release(training.agreement.outer_topic())
        del training.levels[depth:]


def prepare(level: Level) -> Training | None:
    """Returns None if the loop runs as it would without the adapter."""
    if is_in_search():
        say("a trial of Optuna is not saved, because a restarted study tries other settings")
        return None
    try:
        if not hasattr(sys.modules.get("torch.optim.optimizer"), "register_optimizer_step_post_hook"):
            raise Unsavable(f"the script has not imported PyTorch 2.0 or later; for other frameworks, {GUIDE}")
        ranks, files = find_ranks(), Files()
        level.note_start(resumable, files)
        problem = ranks.broadcast("problem", lambda: level.problem)
        if problem:
            raise Unsavable(problem)
        return Training(level, ranks, files)
    except Exception as error:
        warn_of_no_saves(explain(error))
        return None


def run_outermost(level: Level) -> Iterator[Any]:
    training, has_finished = prepare(level), False
    if not training:
        level.start = None
        yield from level.items
        return
    with training.call:
        try:
            active.training = training
            training.begin()
            yield from training.run(level)
            has_finished = True
        except GeneratorExit:  # a `break`, or an exception of the loop's body, which the Reporter sees if it is fatal
            pass
        finally:
            active.training = None
            if training.hooks.pid == os.getpid():
                training.end(has_finished)


class Resumable:
    def __init__(self, frame: Any, items: Any, also: list[Any]) -> None:
        self.words = frame, frame.f_lineno, items, also

    def __len__(self) -> int:
        return len(self.words[2])

    def __bool__(self) -> bool:
        return bool(self.words[2])

    def __iter__(self) -> Iterator[Any]:
        training, level = active.training, Level(*self.words)
        is_inner = training and training.hooks.pid == os.getpid()
        return run_inner(training, level) if training and is_inner else run_outermost(level)


def resumable(items: Iterable[Any] | None = None, *, also: Iterable[Any] = ()) -> Iterable[Any]:
    """This replaces the function of the package waferd, which has the description."""
    return Resumable(sys._getframe(1), itertools.count() if items is None else items, list(also))


def adapt(module: Any) -> None:
    module.resumable = resumable
    watch_files()
