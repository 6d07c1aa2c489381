"""Captures what a loop has changed since its Start, and applies those changes to another Start. Pure.

Old objects change in place and are saved as references, so aliases survive and constant data takes no room.
New objects are saved by value. tests/adapters/test_loop_state.py has an example of each rule.
"""

from __future__ import annotations

import importlib
import importlib.util
import io
import logging
import marshal
import operator
import pickle
import sys
import types
import weakref
from typing import Any, Callable, Dict, NamedTuple

from . import loop_library as library
from . import loop_loaders as loaders
from . import loop_tensors as tensors
from .loop_compiler import find_generated, is_generated
from .loop_digests import digest, is_near, is_rounded
from .loop_fields import is_namespace, read_attributes, write_attributes, write_items
from .loop_kinds import SIMPLE_TYPES, Kind, get_state, set_state
from .loop_placer import Placer
from .loop_start import (
    ATTRIBUTES,
    ELEMENTS,
    ITEMS,
    TABLE,
    Contents,
    Data,
    Path,
    Start,
    Unsavable,
    are_identical,
    list_names,
    name_of,
    read,
    step_for,
)

Changes = Dict[str, Any]  # a stored format, of built-in types and tensors
SET, DELETE, ORDER, REPLACE, FILL, STATE = "set", "delete", "order", "replace", "fill", "state"
ADVANCE = "advance"  # the key of such an edit is the iterator of a DataLoader
NUMBERS = "numbers"  # the value of such an edit has the changes within a library's object
CONTAINERS = tuple, list, dict


class Edit(NamedTuple):
    """One change of an old object. A save holds it as a tuple."""

    action: str
    path: Path
    aspect: str = ""
    key: Any = None
    value: Any = None

    def place(self) -> Path:
        return (*self.path, step_for(self.key, 0)) if self.action in (SET, DELETE) else self.path


class Capture(NamedTuple):
    changes: Changes
    saved: list[Path]
    unsaved: list[Path]  # these may change, and a restart leaves them as the set-up has made them
    dropped: list[Path]  # new variables that the loop assigns before it reads them
    inert: list[Path]  # these now have a new inert object, such as a file or a progress bar, which a restart lacks


class Misfit(Exception):
    """The argument says why a save does not fit this set-up. Nothing has been changed."""


class Lost(Exception):
    """The argument is a new object that cannot be saved."""


# ---- finding the changes ----


def edit_fields(start: Start, path: Path, aspect: str, old: Contents, now: Contents) -> list[Edit]:
    if are_identical(old.keys, now.keys) and are_identical(old.values, now.values) and path not in start.saved:
        return []
    before, after = dict(zip(*old)), dict(zip(*now))
    edits = [Edit(DELETE, path, aspect, key) for key in before if key not in after]
    for key, value in after.items():
        is_sticky = type(key) in SIMPLE_TYPES and (path, aspect, key) in start.saved
        if key not in before or before[key] is not value or is_sticky:
            edits.append(Edit(SET, path, aspect, key, value))
    expected = [key for key in before if key in after] + [key for key in after if key not in before]
    has_order = aspect == ITEMS and len(path) > 1 and "__builtins__" not in start.objects[path]
    if has_order and list(map(hash, expected)) != list(map(hash, after)):
        edits.append(Edit(ORDER, path, aspect, None, now.keys))
    return edits


def find_edits(start: Start) -> list[Edit]:
    edits = []
    for (path, aspect), old in start.contents.items():
        now = read(start.objects[path], aspect)
        if aspect != ELEMENTS:
            edits += edit_fields(start, path, aspect, old, now)
        elif path in start.saved or not are_identical(old.values, now.values):
            edits.append(Edit(REPLACE, path, aspect, None, now.values))
    for path, old_sum in start.checksums.items():
        x = start.objects[path]
        if path not in start.memories and (path in start.saved or tensors.checksum_array(x) != old_sum):
            edits.append(Edit(FILL, path, value=x.view()))
    return edits + [Edit(STATE, path, value=get_state(start.objects[path])) for path in start.stateful]


def has_changed(start: Start, path: Path) -> bool:
    """At the first save, the samples of a trained weight show its change without a read of all its bytes."""
    x = start.objects[path]
    is_probable = x.requires_grad and not start.saved
    if is_probable and not is_near(start.data[path].samples, tensors.sample(x), 0, 0):
        return True
    return tensors.checksum(x) != start.checksums[path]


def find_tensors(start: Start) -> dict[Path, Any]:
    found = {}
    for path, (memory, grad_memory) in start.memories.items():
        x = start.objects[path]
        now, grad_now = tensors.memories_of(x)
        if path in start.saved or now != memory or has_changed(start, path):
            found[path] = tensors.pack(x, now != memory, grad_now != grad_memory)
    return found


def keep_saving(start: Start, edits: list[Edit], changed: dict[Path, Any]) -> None:
    """A script's own resume may give the next set-up other values than this one had."""
    start.saved.update(changed, (edit.path for edit in edits if edit.path not in start.memories))
    start.saved.update(edit[1:4] for edit in edits if edit.action == SET and type(edit.key) in SIMPLE_TYPES)


# ---- writing ----


def encode(*reference: Any) -> bytes:
    """As bytes, because pickle would search a tuple for references too. Every Python reads this version."""
    return marshal.dumps(reference, 2)


class Values:
    """Stands for a new tensor without its attributes."""

    def __init__(self, tensor: Any) -> None:
        self.tensor = tensor


class Writer(pickle.Pickler):
    """Replaces old objects by references, and leaves tensors to loop_archive.py, which writes them without a copy."""

    def __init__(self, start: Start, members: dict[int, Any], bases: dict[Any, list[Path]], refused: set[int]) -> None:
        """`refused` has the ids of new iterators that are not to be saved."""
        self.file = io.BytesIO()
        super().__init__(self.file, 4)
        self.start, self.members, self.bases, self.refused = start, members, bases, refused
        self.tensors: list[Any] = []
        self.references: dict[int, tuple[Any, Any]] = {}  # each with its object, whose id must not be used again
        self.needs: set[Path] = set()
        self.has_code = False
        self.iterators: list[Any] = []  # of DataLoaders, old and new

    def persistent_id(self, x: Any) -> Any:
        start, key = self.start, id(x)  # each id() calls the audit hook of loop_hooks.py
        if type(x) in SIMPLE_TYPES:
            if key in start.texts:
                self.needs.add(start.texts[key])
                return encode("text", start.texts[key])
            return self.members.get(key) if type(x) is str else None
        if key in start.paths:
            self.needs.add(start.paths[key])
            self.iterators += [x] * loaders.is_resumable(x)
            return encode("old", start.paths[key])
        if key in self.members:
            return self.members[key]
        if key not in self.references:
            reference = None if type(x) in CONTAINERS else self.describe(x)
            if reference is None:
                return None
            self.references[key] = reference, x
        return self.references[key][0]

    def describe(self, x: Any) -> Any:
        kind, is_own = self.start.kind_of(x), self.start.kinds.is_own
        if type(x) is Values:
            return self.describe_tensor(x.tensor)
        if kind is Kind.TENSOR:
            return None if tensors.is_wrapper(x) or self.attributes_of(x) else self.describe_tensor(x)
        if loaders.is_resumable(x) and x in loaders.creations and id(x) not in self.refused:
            self.iterators.append(x)
            return encode("iterator", len(self.references))
        if isinstance(x, types.ModuleType):
            return encode("module", x.__name__)
        is_new_class = (
            isinstance(x, type) and is_own(x.__module__) and (f"module:{x.__module__}",) in self.start.objects
        )
        is_new_class |= isinstance(x, type) and x.__module__ == "__main__"
        if is_new_class or kind in (Kind.ITERATOR, Kind.SHARDED) or (kind is Kind.INERT and not is_harmless(x)):
            raise Lost(x)
        return None

    def describe_tensor(self, x: Any) -> bytes:
        """A batch that is a view of the data set must not bring that along."""
        is_view = type(x).__name__ == "Tensor" and not (x.is_leaf and x.requires_grad)
        for path in self.bases.get(tensors.memory_of(x), []) if is_view else []:
            view = tensors.describe_view(x, self.start.objects[path])
            if view:
                self.needs.add(path)
                return encode("view", len(self.references), path, *view)
        self.tensors.append(tensors.pack(x))
        return encode("new", len(self.tensors) - 1)

    def attributes_of(self, x: Any) -> dict[str, Any]:
        """The attributes of a new tensor, without its hooks and handles."""
        kind_of, skipped = self.start.kind_of, (Kind.INERT, Kind.ITERATOR, Kind.LINK)
        if type(x) is sys.modules["torch"].Tensor and not vars(x):
            return {}
        return {key: value for key, value in read_attributes(x).items() if kind_of(value) not in skipped}

    def reduce_tensor(self, x: Any) -> Any:
        """Tell pickle how to rebuild a new tensor that has attributes."""
        creation: Any = operator.getitem, ((Values(x),), 0)
        if tensors.is_wrapper(x):
            names, context = x.__tensor_flatten__()
            parts, layout = {name: getattr(x, name) for name in names}, (x.shape, x.stride())
            gradient = x.requires_grad and x.is_leaf, tensors.grad_of(x)
            creation = tensors.make_wrapper, (type(x), parts, context, layout, *gradient)
        return *creation, self.attributes_of(x), None, None, tensors.set_attributes

    def reducer_override(self, x: Any) -> Any:
        """A function that the loop has defined, such as the rule of a new LambdaLR, has no name in a restart."""
        if self.start.kind_of(x) is Kind.TENSOR:
            return self.reduce_tensor(x)
        if type(x).__name__ == "cell":
            return make_cell, (), (x.cell_contents,), None, None, fill_cell
        if not isinstance(x, types.FunctionType) or id(x.__globals__) not in self.start.paths:
            return NotImplemented
        self.has_code = True
        words = marshal.dumps(x.__code__), x.__globals__, x.__closure__, x.__defaults__, x.__kwdefaults__
        return make_function, words, vars(x) or None


def is_harmless(x: Any) -> bool:
    """Whether pickle may try an inert object. A copy of a model has a configuration, and may have a logger."""
    return type(x).__module__.partition(".")[0] in ("builtins", "re", "typing", "PIL", "numpy", "transformers") or (
        isinstance(x, (BaseException, logging.Logger))
    )


def make_cell() -> Any:
    return types.CellType()


def fill_cell(cell: Any, state: tuple[Any]) -> None:
    cell.cell_contents = state[0]


def make_function(code: bytes, namespace: Any, cells: Any, defaults: Any, keyword_defaults: Any) -> Any:
    function = types.FunctionType(marshal.loads(code), namespace, None, defaults, cells)
    function.__kwdefaults__ = keyword_defaults
    return function


def find_members(start: Start, edits: list[Edit]) -> dict[int, Any]:
    """The old items of the changed tables. A shuffled data set is saved as positions."""
    members = {}
    for edit in edits:
        is_table = edit.action == REPLACE and edit.path in start.data
        if is_table and not isinstance(start.objects[edit.path], set):
            for at, each in enumerate(start.contents[edit.path, ELEMENTS].values):
                if type(each) not in SIMPLE_TYPES or (type(each) is str and len(each) >= TABLE):
                    members[id(each)] = encode("member", edit.path, at)
    return members


def find_advances(start: Start, edits: list[Edit], saved: list[Any]) -> list[Edit]:
    """For the iterators of DataLoaders that the edits contain, and the old ones that still have a name."""
    moved = [start.objects[path] for path in start.moved() if loaders.is_resumable(start.objects.get(path))]
    ids, replaced = set(map(id, moved)), {edit.place() for edit in edits}
    named = [x for path, x in start.objects.items() if id(x) in ids and path not in replaced] if moved else []
    found = {id(x): x for x in saved + named}
    return [Edit(ADVANCE, ("global",), "", x, loaders.describe(x, id(x) not in start.paths)) for x in found.values()]


def write(
    start: Start, edits: list[Edit], lose: Callable[[Edit, Any], None], refused: set[int]
) -> tuple[Writer, list[Edit]]:
    """Returns the edits that can be saved. `lose` gets each of the others, with the object that is at fault.

    The edits of the iterators come last, because those need their restored loaders. `refused` is as in Writer.
    """
    members = find_members(start, edits)
    bases: dict[Any, list[Path]] = {}
    for path in start.memories:
        bases.setdefault(tensors.memory_of(start.objects[path]), []).append(path)
    bases.pop(None, None)
    while True:
        writer, at, advances = Writer(start, members, bases, refused), 0, []
        try:
            for at in range(len(edits)):
                writer.dump(tuple(edits[at]))
            advances = find_advances(start, edits, writer.iterators)
            for at in range(len(advances)):
                writer.dump(tuple(advances[at]))
            return writer, edits + advances
        except (Lost, pickle.PicklingError, TypeError, AttributeError, ValueError, RuntimeError) as error:
            if advances and id(advances[at].key) in start.paths:
                raise
            if advances:  # its loader cannot be saved
                refused.add(id(advances[at].key))
                continue
            lose(edits[at], error.args[0] if isinstance(error, Lost) else edits[at].value)
            edits = edits[:at] + edits[at + 1 :]


def capture(start: Start, is_temporary: Callable[[str], bool] = lambda name: False) -> Capture:
    """`is_temporary`: whether each pass of the loop assigns that variable before it reads it. Raises Unsavable."""
    changed_lists = [path for path, now in start.take_fingerprints().items() if now != start.fingerprints[path]]
    if changed_lists:
        names = list_names(changed_lists)
        raise Unsavable(f"it changes the items of {names}, which is a set or a long list; name a list in also=[...]")
    in_libraries = start.find_library_changes()
    unsaved, dropped = start.unsaved() + [path for path, found in in_libraries.items() if not found], []
    inert: list[Path] = []

    def is_unneeded(edit: Edit) -> bool:
        return edit.action == SET and edit.path in (("local",), ("global",)) and is_temporary(edit.key)

    def lose(edit: Edit, culprit: Any) -> None:
        is_inert = start.kind_of(culprit) is Kind.INERT
        before = dict(zip(*start.contents[edit.path, edit.aspect])) if edit.action == SET else {}
        if is_unneeded(edit):
            dropped.append(edit.place())
        elif is_inert and culprit is edit.value and (edit.key in before or len(edit.path) > 1):
            inert.append(edit.place())  # such as self.bar = tqdm()
        elif edit.path in start.memories and edit.key not in before:
            pass  # a library's mark on a tensor
        elif isinstance(culprit, weakref.ref) and str(edit.place()[-1]).startswith("_"):
            pass  # a library's own bookkeeping, as in Accelerate
        elif before.get(edit.key) is not None or edit.action != SET:
            unsaved.append(edit.place())
        else:
            raise Unsavable(f"it creates {name_of(edit.place())}, which a restart would lack")

    changed, edits = find_tensors(start), find_edits(start)
    edits += [Edit(NUMBERS, path, value=list(map(tuple, found))) for path, found in in_libraries.items() if found]
    iterators = [edit for edit in edits if loaders.is_resumable(edit.value)]  # a restart need not read these again
    refused = {id(e.value) for e in iterators if is_unneeded(e)} - {
        id(e.value) for e in iterators if not is_unneeded(e)
    }
    writer, edits = write(start, edits, lose, refused)
    keep_saving(start, edits, changed)
    # One object may have several paths.
    aliases = [path for path, x in start.objects.items() if start.paths[id(x)] in changed]
    saved = [*aliases, *(edit.place() for edit in edits)]
    return Capture(assemble(start, writer, edits, changed), saved, unsaved, dropped, inert)


def capture_nothing(start: Start) -> Changes:
    """It only describes the set-up."""
    return assemble(start, Writer(start, {}, {}, set()), [], {})


def assemble(start: Start, writer: Writer, edits: list[Edit], changed: dict[Path, Any]) -> Changes:
    return {
        "edits": writer.file.getvalue(),
        "count": len(edits),
        "old": changed,
        "new": writer.tensors,
        "needs": writer.needs | set(changed) | {edit.path for edit in edits if edit.action != NUMBERS},
        "has_gpus": tensors.count_gpus() > 0,
        "python": importlib.util.MAGIC_NUMBER if writer.has_code else None,
        "data": describe_data(start, edits, changed, writer.members),
        "settings": {path: digest(value) for path, value in start.settings.items() if len(path) < 7},
        "replaced": {edit.place() for edit in edits if edit.place() in start.settings},
    }


def describe_data(start: Start, edits: list[Edit], changed: dict[Path, Any], members: Any) -> dict[Path, Any]:
    """What the next set-up must repeat: the constant data, and the shapes of what the save overwrites."""
    places = {edit.place() for edit in edits if edit.action != FILL}
    by_position = {marshal.loads(member)[1] for member in members.values()} if members else set()
    filled = {edit.path for edit in edits if edit.action == FILL} | set(changed)
    return {
        path: tuple(data._replace(samples=[]) if path in filled else data)
        for path, data in start.data.items()
        if start.compared is None or path in start.compared
        if path in by_position or path in filled or not any(path[:end] in places for end in range(2, len(path) + 1))
    }


# ---- reading ----


class Plan(NamedTuple):
    """The changes of a save, ready to be applied."""

    changes: Changes
    edits: list[Edit]
    placer: Placer
    views: list[tuple[Any, ...]]
    unlike: list[Path]  # constant data whose values differ, as another device or its rounding explains
    unrestored: list[Path]  # the libraries' objects that lack a part of their saved changes


def generated_part(start: Start, path: Path) -> Path:
    """The end of the path from a name of torch.compile on, or (). Only a save of format 1 has such paths."""
    for at in range(1, len(path)):
        owner: Any = start.objects.get(path[:at])
        if is_namespace(owner) and is_generated(path[at], owner):
            return path[at:]
    return ()


class Reader(pickle.Unpickler):
    def __init__(self, start: Start, changes: Changes, placer: Placer) -> None:
        super().__init__(io.BytesIO(changes["edits"]))
        self.start, self.new, self.placer = start, changes["new"], placer
        self.made: dict[bytes, Any] = {}
        self.views: list[tuple[Any, ...]] = []

    def persistent_load(self, reference: bytes) -> Any:
        if reference not in self.made:
            self.made[reference] = self.find(*marshal.loads(reference))
        return self.made[reference]

    def find(self, how: str, which: Any, *rest: Any) -> Any:
        if how == "new":
            return self.placer.create(self.new[which])
        if how == "view":  # it is made again once its base has its saved memory
            base = self.start.find(rest[0])
            self.views.append((self.start.objects[base].detach(), base, *rest[1:]))
            return self.views[-1][0]
        if how == "iterator":
            return loaders.make_blank()
        if how == "module":
            return importlib.import_module(which)
        which = self.start.find(which)
        generated = generated_part(self.start, which)
        if generated:
            return find_generated(generated[0], generated[1:])
        if how == "member":
            return self.start.contents[which, ELEMENTS].values[rest[0]]
        return self.start.settings[which] if how == "text" else self.start.objects[which]


def compare_data(start: Start, changes: Changes) -> tuple[list[Path], list[Path]]:
    """Returns the paths whose data differs, and those for which another device explains that."""
    wrong: list[Path] = []
    unlike: list[Path] = []
    may_be_from_gpu = tensors.has_used_gpu() or changes.get("has_gpus")  # data on the CPU may have come from a GPU
    for path, fields in changes["data"].items():
        saved, now = Data(*fields), start.data.get(path)
        if now is None:
            wrong += [path] * ((path, ELEMENTS) in start.contents)  # it has shrunk
        elif now.shape != saved.shape:
            wrong.append(path)
        elif saved.samples and now.samples and not is_near(saved.samples, now.samples):
            has_moved = now.device.partition(":")[0] != saved.device.partition(":")[0]
            is_explained = has_moved or (may_be_from_gpu and is_rounded(saved.samples, now.samples))
            (unlike if is_explained else wrong).append(path)
    return wrong, unlike


def plan(start: Start, changes: Changes, has_own_resume: bool = False) -> Plan:
    """Raises Misfit. It changes no old object. A script with its own resume loads other data in each attempt."""
    changes = {
        **changes,
        "needs": {path for path in map(start.find, changes["needs"]) if not generated_part(start, path)},
    }
    changes.update({key: {start.find(path): each for path, each in changes[key].items()} for key in ("old", "data")})
    missing = [path for path in changes["needs"] if path not in start.objects and path not in start.settings]
    missing += [path for path in changes["old"] if path not in start.memories]
    wrong, unlike = compare_data(start, changes)
    wrong = [path for path in wrong if path in changes["old"] or not has_own_resume]
    if missing or wrong:
        raise Misfit(f"the script has made {list_names(missing + wrong, most=3)} differently than before its save")
    if changes["python"] not in (None, importlib.util.MAGIC_NUMBER):
        raise Misfit("its save has a function of another release of Python")
    first = {path: Data(*fields).device for path, fields in changes["data"].items()}
    old = [(start.objects[path], first.get(path, ""), tensors.Packed(*each)) for path, each in changes["old"].items()]
    placer = Placer(old, changes.get("has_gpus", True))
    reader = Reader(start, changes, placer)
    try:
        edits = [Edit(*reader.load()) for _ in range(changes["count"])]
    except (AttributeError, ImportError, LookupError, TypeError) as error:
        raise Misfit(f"an object of its save cannot be created ({type(error).__name__})") from error
    edits = [edit._replace(path=start.find(edit.path)) for edit in edits]
    unrestored = [e.path for e in edits if e.action == NUMBERS and not library.fits(start.objects.get(e.path), e.value)]
    edits = [
        edit for edit in edits if edit.path not in unrestored and not generated_part(start, (*edit.path, edit.key))
    ]
    changed = [edit.path for edit in edits if edit.aspect and (edit.path, edit.aspect) not in start.contents]
    if changed:
        raise Misfit(f"{list_names(changed, most=3)} has another type than before its save")
    return Plan(changes, edits, placer, reader.views, unlike, unrestored)


def apply_edit(x: Any, edit: Edit) -> None:
    write_fields = write_attributes if edit.aspect == ATTRIBUTES else write_items
    if edit.action == SET:
        write_fields(x, {edit.key: edit.value}, [])
    elif edit.action == DELETE:
        write_fields(x, {}, [edit.key])
    elif edit.action == ORDER:
        for key in filter(x.__contains__, edit.value):
            x[key] = x.pop(key)
    elif edit.action == REPLACE:
        x.clear()
        (x.update if isinstance(x, set) else x.extend)(edit.value)
    elif edit.action == FILL:
        operator.setitem(x, ..., edit.value)
    elif edit.action == ADVANCE:
        loaders.restore(edit.key, *edit.value)
    elif edit.action == NUMBERS:
        library.apply(x, edit.value)
    else:
        set_state(x, edit.value)


def follow_predecessor(start: Start, edit: Edit) -> None:
    """After a move, the result of `mean = 0.9 * mean + x` belongs where the set-up has put `mean`."""
    old: Any = start.objects.get(edit.place())
    are_tensors = start.kind_of(old) is start.kind_of(edit.value) is Kind.TENSOR
    is_new_tensor = are_tensors and id(edit.value) not in start.paths
    if is_new_tensor and not (old.is_meta or old.is_cpu or edit.value.is_meta):
        edit.value.data = edit.value.data.to(old.device)


def apply(start: Start, ready: Plan) -> None:
    ready.placer.overwrite_old()
    for view, path, *layout in ready.views:
        view.data = tensors.make_view(start.objects[path], *layout)
    for edit in ready.edits:
        if ready.placer.has_moved and edit.action == SET:
            follow_predecessor(start, edit)
        apply_edit(start.objects[edit.path], edit)
    ready.placer.finish()
    keep_saving(start, ready.edits, ready.changes["old"])
    start.compared = set(ready.changes["data"])


def changed_settings(start: Start, changes: Changes) -> list[Path]:
    """Those that this set-up has made differently. A save overrides only those in changes["replaced"]."""
    saved = {path: each for path, each in changes["settings"].items() if not str(path[-1]).startswith("_torchdynamo")}
    return [path for path, value in start.settings.items() if path in saved and saved[path] != digest(value)]
