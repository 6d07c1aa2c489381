#!/usr/bin/env python3
"""compare.py answers|schemas OLD_DIR NEW_DIR - list what the new JSON documents have lost.

An answer may gain keys. A schema may gain properties and enum values. The schema of an input file
may also accept more than before, and the schema of an output may promise more.
"""

import json
import sys
from pathlib import Path

ANNOTATIONS = {"description", "title", "$comment"}


def answer_losses(old, new, path):
    if isinstance(old, dict) and isinstance(new, dict):
        for key, value in old.items():
            yield from answer_losses(value, new.get(key, "(missing)"), f"{path}.{key}")
    elif isinstance(old, list) and isinstance(new, list) and len(old) == len(new):
        for index, value in enumerate(old):
            yield from answer_losses(value, new[index], f"{path}[{index}]")
    elif old != new:
        yield f"{path}: {old!r} became {new!r}"


def as_set(value):
    return set(value) if isinstance(value, list) else {value}


def schema_losses(old, new, path, is_input):
    if new is None:
        yield f"{path}: removed"
        return
    if is_input and "type" in old and "anyOf" in new.keys() - old.keys():
        for kind in sorted(as_set(old["type"])):
            if all(any(schema_losses(old | {"type": kind}, one, path, is_input)) for one in new["anyOf"]):
                yield f"{path}: no longer accepts {kind}"
        return
    unused = {"items"} if is_input and "array" not in as_set(old.get("type", "array")) else set()
    for key in sorted((old.keys() | new.keys()) - ANNOTATIONS - unused):
        before, after, where = old.get(key), new.get(key), f"{path}.{key}"
        if before == after:
            continue
        if key in ("properties", "$defs"):
            for name, part in (before or {}).items():
                yield from schema_losses(part, (after or {}).get(name), f"{where}.{name}", is_input)
        elif isinstance(before, dict) and isinstance(after, dict):
            yield from schema_losses(before, after, where, is_input)
        elif not is_growth(key, before, after, is_input):
            yield f"{where}: {before!r} became {after!r}"


def is_growth(key, before, after, is_input):
    if key == "required":
        before, after = set(before or []), set(after or [])
        return after <= before if is_input else before <= after
    if before is None or after is None:
        return is_input == (after is None)
    if key in ("anyOf", "oneOf"):
        return all(any(not any(schema_losses(old, new, key, is_input)) for new in after) for old in before)
    return (key == "enum" or (key == "type" and is_input)) and as_set(before) <= as_set(after)


def main():
    kind, old_dir, new_dir = sys.argv[1:]
    losses = []
    for file in sorted(Path(old_dir).iterdir()):
        old = json.loads(file.read_text())
        new = json.loads(Path(new_dir, file.name).read_text())
        if kind == "schemas":
            losses += schema_losses(old, new, file.name, file.name.endswith("-file"))
        else:
            losses += answer_losses(old, new, file.name)
    sys.exit("\n".join(losses) or 0)


main()
