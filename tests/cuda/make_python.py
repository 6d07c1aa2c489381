"""PYTHON make_python.py CACHE: print a Python that has the packages of PYTHON, and the stand-in CUDA devices.

It is a virtual environment below CACHE. The first call compiles device.cpp with g++, in about 20 seconds.
"""

import fcntl
import hashlib
import importlib.util
import shutil
import site
import subprocess
import sys
import venv
from pathlib import Path

HERE = Path(__file__).resolve().parent
TORCH = Path(importlib.util.find_spec("torch").origin).parent


def digest(*parts):
    return hashlib.sha256(repr(parts).encode()).hexdigest()[:12]


def compile_device(cache):
    source = HERE / "device.cpp"
    target = cache / f"{digest(source.read_text(), TORCH, (TORCH / 'version.py').read_text())}.so"
    if not target.exists():
        headers = [f"-I{TORCH}/include", f"-I{sys.base_prefix}/include"]
        libraries = [f"-L{TORCH}/lib", f"-Wl,-rpath,{TORCH}/lib:{sys.base_prefix}/lib", "-ltorch_cpu", "-lc10"]
        draft = cache / "draft.so"
        subprocess.run(["g++", "-std=c++23", "-shared", "-fPIC", source, "-o", draft, *headers, *libraries], check=True)
        draft.rename(target)
    return target


def make_environment(cache):
    device, module = compile_device(cache), HERE / "fake_cuda.py"
    home = cache / digest(device, module.read_text(), sys.prefix)
    packages = Path(site.getsitepackages([str(home)])[0])
    if not (packages / "fake_cuda.pth").exists():
        venv.create(home, clear=True, symlinks=True)
        shutil.copy(device, packages / "fake_cuda_device.so")
        shutil.copy(module, packages)
        (packages / "fake_cuda.pth").write_text("\n".join([*site.getsitepackages(), "import fake_cuda\n"]))
    return home / "bin/python"


def main(cache):
    cache.mkdir(parents=True, exist_ok=True)
    with open(cache / "lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        print(make_environment(cache))


main(Path(sys.argv[1]).resolve())
