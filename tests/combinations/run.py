"""Runs a small training program under combinations of Waferd's features, and prints the results as TAP.

The rows cover every pair of values in table.py. Each gets the checks of row.py. The test needs root. It uses the
build in the current directory, or in $top_builddir.
"""

import argparse
import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import image
import pairs
from row import Row, unsupported_pair
from table import BYPASSING, DIMENSIONS, EXCLUDED, SYNC_ROWS, TRIPLES, UNPAIRED, UNSUPPORTED

HERE = Path(__file__).resolve().parent
SOURCE = HERE.parent.parent
NAMESPACES = ["unshare", "--mount", "--net", "--uts", "--pid", "--fork", "--kill-child", "--mount-proc"]


def generate(seed):
    paired = [[value for value in values if value not in UNPAIRED] for values in DIMENSIONS.values()]
    rows = pairs.cover(paired, EXCLUDED, BYPASSING, seed)
    listed = [*UNSUPPORTED, *TRIPLES, *SYNC_ROWS]
    return [Row(*row) for row in rows] + [parse_row(",".join(values)) for values in listed]


def parse_row(text):
    """A dimension that the text does not name gets its first value."""
    words = set(text.split(","))
    row = Row(*(next((v for v in values if v in words), next(iter(values))) for values in DIMENSIONS.values()))
    if not words <= set(row):
        raise argparse.ArgumentTypeError(f"unknown or conflicting values: {', '.join(words - set(row))}")
    return row


def peer_of(row):
    return DIMENSIONS["where"][row.where].peer


def needs_of(row):
    return peer_of(row), row.command == "in-image"


def why_skipped(peer, needs_image, build):
    """Returns the reason, and whether it is a missing dependency."""
    if os.getuid() or not shutil.which("ip") or subprocess.run([*NAMESPACES, "true"], capture_output=True).returncode:
        return "requires root, ip and namespaces", False
    if peer and b"__asan_init" in (build / "wafer").read_bytes():
        return "a copied agent has no sanitizer", False
    check = f'cluster_peers=$0; . "$0/{peer}.sh"; {peer}_is_installed'
    if peer and subprocess.run(["sh", "-c", check, SOURCE / "tests/peers"]).returncode:
        return f"missing: {peer} (scripts/install-deps)", True
    if needs_image and not image.is_installed():
        return "missing: images (scripts/install-deps)", True
    return None, False


def install(build, target):
    """Copies what the rows need to one directory, which their accounts can read."""
    (target / "source").mkdir(parents=True)
    for file in build.glob("wafer*"):
        if file.is_file() and os.access(file, os.X_OK):
            shutil.copy(file, target, follow_symlinks=False)
    shutil.copytree(build / "slurm-bin", target / "slurm-bin", symlinks=True)
    for name in "policies/platforms", "policies/formats":
        shutil.copytree(SOURCE / name, target / name)
    for name in "combinations/train.sh compat/0.4.0-personal.tar.gz ../policies/roles.yaml".split():
        shutil.copy(SOURCE / "tests" / name, target / "source")
    for name in "nvidia-smi", "sshd.sh", "slurm.sh", "cluster.sh":
        shutil.copy(SOURCE / "tests/peers" / name, target / "source")
    if image.is_installed():
        image.make_root(target / "root", "bash", "cksum", "find")
        image.pack(target / "root", target / "image.sqsh")
    subprocess.run(["chmod", "-R", "a+rX", target], check=True)


class Rows:
    def __init__(self, top):
        self.top, self.running, self.is_stopping = top, set(), False

    def run(self, number, row):
        """Returns the verdicts, the log and the duration. The shell is process 1, and collects the orphans."""
        folder, began = self.top / str(number), time.monotonic()
        folder.mkdir()
        folder.chmod(0o755)
        command = [sys.executable, "-BSu", HERE / "row.py", folder, self.top / "install", ",".join(row)]
        with (folder / "log").open("w") as log:
            process = subprocess.Popen([*NAMESPACES, "sh", "-c", '"$@"; exit', "-", *command], stdout=log, stderr=log)
        self.running.add(process)
        if self.is_stopping:
            process.kill()
        process.wait()
        file = folder / "verdicts.json"
        verdicts = json.loads(file.read_text()) if file.exists() else {"set-up": "the row ended without a verdict"}
        return verdicts, (folder / "log").read_text(errors="replace"), time.monotonic() - began

    def stop(self):
        self.is_stopping = True
        for process in list(self.running):
            process.kill()


def report(number, row, verdicts, log, seconds, shows_log):
    failures = [f"{check}: {why}" for check, why in verdicts.items() if why]
    name = ",".join(row)
    title = f"{number} - {name}{' is not supported' if unsupported_pair(row) else ''}"
    print(f"{'not ok' if failures else 'ok'} {title}")
    notes = [f"{seconds:.1f} s", *failures]
    if failures:
        notes.append(f"to repeat it, in the build directory: python3 {HERE}/run.py {name}")
    if failures or shows_log:
        notes += log.splitlines()
    print("".join(f"# {note}\n" for note in notes), end="", flush=True)
    return not failures


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("rows", nargs="*", type=parse_row, help="run only these rows, such as site,sbatch,crash")
    parser.add_argument("--seed", type=int, default=os.environ.get("WAFERD_SEED", "1"))
    parser.add_argument("--peers", choices=["with", "without"], help="only the rows with or without sshd or Slurm")
    parser.add_argument("--jobs", type=int, default=6, help="rows at a time")
    parser.add_argument("--list", action="store_true", help="only print the rows")
    parser.add_argument("--keep", action="store_true", help="keep the files of the rows")
    options = parser.parse_args()
    rows = options.rows or generate(options.seed)
    rows = [row for row in rows if options.peers in (None, "with" if peer_of(row) else "without")]
    if options.list:
        print("\n".join(",".join(row) for row in rows))
        return 0

    build = Path(os.environ.get("top_builddir", ".")).resolve()
    skipped = {needs: why_skipped(*needs, build) for needs in set(map(needs_of, rows))}
    for reason, is_missing in skipped.values():
        if is_missing and os.environ.get("WAFERD_REQUIRE_PEERS") == "1":
            print(f"Bail out! {reason}")
            return 99
    if all(reason for reason, _ in skipped.values()):
        print(f"1..0 # SKIP {'; '.join(sorted({reason for reason, _ in skipped.values()}))}")
        return 0

    # /tmp may be in memory, and Waferd treats such a directory differently.
    top = Path(tempfile.mkdtemp(prefix="wafer-combinations.", dir="/var/tmp"))
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    runner, pool, passed = Rows(top), ThreadPoolExecutor(options.jobs), True
    try:
        install(build, top / "install")
        results = [skipped[needs_of(row)][0] or pool.submit(runner.run, n, row) for n, row in enumerate(rows, 1)]
        print(f"1..{len(rows)}")
        for number, (row, result) in enumerate(zip(rows, results, strict=True), 1):
            if isinstance(result, str):
                print(f"ok {number} - {','.join(row)} # SKIP {result}")
            else:
                passed &= report(number, row, *result.result(), shows_log=bool(options.rows))
    finally:
        runner.stop()
        pool.shutdown(cancel_futures=True)
        print(f"# the files are in {top}") if options.keep else shutil.rmtree(top)
    return int(not passed)


if __name__ == "__main__":
    sys.exit(main())
