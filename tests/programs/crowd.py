"""crowd.py PORT PID CASE: clients of the test's controller on loopback, which is the process PID."""

import contextlib
import os
import pathlib
import signal
import socket
import ssl
import sys
import time

PORT, PID = map(int, sys.argv[1:3])
context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
context.set_alpn_protocols(["wafer-agent"])


def first_message():
    outgoing = ssl.MemoryBIO()
    with contextlib.suppress(ssl.SSLWantReadError):
        context.wrap_bio(ssl.MemoryBIO(), outgoing).do_handshake()
    return outgoing.read()


def connect(message=b""):
    client = socket.create_connection(("127.0.0.1", PORT), timeout=60)
    client.sendall(message)
    return client


def is_answered(client):
    with contextlib.suppress(ConnectionResetError):
        return client.recv(1) == b"\x16"  # a handshake record
    return False


@contextlib.contextmanager
def controller_stopped():
    os.kill(PID, signal.SIGSTOP)
    try:
        while "\nState:\tT" not in pathlib.Path(f"/proc/{PID}/status").read_text():
            time.sleep(0.01)
        yield
    finally:
        os.kill(PID, signal.SIGCONT)


def stale():
    hello = first_message()
    with controller_stopped():
        old = [connect(hello) for _ in range(20)]
        time.sleep(4.2)  # the age is what the controller measures
        new = connect(hello)
    print(f"answered {sum(map(is_answered, old))} old and {int(is_answered(new))} new")


def idle():
    clients = [connect() for _ in range(600)]
    assert clients[0].recv(1) == b""
    pathlib.Path("idle-ready").touch()
    while not pathlib.Path("idle-done").exists() and os.path.exists(f"/proc/{PID}"):
        time.sleep(0.1)


{"stale": stale, "idle": idle}[sys.argv[3]]()
