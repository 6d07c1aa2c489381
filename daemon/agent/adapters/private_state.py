"""Which objects a private save of a trainer contains: those of the script, and those that the adapter names.

The trainer library's other objects, such as its loggers and progress bars, are left as a restart makes them.
"""

from __future__ import annotations

import collections
import sys
import types
from typing import Any, Iterable, NamedTuple

from .loop_fields import hooks_of
from .loop_kinds import SIMPLE_TYPES, Kind, Kinds, derives_from
from .loop_start import ATTRIBUTES, Contents, Path, Start, read
from .script_state import find_roots

TRAINING_CLASSES = "torch.nn.", "torch.optim.", "torch.utils.data.dataset.", "torch.utils.data.sampler."
STATELESS = "evaluate.", "datasets.iterable_dataset."  # compute() clears a metric, and a stream follows its epoch
OBJECTS = Kind.OBJECT, Kind.STATEFUL, Kind.FOREIGN
CONTAINERS = list, tuple, dict, collections.defaultdict, collections.OrderedDict


class Roots(NamedTuple):
    objects: dict[str, Any]  # each name must stand for the same object in every attempt
    packages: tuple[str, ...] = ()  # of the library; only their modules, optimizers, data sets and samplers are saved
    opened: tuple[str, ...] = ()  # other classes whose attributes are saved, as for derives_from()
    left_out: Iterable[Any] = ()  # the adapter saves these itself
    loaded: Iterable[Any] = ()  # the library has loaded a save into these, which a restart will not do
    restored: tuple[str, ...] = ()  # the names of the objects that the library's own saves restore too


class TrainerKinds(Kinds):
    def __init__(self, roots: Roots) -> None:
        super().__init__()
        self.packages, self.opened = roots.packages, roots.opened
        self.left_out = {id(each): each for each in roots.left_out}

    def of(self, x: Any) -> Kind:
        return Kind.INERT if id(x) in self.left_out else super().of(x)

    def of_type(self, cls: type) -> Kind:
        kind = super().of_type(cls)
        if kind in (*OBJECTS, Kind.INERT) and derives_from(cls, *self.opened):
            return Kind.OBJECT
        if kind not in OBJECTS or self.is_own(cls.__module__):
            return kind
        is_of_library = str(cls.__module__).partition(".")[0] in self.packages
        is_left_out = (is_of_library and not derives_from(cls, *TRAINING_CLASSES)) or derives_from(cls, *STATELESS)
        return Kind.INERT if is_left_out else kind


def is_data(x: Any, depth: int = 6) -> bool:
    """Whether it consists of numbers, strings and tensors."""
    if type(x) in CONTAINERS:
        return depth > 0 and all(is_data(each, depth - 1) for each in (x.values() if isinstance(x, dict) else x))
    return type(x) in SIMPLE_TYPES or isinstance(x, sys.modules["torch"].Tensor)


class TrainerStart(Start):
    """The data of a loaded object counts as changed, because the set-up of a restart has other values there."""

    def __init__(self, roots: Roots) -> None:
        kinds, torch = TrainerKinds(roots), sys.modules["torch"]
        self.loaded = {id(each) for each in roots.loaded}
        self.library = roots.packages
        self.module_fields = vars(torch.nn.Module()).keys()
        modules = [each for each in roots.loaded if isinstance(each, torch.nn.Module)]
        super().__init__({**roots.objects, **find_roots(find_frames(kinds), kinds)}, kinds)
        for module in modules:
            tensors = [*(each for each in module.parameters() if each.requires_grad), *module.buffers()]
            self.saved.update(self.paths[id(each)] for each in tensors if id(each) in self.paths)
        self.loaded = set()

    def count_hooks(self, module: Any) -> int:
        """The library registers its own hooks again when it needs them."""
        return sum(
            str(getattr(each, "__module__", "")).partition(".")[0] not in self.library for each in hooks_of(module)
        )

    def open(self, path: Path, x: Any, aspect: str) -> list[tuple[Path, Any]]:
        children = super().open(path, x, aspect)
        if id(x) not in self.loaded or aspect != ATTRIBUTES:
            return children
        fields = zip(*read(x, aspect))
        kept = {key: value for key, value in fields if key in self.module_fields or not is_data(value)}
        self.contents[path, aspect] = Contents(list(kept), list(kept.values()))
        return [(child, value) for child, value in children if any(value is each for each in kept.values())]


def find_frames(kinds: Kinds) -> dict[str, Any]:
    """The script's running functions, the outermost first."""
    frames: list[types.FrameType] = []
    frame: Any = sys._getframe()
    while frame:
        frames += [frame] * kinds.is_own(frame.f_globals.get("__name__"))
        frame = frame.f_back
    names = [each.f_code.co_name for each in frames]
    return {f"local-{names[at]}-{names[:at].count(names[at])}": frames[at] for at in reversed(range(len(frames)))}
