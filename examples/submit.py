#!/usr/bin/env python3
"""submit.py COMMAND...: run COMMAND as a job from Python, wait for it, and print how it ended."""

import json
import subprocess
import sys

job = subprocess.check_output(["wafer", "run", "--detach", "-q", "--", *sys.argv[1:]], text=True).strip()
status = subprocess.run(["wafer", "wait", "-q", job], stdout=subprocess.DEVNULL, check=False).returncode
item = json.loads(subprocess.check_output(["wafer", "-o", "json", "show", job]))["item"]
print(f"job {item['id']} ended as {item['state']} in attempt {item['attempt']}")
sys.exit(status)
