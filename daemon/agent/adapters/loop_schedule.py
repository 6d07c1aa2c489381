"""When a loop saves, and the default interval of every adapter. Pure."""

from __future__ import annotations

from typing import Mapping, NamedTuple

DEFAULT_SECONDS = 60  # the most work that a crash loses
FIRST_WRITE_SECONDS = 10  # an estimate
LONG_ITEM_SECONDS = 5  # a stop may not wait for such an item
PAUSES_PER_INTERVAL = 100  # the default saves take less than 1% of the time
HOST_BYTES_PER_SECOND = 30 << 20  # the most that the default saves write on average
CHECK_SECONDS = 0.25  # between two agreements of the ranks
MOST_UNCHECKED = 32  # items


def least_interval(pause_seconds: float, host_bytes: int) -> float:
    return max(PAUSES_PER_INTERVAL * pause_seconds, host_bytes / HOST_BYTES_PER_SECOND)


def default_interval(pause_seconds: float, write_seconds: float, host_bytes: int) -> float:
    """The seconds from one save to the next. The arguments are as in Cost.

    A crash during the next write still resumes from the last save, and that write may take twice as long as the last.
    """
    next_write_seconds = 2 * write_seconds if pause_seconds else FIRST_WRITE_SECONDS
    return max(DEFAULT_SECONDS - next_write_seconds, least_interval(pause_seconds, host_bytes))


class Cost(NamedTuple):
    """Of the last save. Each is 0 before an attempt's first save, and after a save whose buffer was reclaimed."""

    pause_seconds: float = 0  # how long it stopped the training
    write_seconds: float = 0  # how long it then took in the background
    host_bytes: int = 0  # of all ranks on this host


class Schedule(NamedTuple):
    """Each is 0 if the job does not set it."""

    seconds: float = 0  # checkpoint.every
    steps: int = 0
    most_seconds: float = 0  # checkpoint.max_interval

    def interval(self, item: Work, cost: Cost) -> float:
        """By default, a long item is saved as often as the cost allows."""
        is_long = item.seconds >= LONG_ITEM_SECONDS
        default = least_interval(cost.pause_seconds, cost.host_bytes) if is_long else default_interval(*cost)
        return min(self.seconds or (float("inf") if self.steps else default), self.most_seconds or float("inf"))

    def is_due(self, unsaved: Work, item: Work, cost: Cost) -> bool:
        """Whether another item like the last one would exceed the interval. No save is possible within that item."""
        is_late = unsaved.seconds + item.seconds > self.interval(item, cost)
        return is_late or 0 < self.steps < unsaved.steps + item.steps

    def items_to_next_check(self, unsaved: Work, item: Work) -> int:
        count = min(CHECK_SECONDS / max(item.seconds, 1e-6), MOST_UNCHECKED)
        return max(int(min(count, self.steps - unsaved.steps) if self.steps else count), 1) if item.steps == 1 else 1


class Work(NamedTuple):
    seconds: float
    steps: int


def is_last_chance(left_seconds: float, item: Work, save_seconds: float) -> bool:
    """Whether a stop in `left_seconds` may come before the next item is saved. That item may take twice as long.

    A stop that is overdue has been put off, and must not cause a save after every item.
    """
    return -item.seconds < left_seconds < 2 * item.seconds + save_seconds


class Moment(NamedTuple):
    """What rank 0 knows after an iteration."""

    done: int  # the finished iterations of this loop
    length: int | None
    item: Work
    unsaved: Work
    cost: Cost
    left_seconds: float  # until a known stop
    is_outermost: bool
    has_inner: bool  # an inner loop has run during this iteration ...
    has_inner_save: bool  # ... and has saved
    is_requested: bool  # the supervisor asks for a save before a stop ...
    is_answered: bool  # ... and the loop has answered that request
    may_save: bool
    has_ranks: bool

    def is_stop_near(self) -> bool:
        return is_last_chance(self.left_seconds, self.item, self.cost.pause_seconds + self.cost.write_seconds)

    def may_buffer(self) -> bool:
        """Whether a save could be repeated soon, if its buffer were reclaimed. Inner saves need their outer one."""
        is_final = self.is_requested or self.is_stop_near() or self.done == self.length
        return not (is_final or self.has_inner or self.item.seconds >= DEFAULT_SECONDS)


class Decision(NamedTuple):
    saves: bool
    stops: bool
    next_check: int  # the ranks next agree when this many iterations are done


def decide(schedule: Schedule, moment: Moment) -> Decision:
    """Rank 0 calls this after an iteration. An inner loop's last iteration is saved with the outer iteration."""
    item, cost, is_last = moment.item, moment.cost, moment.done == moment.length
    is_forced = not cost.pause_seconds or moment.has_inner_save or moment.is_requested
    is_due = moment.is_stop_near() or schedule.is_due(moment.unsaved, item, cost)
    is_wanted = moment.is_outermost if is_last else (is_forced or is_due) and not moment.is_answered
    stride = schedule.items_to_next_check(Work(0, 0) if is_wanted else moment.unsaved, item) if moment.has_ranks else 1
    next_check = min(moment.done + stride, moment.length) if moment.length and not is_last else moment.done + stride
    return Decision(is_wanted and moment.may_save, moment.is_requested, next_check)


def read_schedule(environment: Mapping[str, str], most_seconds: float) -> Schedule:
    seconds, steps = environment.get("WAFER_CKPT_EVERY_SECONDS"), environment.get("WAFER_CKPT_EVERY_STEPS")
    return Schedule(float(seconds or 0), int(steps or 0), most_seconds)
