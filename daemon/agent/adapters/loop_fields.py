"""Reads and writes the fields of a frame, a dictionary or an object as one mapping. Pure."""

from __future__ import annotations

import contextlib
import copyreg
import ctypes
import sys
import types
from typing import Any

from .loop_compiler import is_generated
from .loop_kinds import derives_from

DDP_FIELDS = "_modules", "training", "require_forward_param_sync"  # the others are about its communication
MODULE_CACHES = "_flat_weights", "_flat_weights_names", "_flat_weight_refs", "_compiled_call_impl"
HOOKS = "_forward_hooks", "_forward_pre_hooks", "_backward_hooks"
CELL = "cell_contents"


def is_namespace(x: Any) -> bool:
    return type(x) is dict and "__name__" in x and "__builtins__" in x


def is_special(key: Any) -> bool:
    return isinstance(key, str) and key.startswith("__") and key.endswith("__") or key == "_abc_impl"


def is_private_text(x: Any) -> bool:
    """Whether it could be a token. Python shares short words, so one of them may also be the name of an attribute."""
    if type(x) not in (str, bytes) or len(x) < 8:
        return False
    return len(x) >= 20 or type(x) is bytes or sys.intern((x + " ")[:-1]) is not x


def release_locals(frame: Any) -> None:
    """Before Python 3.13, a frame keeps a copy of its variables, and with it their old tensors.

    A script that has called locals() has the same dictionary, which must then stay as it is.
    """
    variables = frame.f_locals
    if sys.version_info < (3, 13) and sys.getrefcount(variables) <= 3:
        variables.clear()


def read_items(x: Any) -> dict[Any, Any]:
    """Of a frame or a dictionary."""
    if type(x) is types.FrameType:
        found = dict(x.f_locals)
        release_locals(x)
        return found
    if is_namespace(x):
        return {key: value for key, value in x.items() if not (is_special(key) or is_generated(key, x))}
    return x


def write_items(x: Any, values: dict[Any, Any], deleted: list[Any]) -> None:
    """From Python 3.13 on, a frame's variable cannot be deleted. It becomes None, which frees its memory too."""
    if type(x) is types.FrameType:
        if sys.version_info < (3, 13):
            write_items(x.f_locals, values, deleted)
            ctypes.pythonapi.PyFrame_LocalsToFast(ctypes.py_object(x), ctypes.c_int(1))
        else:
            x.f_locals.update({**dict.fromkeys(deleted), **values})
        release_locals(x)
        return
    for key in deleted:
        if key in x:
            del x[key]
    for key, value in values.items():
        x[key] = value


def slot_names(cls: type) -> list[str]:
    return copyreg._slotnames(cls)  # type: ignore[attr-defined]


def read_attributes(x: Any) -> dict[Any, Any]:
    """This runs none of the object's own code, such as __getattr__."""
    cls, found = type(x), {}
    if cls.__name__ == "cell":
        with contextlib.suppress(ValueError):  # it is empty
            found[CELL] = x.cell_contents
        return found
    if issubclass(cls, type):
        return {key: value for key, value in vars(x).items() if not is_special(key)}
    with contextlib.suppress(AttributeError):
        found.update(object.__getattribute__(x, "__dict__"))
    for name in slot_names(cls):
        with contextlib.suppress(AttributeError):
            found[name] = object.__getattribute__(x, name)
    if "_modules" in found and derives_from(cls, "torch.nn.parallel.distributed."):
        return {key: found[key] for key in DDP_FIELDS if key in found}
    if "_modules" in found or "param_groups" in found:
        is_internal = lambda key: key in MODULE_CACHES or (key.startswith("_") and "_hook" in key)  # noqa: E731
        return {key: value for key, value in found.items() if not is_internal(key)}
    if found and hasattr(cls, "__torch_function__"):  # the compiler marks the tensors that it has seen
        return {key: value for key, value in found.items() if not (is_special(key) or key.startswith("_dynamo"))}
    if "_iterator" in found and derives_from(cls, "torch.utils.data.dataloader.DataLoader;"):
        del found["_iterator"]
    return {key: value for key, value in found.items() if not is_special(key)}


def write_attributes(x: Any, values: dict[Any, Any], deleted: list[Any]) -> None:
    owner: Any = type if isinstance(x, type) else object
    for key in deleted:
        with contextlib.suppress(AttributeError):
            owner.__delattr__(x, key)
    for key, value in values.items():
        if owner is type or key == CELL or key in slot_names(type(x)):
            owner.__setattr__(x, key, value)
        else:
            object.__getattribute__(x, "__dict__")[key] = value


def hooks_of(module: Any) -> list[Any]:
    return [hook for name in HOOKS for hook in vars(module).get(name, {}).values()]
