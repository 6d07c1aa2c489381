"""s3_proxy.py PORT SERVER_PORT: forwards to an S3 server on loopback, and logs uploads to `urls`.

A file in the current directory disturbs the next upload of a piece: `busy` answers 503, `late` delays it,
`lost` drops its reply, `flip` changes a byte and `hang` never answers.
"""
import http.client
import http.server
import os
import re
import sys
import time


def strikes(name):
    try:
        os.remove(name)
    except FileNotFoundError:
        return False
    return True


class Proxy(http.server.BaseHTTPRequestHandler):
    def forward(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", "0")))
        is_put = self.command == "PUT" and re.search(r"/\d+-\w+/\d", self.path)
        if is_put:
            with open("urls", "a") as file:
                print(len(body), self.path, self.headers["x-amz-checksum-crc32"], file=file)
            with open("last-piece", "wb") as piece:
                piece.write(body)
            if strikes("busy"):
                return self.send_error(503)
            time.sleep(6 if strikes("late") else 999 if strikes("hang") else 0)
            body = b"!" + body[1:] if strikes("flip") else body
        server = http.client.HTTPConnection("127.0.0.1", int(sys.argv[2]))
        server.request(self.command, self.path, body or None, dict(self.headers))
        reply = server.getresponse()
        data = reply.read()
        if is_put and strikes("lost"):
            return None
        self.send_response(reply.status)
        if checksum := reply.getheader("x-amz-checksum-crc32"):
            self.send_header("x-amz-checksum-crc32", checksum)
        self.send_header("Content-Length", str(len(data)))
        self.end_headers()
        return self.wfile.write(data)

    do_GET = do_PUT = do_POST = forward


http.server.ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Proxy).serve_forever()
