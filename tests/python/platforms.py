# SPDX-License-Identifier: Apache-2.0
"""The services by which Amazon and Google hand out credentials, as a hook of the test's server."""

import hashlib
import json
import pathlib
import re
import socket
import sys
import time
from datetime import UTC, datetime

from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import rsa
from object_server import failure

SECRET = "made-up-secret"  # a part of every secret and token
ROLE = "arn:aws:iam::000000000000:role/reader"
FETCH = "import sys, urllib.request as r; print(r.urlopen(sys.argv[1]).read().decode())"


def assert_isolated():
    assert [name for _, name in socket.if_nameindex()] == ["lo"], "use run.sh --isolated"


def traces(folder):
    """The files in a folder, and the command lines of the processes in this network namespace."""
    found = [path.read_bytes() for path in folder.rglob("*") if path.is_file()]
    own = pathlib.Path("/proc/self/ns/net").readlink()
    for process in pathlib.Path("/proc").glob("[0-9]*"):
        try:
            if (process / "ns/net").readlink() == own:
                found.append((process / "cmdline").read_bytes())
        except OSError:
            continue
    return b"".join(found).decode("latin-1")


def service_account(path, url, **more):
    key = rsa.generate_private_key(65537, 2048).private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    )
    account = {"type": "service_account", "client_email": "a@b.invalid", "project_id": "lab"}
    account |= {"private_key": key.decode(), "token_uri": f"{url}/token"}
    path.write_text(json.dumps(account | more))
    return str(path)


class Platform:
    """Issues numbered credentials, and serves objects only for those from `first_valid` on."""

    def __init__(self, server, home):
        self.url, self.home, server.hook = server.url, home, self
        self.issued, self.first_valid, self.seconds = 0, 1, 3600
        self.used, self.refused = set(), 0
        self.answer = None  # replaces that of a container's service

    def issue(self):
        self.issued += 1
        token = f"{SECRET}-KEY{self.issued}"
        end = datetime.fromtimestamp(time.time() + self.seconds, UTC).isoformat()
        keys = {"AccessKeyId": f"KEY{self.issued}", "SecretAccessKey": SECRET, "Expiration": end}
        return keys | {"Token": token, "SessionToken": token, "Version": 1}

    def document(self, key):
        if key in ("container", "latest/meta-data/iam/security-credentials/reader"):
            return self.issue()
        if key == "federation/credentials":
            keys = {name[0].lower() + name[1:]: value for name, value in self.issue().items()}
            return {
                "roleCredentials": keys | {"expiration": int(time.time() + self.seconds) * 1000}
            }
        if key == "token" or re.fullmatch("computeMetadata/.*/token", key):
            return {"access_token": self.issue()["Token"], "expires_in": self.seconds}
        if key == "" or key.startswith("computeMetadata/"):
            return {"email": "a@b.invalid", "scopes": []}
        return None

    def check(self, request):
        header = request.headers.get("Authorization", "")
        number = int(found[1]) if (found := re.search(r"KEY(\d+)", header)) else 0
        token = f"{SECRET}-KEY{number}"
        is_google = header == f"Bearer {token}"
        if not (is_google or request.is_signed(f"KEY{number}", SECRET, token)):
            return 403, failure("AccessDenied")
        if number < self.first_valid:
            self.refused += 1
            return (401,) if is_google else (400, failure("ExpiredToken", f"<T>{token}</T>"))
        self.used.add(number)
        return None

    def __call__(self, request):
        if request.key == "container" and self.answer:
            return self.answer()
        if found := re.match(rb"Action=(AssumeRole\w*)", request.content):
            text = "".join(f"<{name}>{value}</{name}>" for name, value in self.issue().items())
            for name in ("Credentials", f"{found[1].decode()}Result", "Response"):
                text = f"<{name}>{text}</{name}>"
            return 200, text.encode()
        if request.key.startswith("computeMetadata/v1/universe/"):
            return (404,)  # as in the default universe
        if document := self.document(request.key):
            headers = {"Content-Type": "application/json", "Metadata-Flavor": "Google"}
            return 200, json.dumps(document).encode(), headers
        return (200, b"reader") if request.key.startswith("latest/") else self.check(request)

    def file(self, name, text):
        (path := self.home / name).parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        return str(path)

    def profile(self, *lines):
        return {"AWS_CONFIG_FILE": self.file("config", "\n".join(["[default]", *lines]))}

    # Each of these returns the variables that select a source of credentials.

    def s3_container(self):
        return {"AWS_CONTAINER_CREDENTIALS_FULL_URI": f"{self.url}/container"}

    def s3_instance(self):
        return {"AWS_EC2_METADATA_SERVICE_ENDPOINT": self.url, "AWS_EC2_METADATA_DISABLED": "false"}

    def s3_web_identity(self):
        self.file(".aws/credentials", "[default]\naws_access_key_id=LOSES\naws_secret_access_key=s")
        return {"AWS_WEB_IDENTITY_TOKEN_FILE": self.file("identity", SECRET), "AWS_ROLE_ARN": ROLE}

    def s3_process(self):
        return self.profile(
            f"credential_process={sys.executable} -c '{FETCH}' {self.url}/container"
        )

    def s3_role(self):
        keys = "[profile base]", "aws_access_key_id=BASE", "aws_secret_access_key=s"
        return self.profile(f"role_arn={ROLE}", "source_profile=base", *keys)

    def s3_sso(self):
        login = json.dumps({"accessToken": SECRET, "expiresAt": "2999-01-01T00:00:00Z"})
        self.file(f".aws/sso/cache/{hashlib.sha1(b'lab').hexdigest()}.json", login)
        session = "[sso-session lab]", f"sso_start_url={self.url}", "sso_region=us-east-1"
        return self.profile("sso_session=lab", "sso_account_id=1", "sso_role_name=r", *session)

    def gs_service_account(self):
        return {"GOOGLE_APPLICATION_CREDENTIALS": service_account(self.home / "key", self.url)}

    def gs_gcloud(self):
        path = self.file(".config/gcloud/application_default_credentials.json", "")
        service_account(pathlib.Path(path), self.url)
        return {}

    def gs_instance(self):
        host = self.url.removeprefix("http://")
        return {"GCE_METADATA_HOST": host, "GCE_METADATA_IP": host, "NO_GCE_CHECK": "false"}
