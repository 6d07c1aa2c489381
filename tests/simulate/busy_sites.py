"""Run seeded busy sites with and without a fallback, and count what the fallback does to one job.

Each seed gives a site with two pools, random failures and other jobs in both queues. The site runs with four
seeds of failures. A run counts if the job `train` has an attempt in its fallback pool. The result is JSON.
"""

import argparse
import dataclasses
import functools
import json
import os
import random
import subprocess
import tempfile
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

HOUR_S = 3600
MIXED = [("h100x8", "h100x8"), ("h100x8", "a100x8"), ("a100x8", "h100x8"), ("cs3", "h100x8"), ("cs3", "a100x8")]
FASTER = [("a100x8", "h100x8"), ("h100x8", "cs3"), ("h100x8", "h100x8")]
PRIORITIES = ["p1", "p2", "p2", "p3"]
WIDTHS = [1, 2, 4, 6]
REPAIRS = ["20m..4h", "1h..2d", "1h..2d", "1d..4d"]


def simulate(wafer, directory, arguments):
    command = [wafer, "simulate", "-o", "json", "--faults=0", "--seeds=1", *arguments]
    return json.loads(subprocess.check_output(command, cwd=directory))["items"][0].get("attempts", [])


def job_file(name, systems, steps, **keys):
    workload = {"model": {"layers": 24, "hidden": 2048, "heads": 16}, "batch": 384, "steps": int(steps)}
    common = {"apiVersion": "wafer/v1", "kind": "Job", "checkpoint": "2h", "retry": 100}
    return common | {"name": name, "systems": systems, "workload": workload} | keys


@functools.cache
def hourly_steps(wafer, platform, systems):
    steps = 100_000
    with tempfile.TemporaryDirectory() as directory:
        Path(directory, "job.json").write_text(json.dumps(job_file("probe", systems, steps)))
        return steps * HOUR_S / simulate(wafer, directory, [f"--pool={platform}:{systems}", "job.json"])[0]["end_s"]


class Site:
    """The pools `wafer` and `gpu`, and their jobs."""

    def __init__(self, seed, options):
        self.options = options
        self.draw = draw = random.Random(seed)
        self.platforms = dict(zip(("wafer", "gpu"), draw.choice(FASTER if options.faster else MIXED), strict=True))
        self.sizes = {"wafer": draw.choice([1, 2, 2, 4, 4, 6]), "gpu": draw.choice([1, 2, 4, 4, 6])}
        width = draw.choice([width for width in WIDTHS if width <= self.sizes["wafer"]][-2:])
        self.hours = draw.choice([6, 12, 24, 48, 96])
        self.has_limits = draw.random() < 0.5 or options.tight
        self.tight_share = draw.uniform(0.9, 1.3)
        self.conditions = ["NO_HEALTHY_SYSTEM", "BUSY"] if draw.random() < 0.25 else ["NO_HEALTHY_SYSTEM"]
        self.policy = {"apiVersion": "wafer/v1", "kind": "Scheduling", "serial": 1}
        if draw.random() < 0.4:
            self.policy["preempt"] = {"by": "p1", "of": "p3"}
        load_away = draw.choice([0, 0.5, 1, 2])
        all_fall_back = draw.random() < 0.25
        priority = draw.choice(PRIORITIES)
        self.failures = [f"--failures=wafer:mtbf={draw.choice([5, 10, 20])}d,repair={draw.choice(REPAIRS)}"]
        if draw.random() < 0.5:
            self.failures.append("--failures=gpu:mtbf=10d,repair=1h..2d")
        self.jobs = []
        self.begin_min = draw.choice([0, 0, 120])
        self.train = self.add_job("train", "wafer", width, self.hours, (priority, self.begin_min))
        self.add_fallback(self.train)
        self.add_rivals_at_home(all_fall_back)
        self.add_rivals_away(load_away)
        draw.shuffle(self.jobs)
        self.policy["backfill"] = draw.choice(["easy", "easy", "conservative"])

    def draw_width(self, queue):
        return self.draw.choice([width for width in (1, 1, 2, 4) if width <= self.sizes[queue]])

    def draw_arrival(self):
        """Returns a priority and a begin time in minutes."""
        return self.draw.choice(PRIORITIES), int(self.draw.choice([0, self.draw.uniform(0, self.hours * 60)]))

    def add_rivals_at_home(self, have_fallbacks):
        for number in range(self.draw.randint(1, 4)):
            width, hours = self.draw_width("wafer"), self.hours * self.draw.uniform(0.1, 1)
            job = self.add_job(f"home{number}", "wafer", width, hours, self.draw_arrival())
            if have_fallbacks:
                self.add_fallback(job)

    def add_rivals_away(self, load):
        """Fill the fallback pool for `load` times the hours of train. An idle pool gets one short job."""
        system_hours = load * self.sizes["gpu"] * self.hours
        for number in range(12):
            width, hours = self.draw_width("gpu"), self.hours * self.draw.uniform(0.1, 1.5)
            self.add_job(f"away{number}", "gpu", width, hours if load else 1, self.draw_arrival())
            system_hours -= width * hours
            if system_hours <= 0:
                break

    def add_job(self, name, queue, systems, hours, arrival):
        priority, begin_min = arrival
        steps = hours * hourly_steps(self.options.wafer, self.platforms[queue], systems)
        job = job_file(name, systems, steps, queue=queue, priority=priority)
        if begin_min:
            job["begin"] = f"now+{begin_min}minutes"
        if self.has_limits:
            job["limit"] = f"{int(hours * 60 * self.tight_share + 20 if self.options.tight else hours * 90 + 90)}m"
        self.jobs.append((begin_min, job))
        return job

    def add_fallback(self, job):
        systems = max(width for width in WIDTHS if width <= min(job["systems"], self.sizes["gpu"]))
        job["fallback"] = {"pool": "gpu", "systems": systems, "when": self.conditions}
        if self.options.return_after:
            job["fallback"]["return_after"] = self.options.return_after

    def is_slower_away(self):
        train = self.train
        away = hourly_steps(self.options.wafer, self.platforms["gpu"], train["fallback"]["systems"])
        return away < 0.95 * hourly_steps(self.options.wafer, self.platforms["wafer"], train["systems"])

    def write(self, directory):
        """Returns the arguments of wafer simulate. Jobs are submitted in the order of their begin times."""
        Path(directory, "policies").mkdir()
        Path(directory, "policies/scheduling.yaml").write_text(json.dumps(self.policy))
        jobs = [job for _, job in sorted(self.jobs, key=lambda entry: entry[0])]
        for job in jobs:
            Path(directory, job["name"] + ".json").write_text(json.dumps(job))
        pools = [f"--pool={name}={self.platforms[name]}:{self.sizes[name]}" for name in ("wafer", "gpu")]
        return [*pools, "--policies=policies", *self.failures, *(job["name"] + ".json" for job in jobs)]


@dataclasses.dataclass
class Run:
    path: str
    has_moved: bool
    hours: float | None  # until train succeeded


def run_site(wafer, directory, site, arguments):
    attempts = [attempt for attempt in simulate(wafer, directory, arguments) if attempt["name"] == "train"]
    path = " ".join(f"{a['pool']}:{a['start_s'] / HOUR_S:.1f}-{a['end_s'] / HOUR_S:.1f}:{a['cause']}" for a in attempts)
    succeeds = attempts and attempts[-1]["cause"] == "FINISHED"
    hours = attempts[-1]["end_s"] / HOUR_S - site.begin_min / 60 if succeeds else None
    return Run(path, any(attempt["pool"] == "gpu" for attempt in attempts), hours)


def compare(run, other):
    """A difference counts if it exceeds both 5% and an hour."""
    if run.hours is None or other.hours is None:
        return "timeouts" if other.hours else "rescued" if run.hours else "equal"
    if abs(run.hours - other.hours) <= max(0.05 * min(run.hours, other.hours), 1):
        return "equal"
    return "later" if run.hours > other.hours else "earlier"


def judge_site(seed, options):
    """Returns a verdict and a description for each run that counts."""
    site, verdicts = Site(seed, options), []
    if not options.peer and not site.is_slower_away():
        return verdicts
    with tempfile.TemporaryDirectory() as directory:
        common = site.write(directory)
        for failures in range(10 * seed + 1, 10 * seed + 5):
            arguments = [*common, f"--seed={failures}"]
            run = run_site(options.wafer, directory, site, arguments)
            if options.peer:
                other = run_site(options.peer, directory, site, arguments)
            elif run.has_moved:
                other = run_site(options.wafer, directory, site, [*arguments, "--fallback=none"])
            else:
                continue
            if run.has_moved or other.has_moved:
                text = f"site {seed}, --seed {failures}: {run.path}; against {other.path}"
                verdicts.append((compare(run, other), text))
    return verdicts


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("wafer", help="the client to test")
    parser.add_argument("sites", type=int, help="the number of sites; only those with a slower fallback pool count")
    parser.add_argument("--return-after", help="give each fallback this return_after")
    parser.add_argument("--peer", help="compare with this client's run with the fallback, on all sites")
    parser.add_argument("--faster", action="store_true", help="draw fallback pools that are mostly faster")
    parser.add_argument("--tight", action="store_true", help="give each job a limit near its time at home")
    options = parser.parse_args()
    with ThreadPoolExecutor(len(os.sched_getaffinity(0))) as threads:
        sites = threads.map(lambda seed: judge_site(seed, options), range(options.sites))
        verdicts = [verdict for site in sites for verdict in site]
    counts = Counter(name for name, _ in verdicts)
    result = {"moves": len(verdicts)} | {name: counts[name] for name in ("earlier", "later", "timeouts", "rescued")}
    print(json.dumps(result | {"timeout_runs": [text for name, text in verdicts if name == "timeouts"]}))


if __name__ == "__main__":
    main()
