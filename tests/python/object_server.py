# SPDX-License-Identifier: Apache-2.0
"""A server of a directory on loopback, which checks signatures as S3 does, and fails on request."""

import base64
import contextlib
import hashlib
import hmac
import re
import ssl
import threading
import time
import urllib.parse
import uuid
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from xml.etree import ElementTree
from xml.sax.saxutils import escape

from daemons import PATIENCE


def md5_of(content):
    return base64.b64encode(hashlib.md5(content).digest()).decode()


def failure(code, more=""):
    return f"<Error><Code>{code}</Code>{more}</Error>".encode()


def facts_of(path):
    size, seconds = 0, 0
    with contextlib.suppress(FileNotFoundError):
        size, seconds = path.stat().st_size, path.stat().st_mtime
    date = time.strftime("%Y-%m-%dT%H:%M:%S.000Z", time.gmtime(seconds))
    return f"<Size>{size}</Size><LastModified>{date}</LastModified>"


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    timeout = PATIENCE

    def log_message(self, *unused):
        pass

    def handle(self):
        with contextlib.suppress(ConnectionError, ssl.SSLError):
            super().handle()

    def parse_request(self):
        self.more_headers = {}  # of the answer, which a hook may set
        return super().parse_request()

    def answer(self, code, body=b"", headers=None):
        self.send_response(code)
        headers = {"Content-Length": len(body)} | (headers or {}) | self.more_headers
        for name, value in headers.items():
            self.send_header(name, str(value))
        self.end_headers()
        self.wfile.write(b"" if self.command == "HEAD" else body)

    def is_signed(self, key, secret, token):
        """By AWS Signature Version 4."""
        form = rf"AWS4-HMAC-SHA256 Credential={key}/(\S+/s3/aws4_request), "
        form += r"SignedHeaders=(\S+), Signature=(\w+)"
        found = re.fullmatch(form, self.headers.get("Authorization", ""))
        if not found or self.headers.get("x-amz-security-token") != token:
            return False
        scope, names, signature = found.groups()
        needed = {
            "host",
            *(name.lower() for name in self.headers if name.lower().startswith("x-amz")),
        }
        lines = "".join(
            f"{name}:{self.headers[name]}\n" for name in sorted({*names.split(";"), *needed})
        )
        path = urllib.parse.quote(urllib.parse.unquote(self.path.partition("?")[0]))
        query = urllib.parse.urlencode(sorted(self.query.items()), quote_via=urllib.parse.quote)
        request = "\n".join(
            [self.command, path, query, lines, names, self.headers["x-amz-content-sha256"]]
        )
        text = [
            "AWS4-HMAC-SHA256",
            self.headers["x-amz-date"],
            scope,
            hashlib.sha256(request.encode()).hexdigest(),
        ]
        digest = f"AWS4{secret}".encode()
        for part in [*scope.split("/"), "\n".join(text)]:
            digest = hmac.digest(digest, part.encode(), "sha256")
        return digest.hex() == signature

    def send_object(self, body, fault):
        code, size = 200, len(body)
        headers = {"ETag": "other" if fault == "replaced" else hashlib.sha256(body).hexdigest()}
        if "Range" in self.headers and fault != "whole":
            first, last = self.headers["Range"].removeprefix("bytes=").split("-")
            first, end = (
                (int(first), min(size, int(last) + 1))
                if first
                else (max(0, size - int(last)), size)
            )
            first, end = (first - 1, end - 1) if fault == "shifted" else (first, end)
            code, body = 206, body[first:end]
            headers["Content-Range"] = f"bytes {first}-{end - 1}/{size}"
        if fault in ("cut", "stall"):
            headers["Content-Length"], self.close_connection = len(body), True
        body = (
            body[:-1]
            if fault in ("cut", "stall", "short")
            else body * 999
            if fault == "long"
            else body
        )
        self.answer(code, body, headers)
        if fault == "stall":
            self.rfile.read(1)  # until the client gives up

    def send_listing(self, bucket):
        """A page of ListObjectsV2. Its token is the last name, with characters to be escaped."""
        prefix, names = self.query["prefix"], set()
        for key in (str(path.relative_to(bucket)) for path in bucket.rglob("*") if path.is_file()):
            if key.startswith(prefix):
                end = key.find("/", len(prefix)) if "delimiter" in self.query else -1
                names.add(key[: end + 1 or None])
        after = self.query.get("continuation-token", "").removeprefix("&+ =")
        names = sorted(name for name in names if name > after)
        page = names[: self.server.page_keys]
        is_encoded = self.query.get("encoding-type") == "url"
        rows = [
            f"<CommonPrefixes><Prefix>{name}</Prefix></CommonPrefixes>"
            if name.endswith("/")
            else f"<Contents><Key>{name}</Key>{facts_of(bucket / key)}</Contents>"
            for key in page
            for name in [urllib.parse.quote_plus(key, "/") if is_encoded else escape(key)]
        ]
        rows.append("<EncodingType>url</EncodingType>" if is_encoded else "")
        rows.append(f"<IsTruncated>{str(page != names).lower()}</IsTruncated>")
        if page != names:
            rows.append(
                f"<NextContinuationToken>&amp;+ ={escape(page[-1])}</NextContinuationToken>"
            )
        body = f"<ListBucketResult>{''.join(rows)}</ListBucketResult>"
        self.answer(200, body.encode("ascii", "xmlcharrefreplace"))

    def put(self, path, content):
        """Replaces the object at once if the request's condition holds, and returns the status."""
        with self.server.lock:
            tag = hashlib.sha256(path.read_bytes()).hexdigest() if path.is_file() else None
            if "If-Match" in self.headers or "If-None-Match" in self.headers:
                if self.server.code_of_conditions:
                    return self.server.code_of_conditions
                if self.headers.get("If-Match") != tag:
                    return 412
            path.parent.mkdir(parents=True, exist_ok=True)
            path.with_name(".new").write_bytes(content)
            path.with_name(".new").rename(path)
        return 200

    def delete(self, path):
        """Removes the object if the request's condition holds, and returns the status."""
        with self.server.lock:
            if not path.is_file():
                return self.server.code_of_missing
            if "If-Match" in self.headers:
                if self.server.code_of_conditions:
                    return self.server.code_of_conditions
                if self.headers["If-Match"] != hashlib.sha256(path.read_bytes()).hexdigest():
                    return 412
            path.unlink()
        return 204

    def delete_many(self, bucket):
        keys = [one.text for one in ElementTree.fromstring(self.content).findall(".//{*}Key")]
        if len(keys) > 1000:
            return 400, failure("MalformedXML")
        for key in keys:
            (bucket / key).unlink(missing_ok=True)
        told = [] if b"<Quiet>true" in self.content else keys
        rows = "".join(f"<Deleted><Key>{escape(key)}</Key></Deleted>" for key in told)
        return 200, f"<DeleteResult>{rows}</DeleteResult>".encode()

    def copy(self, path):
        """The answer to CopyObject or UploadPartCopy."""
        name = urllib.parse.unquote(self.headers["x-amz-copy-source"]).removeprefix("/")
        if not (source := self.server.root / name).is_file():
            return 404, failure("NoSuchKey")
        content = source.read_bytes()
        if "uploadId" not in self.query:
            return self.put(path, content), b"<CopyObjectResult/>"
        first, last = self.headers["x-amz-copy-source-range"].removeprefix("bytes=").split("-")
        part = content[int(first) : int(last) + 1]
        self.server.uploads[self.query["uploadId"]][int(self.query["partNumber"])] = part
        tag = f"<ETag>&quot;{md5_of(part)}&quot;</ETag>"
        return 200, f"<CopyPartResult>{tag}</CopyPartResult>".encode()

    def complete(self, path, parts):
        listed = ElementTree.fromstring(self.content).findall("{*}Part")
        tags = [(int(one.findtext("{*}PartNumber")), one.findtext("{*}ETag")) for one in listed]
        if tags != [(number, f'"{md5_of(parts[number])}"') for number in sorted(parts)]:
            return 400, failure("InvalidPart")
        if any(len(parts[number]) < 5 * 2**20 for number, _ in tags[:-1]):
            return 400, failure("EntityTooSmall")
        del self.server.uploads[self.query["uploadId"]]
        code = self.put(path, b"".join(parts[number] for number, _ in tags))
        return code, b"<?xml version='1.0'?>" + b" " * 5000 + b"<CompleteMultipartUploadResult/>"

    def upload(self, path):
        """The answer to a request of a multipart upload. Its id has characters to be escaped."""
        uploads = self.server.uploads
        if "uploads" in self.query:
            uploads[name := f"{uuid.uuid4()}&+/="] = {}
            return 200, f"<Result><UploadId>{escape(name)}</UploadId></Result>".encode()
        if (parts := uploads.get(self.query["uploadId"])) is None:
            return 404, failure("NoSuchUpload")
        if self.command == "PUT":
            parts[int(self.query["partNumber"])] = self.content
            return 200, b"", {"ETag": f'"{md5_of(self.content)}"'}
        if self.command == "DELETE":
            del uploads[self.query["uploadId"]]
            return (204,)
        return self.complete(path, parts)

    def serve(self):
        target, _, query = self.path[1:].partition("?")
        bucket, is_virtual, _ = self.headers.get("Host", "").partition(".localhost:")
        self.key = urllib.parse.unquote(f"{bucket}/{target}" if is_virtual else target)
        self.query = dict(urllib.parse.parse_qsl(query, keep_blank_values=True))
        server, key = self.server, self.key
        path = server.root / key
        self.content = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        server.log.append((key, self.headers))
        fault = next(server.faults.get(key, iter(())), None)
        if isinstance(fault, threading.Barrier):
            fault.wait(PATIENCE)
        # Tessera must send a checksum and do without an ETag. Other clients need not.
        is_other = not self.headers.get("User-Agent", "").startswith("tessera")
        is_checked = self.command in ("PUT", "POST") and not is_other
        if (answer := server.hook(self)) == "silent":
            self.close_connection = True
        elif answer:
            self.answer(*answer)
        elif server.keys and not self.is_signed(*server.keys):
            self.answer(403, b"<Error><Code>SignatureDoesNotMatch</Code></Error>")
        elif isinstance(fault, int):
            self.answer(fault, headers={"Location": f"{server.moved_to}/moved"})
        elif fault == "silent":
            self.close_connection = True
        elif "x-amz-copy-source" in self.headers:
            self.answer(*self.copy(path))
        elif is_checked and self.headers["Content-MD5"] != (
            None if "uploads" in self.query else md5_of(self.content)
        ):
            self.answer(400, failure("BadDigest"))
        elif self.query.keys() & {"uploads", "uploadId"}:
            self.answer(*self.upload(path))
        elif "delete" in self.query:
            self.answer(*self.delete_many(path))
        elif "list-type" in self.query:
            self.send_listing(path)
        elif self.command == "PUT":
            tags = {"ETag": hashlib.sha256(self.content).hexdigest()} if is_other else {}
            self.answer(self.put(path, self.content), headers=tags)
        elif self.command == "DELETE":
            self.answer(self.delete(path))
        elif not path.is_file():
            self.answer(server.code_of_missing)
        else:
            self.send_object(path.read_bytes(), fault)

    do_GET = do_HEAD = do_POST = do_PUT = do_DELETE = serve


class Server(ThreadingHTTPServer):
    request_queue_size = 256

    def __init__(self, root, tls=None):
        super().__init__(("127.0.0.1", 0), Handler)
        self.root = root
        if tls:
            self.socket = tls.wrap_socket(
                self.socket, server_side=True, do_handshake_on_connect=False
            )
        self.url = f"{'https' if tls else 'http'}://127.0.0.1:{self.server_address[1]}"
        self.moved_to = self.url
        self.log = []
        self.faults = {}  # for a key, an iterator of what happens to its next requests
        self.hook = lambda request: None  # may return "silent", or code, body and headers
        self.uploads = {}  # the parts of each multipart upload that has not ended
        self.page_keys = 1000
        self.keys = None
        self.code_of_missing = 404
        self.code_of_conditions = None  # of every conditional write, where they are not supported
        self.lock = threading.Lock()
        threading.Thread(target=self.serve_forever, args=(0.005,), daemon=True).start()

    def server_bind(self):
        """Without asking a name server what this machine is called."""
        self.socket.bind(self.server_address)
        self.server_address = self.socket.getsockname()

    def asked(self):
        """Keys and ranges of the requests since the last call."""
        log, self.log = self.log, []
        return [(key, headers["Range"]) for key, headers in log]

    def __exit__(self, *unused):
        self.shutdown()
        self.server_close()
