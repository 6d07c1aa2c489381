"""With `launch: per_rank`, a single rank has RANK. Accelerate then starts torch.distributed, unlike in a plain run.

It may also wrap the model in DistributedDataParallel: release 1.7 does on a GPU, and 1.13 still does under use_cpu.
"""

from __future__ import annotations

import functools
import sys
import weakref
from typing import Any

MODULES = "torch.distributed.", "torch.nn.parallel.distributed."
WRAPPER_NAMES = "DistributedDataParallel", "DDP"

transparent_wrappers: weakref.WeakSet[Any] = weakref.WeakSet()


@functools.lru_cache(maxsize=None)
def adapt_wrapper_class(kind: Any) -> None:
    """A subclass would enter the files of a script that pickles the wrapper."""
    get_own, set_own = kind.__getattr__, kind.__setattr__

    def get_attribute(wrapper: Any, name: str) -> Any:
        try:
            return get_own(wrapper, name)
        except AttributeError:
            if wrapper not in transparent_wrappers or name.startswith("__"):
                raise
        return getattr(get_own(wrapper, "module"), name)

    def set_attribute(wrapper: Any, name: str, value: Any) -> None:
        """Without this, `model.count += 1` would read the model's attribute and write the wrapper's."""
        is_own = wrapper not in transparent_wrappers or name in vars(wrapper) or name == "module" or hasattr(kind, name)
        if is_own or (name.startswith("_") and not hasattr(wrapper.module, name)):
            set_own(wrapper, name, value)
        else:
            setattr(wrapper.module, name, value)

    kind.__getattr__, kind.__setattr__ = get_attribute, set_attribute


def expose_model(wrapper: Any) -> None:
    """Let a DistributedDataParallel pass unknown attributes to its model, as for `model.config` in compute_loss()."""
    kind = sys.modules["torch"].nn.parallel.DistributedDataParallel
    for module in wrapper.modules():  # torch.compile adds a wrapper of its own
        if isinstance(module, kind):
            adapt_wrapper_class(kind)
            transparent_wrappers.add(module)


def is_distributed_error(error: BaseException) -> bool:
    """Only the innermost frame counts, because each error of the model passes through the wrapper.

    The wrapper's C++ code and Python's errors about its type have no frame in it, but they name it.
    """
    trace = error.__traceback__
    while trace and trace.tb_next:
        trace = trace.tb_next
    modules = type(error).__module__, trace and trace.tb_frame.f_globals.get("__name__")
    return any(f"{each}.".startswith(MODULES) for each in modules) or any(name in str(error) for name in WRAPPER_NAMES)
