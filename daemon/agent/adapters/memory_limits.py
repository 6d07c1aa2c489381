"""Finds how much memory is spare for save_buffer.py, under the limits of the host, the cgroups and the process.

The inactive page cache is spare. The active one is not, because Linux would reclaim the buffer first.
"""

from __future__ import annotations

import functools
import os
import re
import resource
from typing import Iterator

SLURM_LIMITS = "SLURM_MEM_PER_NODE", "SLURM_MEM_PER_CPU", "SLURM_MEM_PER_GPU"
STRICT_OVERCOMMIT = "2"
# By the controller's name in /proc/self/cgroup, which is empty in version 2: the limits, and the keys of memory.stat.
CGROUPS = {
    "": (("memory.max", "memory.high"), ("anon", "shmem", "active_file")),
    "memory": (("memory.limit_in_bytes",), ("total_rss", "total_shmem", "total_active_file")),
}


def read_text(path: str) -> str:
    try:
        with open(path) as file:
            return file.read().strip()
    except OSError:
        return ""


def add_fields(text: str, *keys: str) -> int:
    return sum(map(int, re.findall(rf"^(?:{'|'.join(map(re.escape, keys))}):? +(\d+)", text, re.MULTILINE)))


def find_cgroups(root: str) -> Iterator[tuple[str, str]]:
    """The controller and directory of this process's cgroups, and of their ancestors.

    A container may have only its own cgroup, at the mount point, which then is read as an ancestor.
    """
    for line in read_text(f"{root}/proc/self/cgroup").splitlines():
        _, controllers, path = line.split(":", 2)
        steps = path.rstrip("/").split("/")
        for name in CGROUPS.keys() & controllers.split(","):
            for end in range(len(steps)):
                yield name, f"{root}/sys/fs/cgroup/{name}{'/'.join(steps[: end + 1])}"


def find_cgroup_rooms(root: str, host_bytes: int) -> Iterator[int]:
    for name, directory in find_cgroups(root):
        files, keys = CGROUPS[name]
        texts = [read_text(f"{directory}/{file}") for file in files]
        limit = min(map(int, filter(str.isdigit, texts)), default=host_bytes)
        if limit < host_bytes:
            yield limit - add_fields(read_text(f"{directory}/memory.stat"), *keys)


def find_spare_bytes(root: str = "") -> int:
    """The buffers of all processes count as used. The result is 0 under a limit that does not reclaim them.

    Those are the limits on the address space, and that of a Slurm without cgroups, which may add up the resident sizes.
    """
    host = functools.partial(add_fields, read_text(f"{root}/proc/meminfo"))
    rooms = list(find_cgroup_rooms(root, host("MemTotal") << 10))
    limits = {resource.getrlimit(each)[0] for each in (resource.RLIMIT_AS, resource.RLIMIT_DATA)}
    is_strict = read_text(f"{root}/proc/sys/vm/overcommit_memory") == STRICT_OVERCOMMIT
    if limits != {resource.RLIM_INFINITY} or is_strict or (not rooms and any(map(os.environ.get, SLURM_LIMITS))):
        return 0
    available = min(host("MemAvailable"), host("MemTotal") - host("AnonPages", "Shmem")) - host("Active(file)")
    return max(min([available << 10, *rooms]), 0)
