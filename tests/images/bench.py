"""image_start_vs_apptainer: eight `apptainer exec` at once, divided by `wafer run` with eight ranks.

Both run `true` in the same unpacked image, as an ordinary user. Waferd's time is that of the whole command, with
the lookup of the tag. The runs alternate, and each side counts with its median of 15.
"""

import json
import statistics
import time

import registry
from sites import Personal

site = Personal()


def seconds(*command):
    began = time.monotonic()
    site.call(*command)
    return time.monotonic() - began


def set_up():
    registry.start()
    site.start(None)
    name, _ = registry.push("base:1")
    ours = "wafer", "run", "--queue", "wafer", "--ranks-per-system", "8", "--image", name, "true"
    seconds(*ours)
    (root,) = site.state.rglob("sha256-*/root")
    theirs = "sh", "-c", f"seq 8 | xargs -P 8 -n 1 apptainer exec --userns {root} true"
    own, other = map(statistics.median, zip(*((seconds(*ours), seconds(*theirs)) for _ in range(15)), strict=True))
    figure = {"name": "image_start_vs_apptainer", "value": round(other / own, 2), "unit": "x", "limit": None}
    return json.dumps(figure | {"note": f"{own * 1000:.0f} ms, Apptainer {other * 1000:.0f} ms"})
