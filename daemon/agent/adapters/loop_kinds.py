"""Sorts the objects that a loop can reach into kinds. Pure, except for is_project_module().

It imports no library, and knows their classes by name. An object's kind decides how its changes are found and saved.
"""

from __future__ import annotations

import collections
import enum
import functools
import os
import sys
import types
from typing import Any, Callable

from .distributions import is_installed


class Kind(enum.Enum):
    PLAIN = "an immutable value, which is saved as it is"
    TENSOR = "compared by checksum"
    ARRAY = "of NumPy, compared by checksum"
    SEQUENCE = "a list, tuple, deque or set"
    MAPPING = "a dictionary"
    OBJECT = "its attributes are its state"
    LINK = "a function, method, cell or module, which only leads to other objects"
    STATEFUL = "it has functions that get and set its state"
    INERT = "it does not affect the training, as a logger does not"
    ITERATOR = "it has a position that cannot be saved"
    FOREIGN = "any other object of a library, whose changes are saved only if they are numeric"
    SHARDED = "no rank has the whole of it"


SIMPLE_TYPES = frozenset({type(None), bool, int, float, complex, str, bytes})
SEQUENCES = list, tuple, set, frozenset, collections.deque
LINKS = types.FunctionType, types.MethodType, types.BuiltinMethodType, types.ModuleType, functools.partial

# Each entry is the beginning of the full name of a class or of one of its bases.
SHARDED = (
    *("torch.distributed." + name for name in ("tensor.", "_tensor.", "fsdp.", "_composable.fsdp", "optim.", "_shard")),
    *("deepspeed.runtime.", "fairscale."),
)
PLAIN = (
    *("builtins." + name + ";" for name in ("int", "float", "complex", "str", "bytes", "range", "NoneType")),
    *("pathlib.", "enum.Enum;", "numpy.generic;", "numpy.dtype;", "torch.device;", "torch.dtype;", "torch.Size;"),
    *("datetime.", "decimal.Decimal;", "fractions.Fraction;"),
)
INERT = (
    *("_io.", "io.", "os.", "re.", "logging.", "threading.", "_thread.", "tempfile.", "contextlib.", "typing."),
    *("__future__.", "_abc.", "_csv.", "csv.", "weakref.", "dataclasses.", "_frozen_importlib", "subprocess."),
    *("argparse.ArgumentParser;", "argparse.Action;", "argparse._ActionsContainer;", "random.SystemRandom;"),
    *("concurrent.", "multiprocessing.", "numpy.memmap;", "numpy.ufunc;", "waferd.", "waferd_adapters."),
    *("tqdm.", "rich.", "loguru.", "absl.", "click.", "typer.", "matplotlib.", "PIL.", "h5py.", "lmdb."),
    *("wandb.", "mlflow.", "comet_ml.", "neptune.", "clearml.", "visdom.", "tensorboardX.", "torch.utils.tensorboard."),
    *("tokenizers.", "transformers.tokenization_", "tiktoken.", "sentencepiece.", "datasets.arrow_dataset."),
    *("transformers.configuration_utils.", "transformers.generation.configuration_utils."),
    *("datasets.dataset_dict.", "torch._dynamo.eval_frame._TorchDynamoContext;", "torch.utils.hooks."),
    *("torch.amp.autocast_mode.", "torch.utils._contextlib.", "torch.cuda.streams.", "torch.profiler."),
    *("torch._C._distributed_c10d.", "torch.distributed.distributed_c10d."),
)
GENERATORS = "random.Random;", "numpy.random.", "torch._C.Generator;"
OPEN = (
    *("torch.nn.", "torch.optim.", "torch.utils.data.", "torchvision.", "accelerate."),
    *("argparse.Namespace;", "types.SimpleNamespace;"),
)
NEVER_OWN = "torch", "numpy", "waferd", "waferd_adapters", "waferd_watch", "sitecustomize", "usercustomize"


def full_name(cls: type) -> str:
    return f"{cls.__module__}.{cls.__name__}"


def derives_from(cls: type, *names: str) -> bool:
    return any((full_name(base) + ";").startswith(names) for base in cls.__mro__)


def is_project_module(name: str) -> bool:
    """Whether the module is neither installed nor part of Python. Reading a lazy module's attribute would load it."""
    if name in ("__main__", "__mp_main__"):
        return True
    module = sys.modules.get(name)
    is_module = issubclass(type(module), types.ModuleType) and name.partition(".")[0] not in NEVER_OWN
    fields = object.__getattribute__(module, "__dict__") if is_module else {}
    path = fields.get("__file__")
    if not isinstance(path, str) or not path.endswith(".py") or not os.path.dirname(path):
        return False
    return not is_installed(getattr(fields.get("__spec__"), "name", name), path)  # `name` may be an alias


class Kinds:
    """`package` is that of the loop, which counts as the project's even if it is installed."""

    def __init__(self, package: str = "", is_project: Callable[[str], bool] = is_project_module) -> None:
        self.package, self.is_project = package, is_project
        self.by_type: dict[type, Kind] = {}
        self.by_module: dict[str, bool] = {}

    def is_own(self, module: Any) -> bool:
        if not isinstance(module, str):
            return False
        if module not in self.by_module:
            self.by_module[module] = module.partition(".")[0] == self.package or self.is_project(module)
        return self.by_module[module]

    def of(self, x: Any) -> Kind:
        cls = type(x)
        kind = self.by_type.get(cls) or self.by_type.setdefault(cls, self.of_type(cls))
        if cls is tuple and len(x) < 8 and all(self.of(each) is Kind.PLAIN for each in x):
            return Kind.PLAIN
        if kind is Kind.ARRAY and x.dtype.hasobject:
            return Kind.FOREIGN
        if issubclass(cls, type):
            return Kind.OBJECT if self.is_own(x.__module__) and not issubclass(x, enum.Enum) else Kind.LINK
        return kind

    def of_type(self, cls: type) -> Kind:
        is_own = self.is_own(cls.__module__)
        is_iterator = hasattr(cls, "__next__")
        rules = (
            (Kind.SHARDED, derives_from(cls, *SHARDED) and not derives_from(cls, "enum.")),
            (Kind.PLAIN, derives_from(cls, *PLAIN)),
            (Kind.TENSOR, derives_from(cls, "torch.Tensor;")),
            (Kind.SEQUENCE, issubclass(cls, SEQUENCES)),
            (Kind.MAPPING, issubclass(cls, dict)),
            # A project's class may have typing.Generic among its bases, as every Dataset has.
            (Kind.INERT, any(base.__name__ not in ("Generic", "Protocol") and is_inert(base) for base in cls.__mro__)),
            (Kind.ARRAY, derives_from(cls, "numpy.ndarray;")),
            (Kind.STATEFUL, derives_from(cls, *GENERATORS) and has_generator_state(cls)),
            (Kind.LINK, issubclass(cls, LINKS) or cls.__name__ == "cell"),
            (Kind.OBJECT, is_own or (derives_from(cls, *OPEN) and not is_iterator)),
            (Kind.STATEFUL, hasattr(cls, "state_dict") and hasattr(cls, "load_state_dict")),
            (Kind.ITERATOR, is_iterator),
            (Kind.INERT, cls.__module__ in ("builtins", "functools") and cls is not bytearray),
        )
        return next((kind for kind, applies in rules if applies), Kind.FOREIGN)


def is_inert(cls: type) -> bool:
    is_mixin = cls.__name__ in ("AbstractContextManager", "ContextDecorator", "PathLike")
    return not is_mixin and (full_name(cls) + ";").startswith(INERT)


def has_generator_state(cls: type) -> bool:
    return any(hasattr(cls, name) for name in ("getstate", "get_state", "bit_generator"))


def get_state(x: Any) -> Any:
    """Of a STATEFUL object."""
    if hasattr(x, "state_dict"):
        return x.state_dict()
    if hasattr(x, "bit_generator"):
        return x.bit_generator.state
    if derives_from(type(x), "torch._C.Generator;"):
        return x.device.type, x.get_state()
    return x.getstate() if hasattr(x, "getstate") else x.get_state()


def set_state(x: Any, state: Any) -> None:
    if hasattr(x, "state_dict"):
        if state or not derives_from(type(x), "torch.amp.grad_scaler."):  # the save is of a CPU, where it was off
            x.load_state_dict(state)
    elif hasattr(x, "bit_generator"):
        x.bit_generator.state = state
    elif derives_from(type(x), "torch._C.Generator;"):
        if state[0] == x.device.type:  # another device has another algorithm
            x.set_state(state[1])
    else:
        (x.setstate if hasattr(x, "setstate") else x.set_state)(state)
