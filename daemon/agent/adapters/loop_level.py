"""Level: one run of one wrapped `for` statement. A loop within a wrapped loop is the next level."""

from __future__ import annotations

import collections
import gc
import inspect
import itertools
import sys
import time
from typing import Any, Callable, Iterable, Iterator, cast

from . import facts
from . import loop_changes as changes
from .guards import is_from_program
from .loop_changes import Misfit
from .loop_digests import number_for, spread
from .loop_fields import read_items
from .loop_files import Files
from .loop_kinds import Kinds, derives_from
from .loop_source import find_statement, place_of
from .loop_start import Path, Start, Unsavable
from .loop_tensors import get_random_states, set_random_states
from .script_state import ScriptState, find_roots

said: set[str] = set()


def say(text: str) -> None:
    if text not in said:
        said.add(text)
        print("Waferd:", text, file=sys.stderr, flush=True)


def explain(error: Exception) -> str:
    """Why a loop is not saved. The message of another exception may name a file, so only the log gets it."""
    if is_from_program(error):
        raise error
    if isinstance(error, Unsavable):
        return str(error)
    print(f"Waferd: {type(error).__name__}: {error!s:.300}", file=sys.stderr, flush=True)
    return f"the adapter failed with {type(error).__name__}"


def length_of(items: Any) -> int | None:
    try:
        return len(items)
    except Exception:  # a DataLoader of a stream has this method too
        return None


def describe_item(item: Any) -> list[float]:
    """Its integers and strings, such as the count of enumerate()."""
    parts = item[:4] if type(item) is tuple else [item]
    return [number_for(each) if type(each) in (int, str) else 0 for each in parts]


def find_range(items: Any) -> tuple[range | None, Callable[[range], Any]]:
    """The range within enumerate() and tqdm, and a function that gives such items for another range."""
    if inspect.isgenerator(items):  # enumerate() holds the iterator of a progress bar
        owner = inspect.getgeneratorlocals(items).get("self")
        items = owner if derives_from(type(owner), "tqdm.") else None
    if type(items) is type(iter(range(0))):
        _, (whole,), position = cast(Any, items.__reduce__())
        items = whole[position:]
    if type(items) is enumerate:
        inner, first = cast(Any, items.__reduce__())[1]
        found, wrap = find_range(inner)
        return found, lambda other: enumerate(wrap(other), int(first))
    if derives_from(type(items), "tqdm."):
        found, wrap = find_range(vars(items).get("iterable"))

        def refill(other: range) -> Any:
            items.iterable, items.total = wrap(other), None if items.total is None else len(other)
            return items

        return found, refill
    return items if type(items) is range else None, lambda other: other


def find_sources(items: Any, depth: int = 6) -> set[int]:
    """The ids of `items` and of the iterators within it, such as `batches` in enumerate(zip(batches, batches))."""
    is_wrapper = type(items) in (zip, enumerate, map, filter, itertools.islice)
    is_short_tuple = type(items) is tuple and len(items) < 100  # zip() keeps its iterators in one
    parts = gc.get_referents(items) if depth and (is_wrapper or is_short_tuple) else []
    return {id(items)}.union(*(find_sources(each, depth - 1) for each in parts))


class Level(ScriptState):
    def __init__(self, frame: Any, line: int, items: Iterable[Any], also: list[Any]) -> None:
        super().__init__()
        self.frame, self.line, self.items, self.also = frame, line, items, also
        self.kinds = Kinds(str(frame.f_globals.get("__name__")).partition(".")[0])
        self.place: list[Any] = []
        self.length = length_of(items)
        self.given_range, self.wrap_range = find_range(items)  # as the script has made it in this attempt
        self.range = self.given_range
        self.sources = set() if type(self.counted()) is tuple else find_sources(self.counted())
        self.has_own_resume = False
        self.iterator: Iterator[Any] | None = None
        self.done = 0  # the number of finished items
        self.first_item: list[float] | None = None
        self.last_item: list[float] = []
        self.file = ""  # its newest save
        self.is_at_save = True  # its current item began at that save, or at its start
        self.has_inner = self.has_inner_save = False  # in its current item
        self.item_began_at, self.item_began_step = time.monotonic(), 0
        self.next_check = 1  # the ranks next agree when this many items are done

    def note_start(self, function: Any, files: Files) -> None:
        """`function` is resumable()."""
        try:
            self.statement = find_statement(self.frame, self.line, function)
            self.place = place_of(self.frame, self.line, self.kinds, read_items)
            self.entry = get_random_states()
            self.watch(files, lambda: Start(find_roots({"local": self.frame}, self.kinds), self.kinds, self.also))
        except Exception as error:
            self.problem = explain(error)

    def counted(self) -> Any:
        """The items without their progress bar."""
        return vars(self.items).get("iterable") if derives_from(type(self.items), "tqdm.") else self.items

    def replays(self, path: Path, x: Any) -> bool:
        """Whether a restart brings `x` to its position, by passing over the finished items."""
        is_source = hasattr(type(x), "__next__") and id(x) in self.sources
        return is_source and type(path[-1]) is str and self.statement.is_only_in_header(path[-1])

    def describe_done(self, done: int) -> list[Any] | None:
        items = self.counted()
        return list(map(describe_item, spread(items[:done]))) if type(items) in (range, list, tuple) else None

    def capture(self, is_exhausted: bool) -> tuple[dict[str, Any], changes.Capture]:
        state, found = self.capture_state(self.statement.is_temporary)
        contents = {
            **state,
            "place": facts.digest(repr(self.place)),
            "entry": self.entry,
            "done": self.done,
            "is_exhausted": is_exhausted,
            "range": self.describe_range(),
            "items": self.describe_done(self.done),
            "first_item": self.first_item,
            "last_item": self.last_item,
        }
        return contents, found

    def capture_start(self) -> dict[str, Any]:
        """For an outer loop in its first item. An inner save is valid only if the set-up repeats."""
        fields = {"place": facts.digest(repr(self.place)), "done": 0, "items": None, "range": self.describe_range()}
        return {"changes": changes.capture_nothing(self.started()), **fields}

    def describe_range(self) -> tuple[int, int, int] | None:
        return None if self.range is None else (self.range.start, self.range.step, self.range.stop)

    def use_range(self, other: range | None) -> None:
        if other is not None and other != self.range:
            self.range, self.items, self.iterator = other, self.wrap_range(other), None
            self.length = length_of(self.items)

    def follow_range(self, save: dict[str, Any], is_same_job: bool) -> None:
        """The script may have taken its range from a checkpoint of its own, as in `range(first, first + 10)`.

        A restart keeps the range of the save. Another job keeps its start, and may have another end.
        """
        given = self.given_range
        if given is None or not save["range"]:
            return
        start, step, *stop = save["range"]
        if is_same_job and stop:
            self.use_range(range(start, stop[0], step))
        elif start < given.start:
            self.use_range(range(start, given.stop, given.step))
        self.has_own_resume = self.range is not None and self.range.start != given.start

    def plan(self, save: dict[str, Any]) -> changes.Plan:
        """Raises Misfit. The loop can then still run from its first item."""
        if not self.start:
            raise Misfit(self.problem)
        if save["place"] != facts.digest(repr(self.place)):
            raise Misfit("its save is of another loop")
        if self.length is not None and self.length < save["done"]:
            raise Misfit(f"it has {self.length} items, and its save has finished {save['done']}")
        if save["items"] not in (None, self.describe_done(save["done"])):
            raise Misfit("its items differ from those of its save")
        return changes.plan(self.start, save["changes"], self.has_own_resume)

    def begin_replay(self, save: dict[str, Any]) -> None:
        """Raises Misfit, as plan() does. A DataLoader draws its order now, and must draw the same as before."""
        set_random_states(save["entry"])
        self.entry, items = save["entry"], iter(self.items)
        first = list(itertools.islice(items, 1))
        self.iterator = itertools.chain(iter(first), items)  # a list itself would keep its batch alive
        if list(map(describe_item, first)) != [save["first_item"]]:
            raise Misfit("its first item differs from that of its save")

    def replay(self, save: dict[str, Any]) -> bool:
        """Pass over the finished items. Returns whether there were that many."""
        assert self.iterator
        last = collections.deque(enumerate(itertools.islice(self.iterator, save["done"]), 1), 1)
        self.done, self.last_item = last[0][0], describe_item(last[0][1])
        self.first_item, self.next_check = save["first_item"], self.done + 1
        if save["is_exhausted"]:  # the end of a DataLoader may draw random numbers
            self.iterator = itertools.chain(list(itertools.islice(self.iterator, 1)), self.iterator)
        return self.done == save["done"]

    def __iter__(self) -> Iterator[Any]:
        return iter(self.items) if self.iterator is None else self.iterator
