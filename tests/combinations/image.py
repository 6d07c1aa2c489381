"""Builds small container images from this machine's programs, and provides Apptainer."""

import re
import shutil
import subprocess
from pathlib import Path

INSTALL_DEPS = Path(__file__).resolve().parents[2] / "scripts/install-deps"
APPTAINER = Path(subprocess.getoutput(f"sh '{INSTALL_DEPS}' --cache"), "images")
TOOLS = "busybox", "mksquashfs", "umoci", "skopeo", "docker-registry", str(APPTAINER / "bin/apptainer")


def is_installed():
    return all(map(shutil.which, TOOLS))


def make_root(root, *programs):
    """Fills a directory with BusyBox, and with `programs` and their libraries. Only an image has `in-image`."""
    for name in "bin", "etc", "tmp", "work":
        (root / name).mkdir(parents=True)
    for program in map(shutil.which, ("busybox", *programs)):
        shutil.copy(program, root / "bin")
        for library in re.findall(r"/(\S+) \(", subprocess.getoutput(f"ldd {program}")):
            (root / library).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(f"/{library}", root / library)
    for name in subprocess.getoutput("busybox --list").split():
        if not (root / "bin" / name).exists():
            (root / "bin" / name).symlink_to("busybox")
    for name in "passwd", "group":
        (root / "etc" / name).touch()
    (root / "bin/in-image").write_text('#!/bin/sh\nexec "$@"\n')
    (root / "bin/in-image").chmod(0o755)


def pack(root, file):
    options = ["-quiet", "-no-progress", "-noappend", "-noD", "-noF", "-all-root"]
    subprocess.run(["mksquashfs", root, file, *options], check=True)
