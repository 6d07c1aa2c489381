"""goodput_figures.py LOGS: prints the figures of goodput.sh, from the logs ROW-WAY-STATE of its trainings."""

import functools
import itertools
import json
import re
import statistics
import sys
from pathlib import Path
from typing import NamedTuple

ADAPTERS = {"transformers": "Trainer", "lightning": "Lightning", "pytorch": "loop"}
PEERS = "torch_save", "async_save", "tuned_async_save"
STEP = re.compile(r"attempt (\d+) step (\d+) at ([\d.]+) busy (\d)")


class Step(NamedTuple):
    number: int
    began: float
    is_busy: bool


class Save(NamedTuple):
    """Positions among the steps."""

    first: int  # a resume from this save begins with that step
    end: int  # the first step after its write


class Attempt:
    def __init__(self, log, number=1):
        rows = [row for row in STEP.findall(log) if int(row[0]) == number]
        self.steps = list({step: Step(int(step), float(began), busy == "1") for _, step, began, busy in rows}.values())
        runs = itertools.groupby(range(len(self.steps)), lambda at: self.steps[at].is_busy)
        self.saves = [Save(run[0], run[-1] + 1) for run in (list(run) for is_busy, run in runs if is_busy)]

    @functools.cached_property
    def step_seconds(self):
        pairs = zip(self.steps, self.steps[1:])
        return statistics.median(b.began - a.began for a, b in pairs if not (a.is_busy or b.is_busy))

    def seconds(self, first, end):
        return self.steps[end].began - self.steps[first].began

    def delay(self, first, end):
        return self.seconds(first, end) - (end - first) * self.step_seconds

    def pauses(self):
        return [self.delay(save.first - 1, save.end) for save in self.saves]

    def pause_percent(self):
        last = len(self.steps) - 1
        at_end = 0 if self.saves[-1].end == last else self.delay(last - 1, last)
        return 100 * (sum(self.pauses()) + at_end) / self.seconds(0, last)

    def most_lost_seconds(self):
        """The steps that a crash would repeat, at the speed of an undisturbed step."""
        firsts, ends = [0, *(save.first for save in self.saves)], [*(save.end for save in self.saves), len(self.steps)]
        return max(end - first for first, end in zip(firsts, ends)) * self.step_seconds


def count_repeated_steps(log):
    """After the planned stop. It also checks the resume after the crash."""
    crashed, stopped, last = (Attempt(log, number) for number in (1, 2, 3))
    saved_step = crashed.steps[crashed.saves[1].first].number
    if stopped.steps[0].number != saved_step:
        sys.exit(f"after a crash, a job has resumed at step {stopped.steps[0].number} instead of {saved_step}")
    return stopped.steps[-1].number + 1 - last.steps[0].number


def figure(name, value, unit, limit, notes, tail=""):
    """`notes` has a text for each adapter."""
    note = "; ".join(f"{title} {notes[way]}" for way, title in ADAPTERS.items() if way in notes) + tail
    print(json.dumps({"name": name, "value": round(value, 2), "unit": unit, "limit": limit, "note": note}))


def report_worst(name, values, unit, limit):
    figure(name, max(values.values()), unit, limit, {way: f"{value:.3g}" for way, value in values.items()})


def report_pauses(state, logs):
    pauses = {way: Attempt(log).pauses() for way, log in logs.items()}
    seconds = {way: statistics.median(each[1:]) for way, each in pauses.items()}
    copy = float(re.search(r"^copy (.*)", logs["torch_save"], re.MULTILINE)[1])
    threads = {re.search(r"^threads (.*)", log, re.MULTILINE)[1] for log in logs.values()}
    if len(threads) > 1:
        sys.exit(f"the trainings have different numbers of threads: {threads}")
    print(f"# {state}: a copy takes {copy:.3f} s; PyTorch's threads: {threads.pop()}", file=sys.stderr)
    ways = [way for way in ADAPTERS if way in logs]
    slowest, name = max(seconds[way] for way in ways), f"pause_{state}"
    texts = {way: f"{each:.3f} s, {each / copy:.1f} copies" for way, each in seconds.items()}
    notes = {way: f"{texts[way]}, the first {pauses[way][0]:.2f} s" for way in ways}
    figure(name, slowest / copy, "copies", 2.5 if state.endswith("x16") else None, notes)
    for peer in PEERS:
        notes = {way: f"{seconds[peer] / seconds[way]:.2f}" for way in ways}
        figure(f"{name}_vs_{peer}", seconds[peer] / slowest, "x", None, notes, f"; it takes {texts[peer]}")


def main():
    logs = {}
    for path in sorted(Path(sys.argv[1]).iterdir()):
        row, way, state = path.name.split("-")
        logs.setdefault((row, state), {})[way] = path.read_text()
    for (row, state), of_way in logs.items():
        if row == "pause":
            report_pauses(state, of_way)
        elif row == "disturbed":
            counts = {way: count_repeated_steps(log) for way, log in of_way.items()}
            report_worst(f"stop_loss_{state}", counts, "steps", 1)
        else:
            runs = {way: Attempt(log) for way, log in of_way.items()}
            report_worst(f"crash_loss_{state}", {way: run.most_lost_seconds() for way, run in runs.items()}, "s", 60)
            report_worst(f"pause_share_{state}", {way: run.pause_percent() for way, run in runs.items()}, "%", 1)


main()
