"""Recognizes Lightning's objects under both of its package names, and in each supported release."""

from __future__ import annotations

from typing import Any

PACKAGES = "lightning", "pytorch_lightning", "lightning_fabric"


def is_of_class(x: Any, *names: str) -> bool:
    return any(base.__name__ in names and base.__module__.partition(".")[0] in PACKAGES for base in type(x).__mro__)


def callbacks_of(trainer: Any, *names: str) -> list[Any]:
    return [each for each in trainer.callbacks if is_of_class(each, *names)]


def pick(owner: Any, names: tuple[str, ...]) -> dict[str, Any]:
    """The attributes with these names, as far as this release has them."""
    return {name: vars(owner)[name] for name in names if name in vars(owner)}
