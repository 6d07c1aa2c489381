"""strict_s3.py PORT: an S3 server in eu-west-1 that checks presigned requests as AWS does.

It also acts as an HTTP proxy for itself. A host name BUCKET.s3.test selects the virtual-host style.
Objects are the files objects/BUCKET/KEY, listings have three entries a page, and each request is
logged to `requests`. Files in the current directory change its behaviour:

    clock          seconds to add to its clock
    deny           methods that its policy refuses
    throttle       it answers each PUT of a piece with 503 SlowDown
    flip           it changes a byte of the next piece on the way in
    no-checksums   it does not implement x-amz-checksum-*
    unconfirmed    it accepts a checksum without confirming it
    no-batch       it does not implement DeleteObjects
    unconditional  it does not implement If-None-Match, as Backblaze B2
    versioning     the bucket's versioning status, or "denied", as for an object key of Cloudflare R2
"""

import base64
import calendar
import hashlib
import hmac
import http.server
import pathlib
import re
import sys
import time
import urllib.parse
import zlib

REGION = "eu-west-1"
SECRETS = {"lasting": ("secret", None), "temporary": ("other/secret", "a+token=")}
PAGE = 3


class S3Error(Exception):
    pass


def setting(name):
    path = pathlib.Path(name)
    return path.read_text() + " " if path.exists() else ""


def now():
    return time.time() + float(setting("clock") or 0)


def quote(text):
    return urllib.parse.quote(text, safe="")


def encode(digest):
    return base64.b64encode(digest).decode()


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def date_time_string(self, timestamp=None):
        return super().date_time_string(now())

    def authenticate(self, path, query):
        key_id, day, region, *_ = query["X-Amz-Credential"].split("/")
        if region != REGION:
            raise S3Error(
                400,
                "AuthorizationQueryParametersError",
                f"the region &#39;{region}&#39; is wrong</Message><Region>{REGION}</Region><Message>",
            )
        secret, token = SECRETS.get(key_id, (None, None))
        if not secret or token != query.get("X-Amz-Security-Token"):
            raise S3Error(403, "InvalidAccessKeyId", "The key&#39;s ID is not known.")
        signed_at = calendar.timegm(time.strptime(query["X-Amz-Date"], "%Y%m%dT%H%M%SZ"))
        if not signed_at - 900 <= now() <= signed_at + int(query["X-Amz-Expires"]):
            raise S3Error(403, "AccessDenied", "Request has expired or is not valid yet")
        signed = query["X-Amz-SignedHeaders"].split(";")
        for name in map(str.lower, self.headers):
            if name not in signed and re.match("host$|content-md5$|x-amz-", name):
                raise S3Error(403, "AccessDenied", f"The header {name} was not signed")
        pairs = sorted((quote(k), quote(v)) for k, v in query.items() if k != "X-Amz-Signature")
        request = [
            self.command,
            path,
            "&".join(f"{k}={v}" for k, v in pairs),
            "".join(f"{name}:{self.headers.get(name, '').strip()}\n" for name in sorted(signed)),
            ";".join(sorted(signed)),
            "UNSIGNED-PAYLOAD",
        ]
        scope = [day, region, "s3", "aws4_request"]
        digest = hashlib.sha256("\n".join(request).encode()).hexdigest()
        subject = "\n".join(["AWS4-HMAC-SHA256", query["X-Amz-Date"], "/".join(scope), digest])
        key = f"AWS4{secret}".encode()
        for text in [*scope, subject]:
            key = hmac.digest(key, text.encode(), "sha256")
        if key.hex() != query["X-Amz-Signature"]:
            raise S3Error(403, "SignatureDoesNotMatch", "The signature does not match.")
        if self.command in setting("deny").split():
            raise S3Error(403, "AccessDenied", f"The policy does not allow {self.command}.")

    def check_body(self, body):
        checksum = self.headers["x-amz-checksum-crc32"]
        if checksum and setting("no-checksums"):
            raise S3Error(501, "NotImplemented", "A header is not implemented.")
        if checksum and checksum != encode(zlib.crc32(body).to_bytes(4, "big")):
            raise S3Error(400, "BadDigest", "The CRC32 does not match.")
        if self.headers["Content-MD5"] not in (None, encode(hashlib.md5(body).digest())):
            raise S3Error(400, "BadDigest", "The MD5 does not match.")

    def list_bucket(self, bucket, query):
        prefix, entries = query["prefix"], set()
        for file in filter(pathlib.Path.is_file, bucket.rglob("*")):
            key = str(file.relative_to(bucket))
            if key.startswith(prefix):
                end = key.find("/", len(prefix)) if "delimiter" in query else -1
                entries.add(key if end < 0 else key[: end + 1])
        after = base64.b64decode(query.get("continuation-token", "")).decode()
        rest = sorted(key for key in entries if key > query.get("start-after", after))
        text = f"<Prefix>{prefix}</Prefix><IsTruncated>{str(len(rest) > PAGE).lower()}</IsTruncated>"
        if len(rest) > PAGE:
            text += f"<NextContinuationToken>{encode(rest[PAGE - 1].encode())}</NextContinuationToken>"
        for key in rest[:PAGE]:
            outer, inner = ("CommonPrefixes", "Prefix") if key[-1] == "/" else ("Contents", "Key")
            text += f"<{outer}><{inner}>{key}</{inner}></{outer}>"
        return f"<ListBucketResult>{text}</ListBucketResult>".encode()

    def use_bucket(self, bucket, query, body):
        if "versioning" in query:
            status = setting("versioning").strip()
            if status == "denied":
                raise S3Error(403, "AccessDenied", "Access Denied")
            element = status and f"<Status>{status}</Status>"
            return f"<VersioningConfiguration>{element}</VersioningConfiguration>".encode()
        if "delete" not in query:
            return self.list_bucket(bucket, query)
        if setting("no-batch"):
            raise S3Error(501, "NotImplemented", "POST ?delete is not implemented.")
        if not self.headers["Content-MD5"]:
            raise S3Error(403, "InvalidRequest", "Content-MD5 is required.")
        self.check_body(body)
        for key in re.findall("<Key>(.*?)</Key>", body.decode()):
            (bucket / key).unlink(missing_ok=True)
        return b"<DeleteResult/>"

    def put(self, file, body):
        is_piece = file.name[0] in "123456789"
        if is_piece and setting("throttle"):
            raise S3Error(503, "SlowDown", "Please reduce your request rate.")
        if is_piece and setting("flip"):
            pathlib.Path("flip").unlink()
            body = bytes([body[0] ^ 1]) + body[1:]
        self.check_body(body)
        if self.headers["If-None-Match"] and setting("unconditional"):
            raise S3Error(501, "NotImplemented", "A header you provided is not implemented.")
        if self.headers["If-None-Match"] and file.exists():
            raise S3Error(412, "PreconditionFailed", "The object exists.")
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_bytes(body)

    def serve(self, url, body):
        query = dict(urllib.parse.parse_qsl(url.query, keep_blank_values=True))
        self.authenticate(url.path, query)
        virtual = re.fullmatch(r"(.*)\.s3\.test", self.headers["Host"])
        name, _, key = (virtual[1] + url.path if virtual else url.path[1:]).partition("/")
        bucket = pathlib.Path("objects", name)
        if not bucket.is_dir():
            raise S3Error(404, "NoSuchBucket", "The bucket does not exist.")
        if not key:
            return self.use_bucket(bucket, query, body)
        if self.command == "PUT":
            self.put(bucket / key, body)
        elif self.command == "DELETE":
            (bucket / key).unlink(missing_ok=True)
        elif (bucket / key).is_file():
            return (bucket / key).read_bytes()
        else:
            raise S3Error(404, "NoSuchKey", "The key does not exist.")
        return b""

    def answer(self):
        url = urllib.parse.urlsplit(self.path)
        body = self.rfile.read(int(self.headers.get("Content-Length", "0")))
        try:
            status, reply = 200, self.serve(url, body)
        except S3Error as error:
            status, code, message = error.args
            reply = f"<Error><Code>{code}</Code><Message>{message}</Message></Error>".encode()
        with open("requests", "a") as log:
            print(self.command, status, self.headers["Host"], url.path, file=log)
        self.send_response(status)
        if status == 200 and self.headers["x-amz-checksum-crc32"] and not setting("unconfirmed"):
            self.send_header("x-amz-checksum-crc32", self.headers["x-amz-checksum-crc32"])
        self.send_header("Content-Length", str(len(reply)))
        self.end_headers()
        self.wfile.write(reply)

    do_GET = do_PUT = do_POST = do_DELETE = answer
    disable_nagle_algorithm = True


http.server.ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
