"""Reads the `for` statement of a loop, and finds what identifies the loop in every attempt. Pure."""

from __future__ import annotations

import ast
import functools
import inspect
import linecache
import os
import re
from typing import Any, Iterator, Sequence

from .loop_kinds import Kind, Kinds
from .loop_start import Unsavable

BARS = "tqdm", "track"  # they yield the items as they are
SCOPES = ast.Module, ast.FunctionDef, ast.AsyncFunctionDef
INNER_SCOPES = *SCOPES, ast.Lambda, ast.ListComp, ast.SetComp, ast.DictComp, ast.GeneratorExp
DAY, TIME = r"(0[1-9]|1[012])[-_]?[0-3]\d", r"[012]\d[-_:]?[0-5]\d([-_:]?[0-5]\d)?"
SEQUENTIAL_READS = {"next", "__next__", "islice", "zip", "read", "readline", "readlines", "fetchone", "fetchmany"}
# A date with a time of day, or the seconds since 1970. A date alone may select the data.
TIME_STAMP = re.compile(
    rf"(?<![\d.])((20)?\d\d[-_]?{DAY}[-_T /]{TIME}|20\d\d{DAY}{TIME}|{DAY}_{TIME}|1[7-9]\d{{8}})(?!\d)"
)


@functools.lru_cache(maxsize=None)
def parse(text: str) -> list[Any]:
    return [node for node in ast.walk(ast.parse(text)) if isinstance(node, (ast.For, ast.Call, *SCOPES))]


def source_of(frame: Any) -> str:
    return "".join(linecache.getlines(frame.f_code.co_filename, frame.f_globals))


def called_name(node: Any) -> str:
    return getattr(node.func, "attr", getattr(node.func, "id", "")) if isinstance(node, ast.Call) else ""


def mentions(node: Any, name: str) -> bool:
    return node is not None and any(isinstance(each, ast.Name) and each.id == name for each in ast.walk(node))


def is_named(node: Any, name: str) -> bool:
    return name in (getattr(node, "id", None), getattr(node, "attr", None))


def reads(node: Any, name: str) -> bool:
    names = [each for each in ast.walk(node) if isinstance(each, ast.Name) and each.id == name]
    return any(isinstance(each.ctx, ast.Load) or isinstance(node, ast.AugAssign) for each in names)


def may_read_first(statements: Sequence[Any], name: str) -> bool:
    """Whether the statements may read the value that the variable has before them."""
    header: list[Any]
    targets: list[Any]
    for each in statements:
        if isinstance(each, ast.For):
            header, targets = [each.iter], [each.target]
        elif isinstance(each, ast.With):
            header, targets = [item.context_expr for item in each.items], [item.optional_vars for item in each.items]
        elif isinstance(each, (ast.If, ast.While)):
            header, targets = [each.test], []
        elif isinstance(each, ast.Try):
            header, targets = list(each.handlers), []
        else:
            if reads(each, name):
                return True
            if mentions(each, name) or getattr(each, "name", None) == name:
                return False
            continue
        is_target = any(mentions(target, name) for target in targets)
        blocks = [[] if is_target else each.body, getattr(each, "orelse", []), getattr(each, "finalbody", [])]
        if any(reads(part, name) for part in header) or any(may_read_first(block, name) for block in blocks):
            return True
        if is_target and isinstance(each, ast.With):
            return False
    return False


def find_uses(scope: Any, name: str) -> Iterator[Any]:
    """The variable's nodes, without those of a function or a comprehension that has its own variable of that name."""

    def binds(node: Any) -> bool:
        is_assignment = isinstance(node, ast.Name) and node.id == name and isinstance(node.ctx, ast.Store)
        return is_assignment or (isinstance(node, ast.arg) and node.arg == name)

    for node in ast.iter_child_nodes(scope):
        if isinstance(node, ast.Name) and node.id == name:
            yield node
        elif not (isinstance(node, INNER_SCOPES) and any(map(binds, ast.walk(node)))):
            yield from find_uses(node, name)


def always_assigns(statements: Sequence[Any], name: str) -> bool:
    """Whether the statements assign the variable outside an `if`, or in both of its branches.

    They do not read it first.
    """

    def assigns(node: Any) -> bool:
        if isinstance(node, ast.If):
            return always_assigns(node.body, name) and always_assigns(node.orelse, name)
        if isinstance(node, (ast.For, ast.While, ast.With, ast.Try)):
            targets = [getattr(node, "target", None), *getattr(node, "items", [])]
            return any(mentions(each, name) for each in targets) or always_assigns(node.body, name)
        return mentions(node, name) or getattr(node, "name", None) == name

    return any(map(assigns, statements))


class Statement:
    """The `for` statement that has called resumable() under one of `names` at that line. Raises Unsavable."""

    def __init__(self, text: str, line: int, names: Sequence[str]) -> None:
        if not text:
            raise Unsavable("its source is not in a file")
        self.nodes = parse(text)
        loops = [each for each in self.nodes if isinstance(each, ast.For)]
        self.loop = next((each for each in loops if each.lineno <= line <= (each.iter.end_lineno or 0)), None)
        call: Any = self.loop and self.loop.iter
        while called_name(call) in BARS and call.args:
            call = call.args[0]
        if called_name(call) not in names:  # enumerate() would count from zero again
            raise Unsavable("resumable() must come right after `in`, as in `for i, x in resumable(enumerate(data)):`")

    def is_temporary(self, name: str) -> bool:
        """Whether a restart can do without the variable's value, provided that another iteration follows."""
        loop: Any = self.loop
        if mentions(loop.target, name):
            return True
        return not may_read_first(loop.body, name) and (always_assigns(loop.body, name) or not self.is_read_later(name))

    def reachable_nodes(self) -> Iterator[Any]:
        """Those of the loop's body, and of the other functions of its file."""
        loop: Any = self.loop
        functions = [each for each in self.nodes if isinstance(each, SCOPES) and loop not in ast.walk(each)]
        return (node for part in [*loop.body, *functions] for node in ast.walk(part))

    def is_only_in_header(self, name: str) -> bool:
        """Whether none of those nodes uses a variable or attribute `name`."""
        loads = (node for node in self.reachable_nodes() if isinstance(getattr(node, "ctx", None), ast.Load))
        return not any(is_named(node, name) for node in loads)

    def reads_in_sequence(self, name: str) -> bool:
        """Whether those nodes take the next items of the iterator or file `name`, and never set its position."""
        uses = set()
        for node in self.reachable_nodes():
            if isinstance(node, ast.Call) and any(is_named(each, name) for each in node.args):
                uses.add(called_name(node))
            elif isinstance(node, ast.Attribute) and is_named(node.value, name):
                uses.add(node.attr)
            elif isinstance(node, (ast.For, ast.comprehension)) and is_named(node.iter, name):
                uses.add("next")
        return bool(uses & SEQUENTIAL_READS) and not uses & {"seek", "execute"}

    def is_read_later(self, name: str) -> bool:
        loop: Any = self.loop
        around = [each for each in self.nodes if isinstance(each, SCOPES) and loop in ast.walk(each)]
        later = [each for each in find_uses(around[-1], name) if each.lineno > loop.end_lineno]
        first = min(later, key=lambda x: (x.lineno, x.col_offset), default=None)
        return first is not None and isinstance(first.ctx, ast.Load)


def find_statement(frame: Any, line: int, function: Any) -> Statement:
    if frame.f_code.co_flags & (inspect.CO_GENERATOR | inspect.CO_COROUTINE | inspect.CO_ASYNC_GENERATOR):
        raise Unsavable("it is in a generator, whose caller has variables of its own")
    aliases = [name for name, value in list(frame.f_globals.items()) if value is function]
    return Statement(source_of(frame), line, ["resumable", *aliases])


def without_time(text: str) -> str:
    return TIME_STAMP.sub("", text)


def describe(value: Any, kinds: Kinds, depth: int = 2) -> Any:
    """The value of a variable such as `fold` or `config`."""
    if kinds.of(value) is Kind.PLAIN:
        text = without_time(str(value))
        return text.split("/")[-2:] if text.startswith("/") else text  # the job's directory differs on another host
    if depth and type(value) in (dict, list, tuple) and len(value) < 100:
        parts = value.items() if type(value) is dict else value
        return [describe(each, kinds, depth - (type(value) is not dict)) for each in parts]
    return value.__name__ if isinstance(value, type) else type(value).__name__


def own_frames(frame: Any, kinds: Kinds) -> Iterator[Any]:
    while frame:
        if kinds.is_own(frame.f_globals.get("__name__")):
            yield frame
        is_script = frame.f_code.co_name == "<module>" and frame.f_globals.get("__name__") == "__main__"
        frame = None if is_script else frame.f_back  # a launcher may run the script with runpy


def place_of(frame: Any, line: int, kinds: Kinds, read_variables: Any, callee: str = "resumable") -> list[Any]:
    """The loop's callers, and the variables of the loops around it. Its number would not do: scripts skip folds.

    This formula is part of a call's key, and therefore a stored format.
    """
    place = []
    for each in own_frames(frame, kinds):
        text, at = source_of(each), line if each is frame else each.f_lineno
        loops = [node for node in parse(text) if isinstance(node, ast.For)]
        targets = [node.target for node in loops if (node.iter.end_lineno or 0) < at <= (node.end_lineno or 0)]
        names = [node.id for target in targets for node in ast.walk(target) if isinstance(node, ast.Name)]
        variables = read_variables(each) if names else {}
        earlier_calls = sum(called_name(node) == callee and node.end_lineno < at for node in parse(text))
        file, callee = os.path.basename(each.f_code.co_filename), each.f_code.co_name
        place.append((file, callee, earlier_calls, [describe(variables.get(name), kinds) for name in names]))
    return place
