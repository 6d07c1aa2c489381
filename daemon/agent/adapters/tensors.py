"""Reads a model and its data, without a change to either."""

from __future__ import annotations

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
    return type(model).__name__, len(list(model.parameters()))


def nan_parameters(model: Any) -> Iterator[str]:
    """Infinite weights do not count, because some models use them as masks. A divergence soon makes them NaN."""
    is_lazy = sys.modules["torch"].nn.parameter.is_lazy
    for name, parameter in model.named_parameters():
        if parameter.requires_grad and not is_lazy(parameter) and not parameter.is_meta:
            shard = parameter.detach()
            shard = shard.to_local() if hasattr(shard, "to_local") else shard  # a DTensor would need all ranks
            if shard.numel() and (shard.max() if shard.dtype.is_floating_point else shard).isnan().any():
                yield name
