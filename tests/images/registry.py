"""Docker's registry on loopback, and a front for it that fails, waits, or asks for a login."""

import base64
import http.client
import json
import shlex
import socket
import subprocess
import tempfile
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from sites import HOME, shell, wait_for

REAL, FRONT, STORAGE = "127.0.0.1:5000", "127.0.0.1:5001", "localhost:5001"
PASSWORD = "correct-horse-battery"
LOGIN = base64.b64encode(f"ada:{PASSWORD}".encode()).decode()


class Front(BaseHTTPRequestHandler):
    """With a `challenge`, it needs a login, and its blobs come from a server of another name."""

    status, failing_agent, requests, is_open = None, "", [], threading.Event()
    challenge = None

    def reply(self, status, headers=(), body=b""):
        self.send_response(status)
        for name, value in headers:
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self):
        given, is_storage = self.headers["Authorization"], self.headers["Host"] == STORAGE
        Front.requests.append((self.headers["Host"], self.path, given))
        Front.is_open.wait()
        wanted = f"Basic {LOGIN}" if Front.challenge == "Basic" else "Bearer ticket"
        if Front.status and Front.failing_agent in (self.headers["User-Agent"] or ""):
            return self.reply(Front.status)
        if self.path.startswith("/token"):
            return self.reply(200, body=b'{"token": "ticket"}') if given == f"Basic {LOGIN}" else self.reply(401)
        if Front.challenge and not is_storage and given != wanted:
            return self.reply(
                401, [("WWW-Authenticate", f'{Front.challenge} realm="http://{FRONT}/token",service="a"')]
            )
        if Front.challenge and not is_storage and "/blobs/" in self.path:
            return self.reply(307, [("Location", f"http://{STORAGE}{self.path}")])
        connection = http.client.HTTPConnection(REAL)
        connection.request(self.command, self.path, headers={"Accept": ",".join(self.headers.get_all("Accept", []))})
        answer = connection.getresponse()
        return self.reply(answer.status, answer.getheaders(), answer.read())

    do_HEAD = do_GET

    def log_message(self, *_):
        pass


def start():
    config = f"version: 0.1\nstorage: {{filesystem: {{rootdirectory: /srv/registry}}}}\nhttp: {{addr: '{REAL}'}}\n"
    Path("/srv/registry.yaml").write_text(config)
    subprocess.Popen("exec docker-registry serve /srv/registry.yaml >/srv/registry.log 2>&1", shell=True)
    Front.is_open.set()
    server = ThreadingHTTPServer(("127.0.0.1", 5001), Front)
    server.handle_error = lambda *_: None  # a cancelled pull closes its connection
    threading.Thread(target=server.serve_forever, daemon=True).start()
    wait_for("the registry", lambda: socket.socket().connect_ex(("127.0.0.1", 5000)) == 0)


def push(name, *options, root="/srv/root", **variables):
    """Returns the image's name, and that name with its digest."""
    options = shlex.join([*options, *(f"--config.env={key}={value}" for key, value in variables.items())])
    with tempfile.TemporaryDirectory() as folder:
        shell(f"""cd {folder}; umoci init --layout oci; umoci new --image oci:a; umoci insert --image oci:a {root} /
            umoci config --image oci:a --config.workingdir /work {options}
            env -i skopeo --insecure-policy copy -q --dest-tls-verify=false --digestfile digest \
                oci:oci:a docker://{REAL}/{name}""")
        return f"{FRONT}/{name}", f"{FRONT}/{name}@{Path(folder, 'digest').read_text()}"


def log_in(login=LOGIN, **others):
    (HOME / ".docker").mkdir(exist_ok=True)
    logins = {FRONT: {"auth": login}, "other.invalid": {"auth": "unrelated-login"}}
    (HOME / ".docker/config.json").write_text(json.dumps({"auths": logins, **others}))
