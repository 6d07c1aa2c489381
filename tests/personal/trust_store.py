"""Prints whether the client trusts a server on loopback that has the certificate server.pem. For wheel.sh."""

import http.server
import ssl
import subprocess
import threading

requests = []


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        requests.append(self.path)
        self.send_error(404)


server = http.server.HTTPServer(("127.0.0.1", 0), Handler)
context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
context.load_cert_chain("server.pem", "server.key")
server.socket = context.wrap_socket(server.socket, server_side=True)
threading.Thread(target=server.serve_forever, daemon=True).start()
subprocess.run(["wafer", "serve", "bench", "--clients=1", f"https://127.0.0.1:{server.server_port}/v1"])
print("trusted" if requests else "refused")
