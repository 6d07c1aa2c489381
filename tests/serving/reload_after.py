"""reload_after.py DIRECTORY COMMAND - relay HAProxy's runtime API, and reload HAProxy after that command.

The new worker reads the tokens that HAProxy had before the command.
"""

import os
import re
import signal
import socket
import sys
import time
from pathlib import Path


def ask(request):
    with socket.socket(socket.AF_UNIX) as api:
        api.connect("real")
        api.sendall(request)
        return api.makefile("rb").read()


def reload():
    worker = int(re.search(rb"\nPid: (\d+)", ask(b"show info\n"))[1])
    with socket.socket(socket.AF_UNIX) as master:
        master.connect("master")
        os.kill(master.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED), signal.SIGUSR2)
    while os.path.exists(f"/proc/{worker}"):
        time.sleep(0.02)


os.chdir(sys.argv[1])
old_tokens = Path("access.map").read_bytes()
with socket.socket(socket.AF_UNIX) as relay:
    relay.bind("relay")
    relay.listen()
    os.link("api", "next")
    os.rename("relay", "api")
    os.rename("next", "real")
    while os.path.exists("real"):
        with relay.accept()[0] as client:
            request = client.recv(1 << 16)
            client.sendall(ask(request))
            if request.startswith(sys.argv[2].encode()):
                Path("access.map").write_bytes(old_tokens)
                reload()
                os.rename("real", "api")
