"""main.py MODULE: runs the cases of tests/images/MODULE.py, and prints the results as TAP.

They run on a machine of tests/combinations, which has its own accounts and only a loopback network.
"""

import importlib
import os
import signal
import subprocess
import sys
import tempfile
import traceback
from contextlib import redirect_stdout
from io import StringIO
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parent.parent / "combinations"))

import image
import run
import sites


def run_cases(module):
    cases = [module.set_up, *(case for name, case in vars(module).items() if name.startswith("test_"))]
    cases[1:] = [case for case in cases[1:] if any(w in case.__name__ for w in os.getenv("CASES", "").split(","))]
    print(f"1..{len(cases)}")
    has_failed = False
    for number, case in enumerate(cases, 1):
        title, log = f"{number} - {case.__name__.removeprefix('test_').replace('_', ' ')}", StringIO()
        try:
            with redirect_stdout(log):
                note = case()
            print(f"ok {title}" + (f"\n# {note}" if note else ""))
        except Exception:
            lines = traceback.format_exc().splitlines()[3:] + log.getvalue().splitlines()[-40:]
            print(f"not ok {title}", *lines, sep="\n# ")
            has_failed = True
            if number == 1:
                break
    return int(has_failed)


def main(name, top=None):
    module = importlib.import_module(name)
    torch = os.getenv("WAFERD_TORCH_PYTHON") if name == "fallback" else None
    if top:
        if torch:
            sites.shell(f"mkdir {top}/machine/torch; mount --bind '{Path(torch).parents[1]}' {top}/machine/torch")
        sites.enter_machine(Path(top, "machine"), Path(top, "install"))
        return run_cases(module)
    build = Path(os.getenv("top_builddir", ".")).resolve()
    reason, is_missing = run.why_skipped(module.site.peer, True, build)
    if not reason and name == "fallback" and not torch:
        reason, is_missing = "missing: PyTorch (WAFERD_TORCH_PYTHON)", True
    if reason:
        is_error = is_missing and os.getenv("WAFERD_REQUIRE_PEERS") == "1"
        print(f"Bail out! {reason}" if is_error else f"1..0 # SKIP {reason}")
        return 99 * is_error
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    os.umask(0o022)
    with tempfile.TemporaryDirectory(prefix="wafer-images.", dir="/var/tmp") as top:
        run.install(build, Path(top, "install"))
        Path(top, "machine").mkdir()
        image.make_root(Path(top, "machine/root"))
        inside = ["sh", "-c", '"$@"; exit', "-", sys.executable, "-Bu", Path(__file__).resolve(), name, top]
        return subprocess.run([*run.NAMESPACES, *inside]).returncode


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
