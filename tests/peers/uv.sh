# uv.sh - sourced before tests/programs/lib.sh, which changes HOME: a project as uv makes it. uv runs without a network.
# shellcheck shell=sh disable=SC2154 # lib.sh has the variables
tools=$("$top_srcdir/scripts/install-deps" --cache)/python
needs_uv() { needs 'uv and pip (scripts/install-deps python)' test -x "$tools/bin/uv"; }

# uv_project DIR/made: its command `made` writes "submitted" to the file `result`. With STOPS=1, its first start saves and waits.
uv_project() (
    export UV_OFFLINE=1 UV_NO_CACHE=1 UV_PYTHON="${UV_PYTHON-/usr/bin/python3}"
    unshare -rn "$tools/bin/uv" init -q --package "$1" && cd "$1" && cat >src/made/__init__.py <<'END' && unshare -rn "$tools/bin/uv" sync -q
import os, pathlib, subprocess, time

def main():
    if os.environ.get("WAFER_RESUME_FROM"):
        print("resumed on", os.uname().nodename)
    elif os.environ.get("STOPS"):
        pathlib.Path("state").write_text("saved")
        subprocess.run(["wafer", "ckpt", "announce", "state", "--step", "1"], check=True)
        time.sleep(999)
    pathlib.Path("result").write_text("submitted")
END
)
