"""When a loop saves. Pure."""

from __future__ import annotations

from typing import Mapping, NamedTuple

DEFAULT_SECONDS = 60
SHARE = 0.02  # of the time, for saves at the default interval
CHECK_SECONDS = 0.25  # between two agreements of the ranks
MOST_UNCHECKED = 32  # items


class Schedule(NamedTuple):
    """Each is 0 if the job does not set it."""

    seconds: float = 0  # checkpoint.every
    steps: int = 0
    most_seconds: float = 0  # checkpoint.max_interval

    def interval(self, save_seconds: float) -> float:
        default = float("inf") if self.steps else max(DEFAULT_SECONDS, save_seconds / SHARE)
        return min(self.seconds or default, self.most_seconds or float("inf"))

    def is_due(self, unsaved: Work, item: Work, save_seconds: float) -> bool:
        """Whether another item like the last one would exceed the interval. No save is possible within that item."""
        is_late = unsaved.seconds + item.seconds > self.interval(save_seconds)
        return is_late or 0 < self.steps < unsaved.steps + item.steps

    def items_to_next_check(self, unsaved: Work, item: Work) -> int:
        count = min(CHECK_SECONDS / max(item.seconds, 1e-6), MOST_UNCHECKED)
        return max(int(min(count, self.steps - unsaved.steps) if self.steps else count), 1) if item.steps == 1 else 1


class Work(NamedTuple):
    seconds: float
    steps: int


def read_schedule(environment: Mapping[str, str], most_seconds: float) -> Schedule:
    seconds, steps = environment.get("WAFER_CKPT_EVERY_SECONDS"), environment.get("WAFER_CKPT_EVERY_STEPS")
    return Schedule(float(seconds or 0), int(steps or 0), most_seconds)
