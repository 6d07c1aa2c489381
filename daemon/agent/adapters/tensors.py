"""Reads a model and its data, without a change to either."""

from __future__ import annotations

import itertools
import sys
from typing import Any, Iterator


def describe_data(data: Any) -> Any:
    """Its length and split. This reads no sample, because that could open files or draw random numbers."""
    kinds = sys.modules["torch"].utils.data
    if isinstance(data, kinds.DataLoader):
        is_subset = isinstance(data.sampler, kinds.SubsetRandomSampler)
        return describe_data(data.dataset), is_subset and describe_data(data.sampler)
    if isinstance(data, (kinds.Subset, kinds.SubsetRandomSampler)):
        return len(data.indices), [int(i) for i in data.indices[:: len(data.indices) // 999 + 1]]
    try:
        return len(data)
    except (TypeError, NotImplementedError):  # a stream
        return None


def describe_model(model: Any) -> Any:
    """After a search, the Trainer has no model until train() calls model_init."""
    return None if model is None else (type(model).__name__, len(list(model.parameters())))


def own_shard(parameter: Any) -> Any:
    """This rank's part of a parameter. The whole of a sharded one would need all ranks."""
    if getattr(parameter, "ds_tensor", None) is not None:  # ZeRO-3 leaves the parameter itself empty
        return parameter.ds_tensor.detach()
    shard = parameter.detach()
    return shard.to_local() if hasattr(shard, "to_local") else shard  # a DTensor, as in FSDP2


def has_nan(tensor: Any) -> Any:
    """The answer is a tensor on the same device. `tensor` is not empty."""
    has_maximum = tensor.dtype.is_floating_point and tensor.element_size() > 1  # float8 has none on CPUs
    return tensor.max().isnan() if has_maximum else tensor.isnan().any()


def nan_parameters(model: Any) -> Iterator[str]:
    """Infinite weights do not count, because some models use them as masks. A divergence soon makes them NaN."""
    torch = sys.modules["torch"]
    by_device: dict[Any, dict[str, Any]] = {}
    for name, parameter in model.named_parameters():
        is_trained = parameter.requires_grad and not torch.nn.parameter.is_lazy(parameter) and not parameter.is_meta
        shard = own_shard(parameter) if is_trained else None
        if shard is not None and shard.numel():
            by_device.setdefault(shard.device, {})[name] = has_nan(shard)
    for answers in by_device.values():  # the training waits only once for each GPU
        yield from itertools.compress(answers, torch.stack(list(answers.values())).tolist())
