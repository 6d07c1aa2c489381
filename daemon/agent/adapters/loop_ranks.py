"""How the ranks of a loop agree on a save and on a resume. With one rank, nothing here waits."""

from __future__ import annotations

import functools
import json
import math
import sys
import threading
import time
from typing import Any, Iterable

from . import facts
from .loop_level import Level, explain
from .loop_schedule import Decision
from .loop_start import Unsavable
from .ranks import Ranks

ARRIVAL_SECONDS = 30  # for the other ranks to finish the same item
WRITE_SECONDS = 1800  # for them to read or write a save


def find_ranks() -> Ranks:
    distributed = sys.modules["torch"].distributed
    has_ranks = distributed.is_available() and distributed.is_initialized()
    return Ranks(distributed.get_rank(), distributed.get_world_size()) if has_ranks else Ranks()


class Agreement:
    """`levels` is the list of the running loops. Their counts of finished iterations make each topic unique."""

    def __init__(self, ranks: Ranks, levels: list[Level]) -> None:
        self.ranks, self.levels = ranks, levels
        self.deepest = sys.maxsize  # the innermost level that may save; -1: none
        self.is_leaving = False  # the loop has ended early, perhaps because another rank has died

    def may_save(self) -> bool:
        return len(self.levels) - 1 <= self.deepest

    def topic(self, name: str) -> str:
        return ".".join([name, *(str(level.done) for level in self.levels)])

    def outer_topic(self) -> str:
        return "".join(f".{level.done}" for level in self.levels[:-1])

    def release(self, topic: str = "") -> None:
        """The other ranks stop waiting for the decisions of rank 0."""
        try:
            if self.ranks.rank == 0:
                self.ranks.set_flag("left" + topic)
        except Exception as error:
            explain(error)

    def exchange(self, topic: str, value: str, members: Iterable[int]) -> list[str]:
        """The value of each of these ranks, all of which must call this."""
        store, keys = self.ranks.store, [f"{topic}/{rank}" for rank in members]
        if len(keys) == 1:
            return [value]
        self.ranks.vote(topic, value)
        began = time.monotonic()
        while not store.check(keys):
            is_leaving = self.is_leaving or not threading.main_thread().is_alive()
            waited = time.monotonic() - began
            if waited > (ARRIVAL_SECONDS if is_leaving else WRITE_SECONDS):
                raise Unsavable("a rank did not answer")
            time.sleep(min(waited / 10, 0.01))
        return [store.get(key).decode() for key in keys]

    def gather(self, topic: str, value: Any, members: Iterable[int]) -> list[Any]:
        return list(map(json.loads, self.exchange(topic, json.dumps(value), members)))

    def worst(self, topic: str, problem: str) -> str:
        """The problem of any rank. All ranks must call this."""
        votes = self.exchange(topic, problem, range(self.ranks.count))
        return problem or next((vote for vote in votes if vote != "-"), "")

    def introduce(self, place: str) -> None:
        """Call this before the first iteration. Ranks with an equal `place` may share the files of their saves."""
        self.ranks.vote("place", place)

    @functools.cached_property
    def places(self) -> dict[int, bytes]:
        """Valid once all ranks have arrived for a save."""
        store, keys = self.ranks.store, {rank: f"place/{rank}" for rank in range(self.ranks.count)}
        return {rank: store.get(key) for rank, key in keys.items() if store.check([key])} if store else {0: b""}

    def neighbours(self) -> list[int]:
        """The ranks that may share their files with this one, which is among them."""
        return [rank for rank, place in self.places.items() if place == self.places[self.ranks.rank]]

    def from_first_neighbour(self, topic: str, value: Any) -> Any:
        """All neighbours must call this. The value is large, so it replaces the previous one in the store."""
        neighbours = self.neighbours()
        if self.ranks.rank == neighbours[0]:
            self.ranks.vote("large", json.dumps(value))
        self.exchange(topic, "", neighbours)
        return json.loads(self.ranks.store.get(f"large/{neighbours[0]}"))

    def hear(self, level: Level) -> tuple[Decision, int] | None:
        """Rank 0's decision and step after this iteration, or None if rank 0 does not run that iteration."""
        topic, ranks = self.topic("item"), self.ranks
        is_unproven = level is not self.levels[0] and level.done == 1
        deadline = time.monotonic() + (ARRIVAL_SECONDS if is_unproven else math.inf)
        ranks.vote(topic)
        while not ranks.has_flag(topic):
            if ranks.has_flag("left") or ranks.has_flag("left" + self.outer_topic()) or time.monotonic() > deadline:
                break
            time.sleep(0.0005)
        if not ranks.has_flag(topic):
            return None
        message = ranks.broadcast(topic, dict)
        self.deepest = message["deepest"]
        return Decision(message["saves"], message["stops"], message["next"]), message["step"]

    def announce(self, level: Level, decision: Decision, step: int) -> tuple[Decision, int]:
        """Rank 0 sends what hear() returns. It withdraws a save for which not all ranks arrive."""
        if not self.ranks.store:
            return decision, step
        topic = self.topic("item")
        self.ranks.vote(topic)
        if decision.saves and not self.ranks.have_voted(topic, ARRIVAL_SECONDS):
            which = "the loop" if level is self.levels[0] else "an inner loop"
            facts.warn(f"{which} runs without saves, because not all ranks run its items together")
            self.deepest, decision = len(self.levels) - 2, decision._replace(saves=False)
        message: dict[str, Any] = {"saves": decision.saves, "stops": decision.stops, "next": decision.next_check}
        self.ranks.broadcast(topic, lambda: {**message, "step": step, "deepest": self.deepest})
        return decision, step
