"""Chooses rows so that every value of each dimension meets every value of each other dimension."""

import itertools
import random


def cover(dimensions, excluded, bypassing, seed):
    """Returns rows, as tuples with one value of each dimension.

    No row has a pair of `excluded`.
    If a row has a pair of `bypassing`, that pair's first value counts in no other pair.
    """

    def pairs_of(row):
        pairs = set(itertools.combinations(row, 2))
        bypassed = {first for first, _ in pairs & bypassing}
        return {pair for pair in pairs if pair in bypassing or not bypassed & set(pair)}

    draw = random.Random(seed)
    missing = {pair for a, b in itertools.combinations(dimensions, 2) for pair in itertools.product(a, b)} - excluded
    rows = []
    while missing:
        ordered = sorted(missing)
        candidates = [
            complete(draw.choice(ordered), dimensions, excluded | bypassing, missing, draw) for _ in range(50)
        ]
        rows.append(max(candidates, key=lambda row: len(pairs_of(row) & missing)))
        missing -= pairs_of(rows[-1])
    return rows


def complete(pair, dimensions, excluded, wanted, draw):
    """Returns a row that has this pair, no other excluded pair, and many wanted pairs."""
    chosen = list(pair)

    def meetings(value, pairs):
        return sum((value, other) in pairs or (other, value) in pairs for other in chosen)

    for values in draw.sample(dimensions, len(dimensions)):
        if not set(values) & set(pair):
            allowed = [value for value in values if not meetings(value, excluded)]
            chosen.append(max(allowed, key=lambda value: meetings(value, wanted) + draw.random()))
    return tuple(value for values in dimensions for value in values if value in chosen)
