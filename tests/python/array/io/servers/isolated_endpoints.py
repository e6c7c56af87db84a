# SPDX-License-Identifier: Apache-2.0
"""Where requests go and whose they are, as botocore and google-auth have it.

Tessera's requests end at a proxy on loopback, and botocore's are stopped before they are sent. Run
this with run.sh --isolated.
"""

import json
import re
import ssl
import subprocess
import sys
from importlib.machinery import ModuleSpec
from importlib.util import module_from_spec
from urllib.parse import urlsplit

import botocore.exceptions
import botocore.loaders
import botocore.session
import google.auth
import pytest
import tessera.array as da
from cuts import same
from isolated_credentials import platform  # noqa: F401
from object_server import Handler, Server, failure
from platforms import service_account
from tessera.array._ops.io.storage_options import is_native
from test_servers import server  # noqa: F401
from test_zarr import A

# ruff: noqa: F811
pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")
LOADER = botocore.loaders.create_loader()  # shared, because it caches the descriptions of services
CREDENTIALS = """[default]
aws_access_key_id = DEFAULT
aws_secret_access_key = s
[a]
aws_access_key_id = A
aws_secret_access_key = s
aws_session_token = new
aws_security_token = old
[b]
aws_access_key_id = B
aws_secret_access_key = s
region = ca-central-1
s3 =
  addressing_style = virtual
"""
PROFILES = """[profile a]
endpoint_url = https://a.invalid
region = eu-west-2
[profile b]
endpoint_url = https://b.invalid
region = eu-west-3
s3 =
  addressing_style = path
[services own]
s3 =
  endpoint_url = https://own.invalid
[services other]
sts =
  endpoint_url = https://other.invalid
"""
KEYS = {"AWS_ACCESS_KEY_ID": "ENV", "AWS_SECRET_ACCESS_KEY": "s"}
FIPS, DUAL = {"AWS_USE_FIPS_ENDPOINT": "true"}, {"AWS_USE_DUALSTACK_ENDPOINT": "TRUE"}
URL = {"AWS_ENDPOINT_URL": "https://all.invalid"}
IGNORE = {"AWS_IGNORE_CONFIGURED_ENDPOINT_URLS": "true"}
EAST = {"AWS_DEFAULT_REGION": "us-east-1"}
PATH = "s3 =\n  addressing_style = path\n"
AUTO = "s3 =\n  addressing_style = auto\n"
FAST = "s3 =\n  use_accelerate_endpoint = true\n"
# Each case has variables, further lines of the default profile, and options of the call.
CASES = [
    ({}, PATH, {}),
    ({}, AUTO, {}),
    ({}, f"[profile default]\nregion = sa-east-1\n{PATH}", {}),
    ({"AWS_PROFILE": "a"}, "", {}),
    ({"AWS_DEFAULT_PROFILE": "b"}, "", {}),
    ({"AWS_PROFILE": "a", "AWS_DEFAULT_PROFILE": "b"}, "", {}),
    ({"AWS_PROFILE": "b", "AWS_DEFAULT_PROFILE": "a"}, "", {}),
    ({"AWS_DEFAULT_PROFILE": "b", **KEYS}, "", {}),
    ({"AWS_DEFAULT_PROFILE": "b", **KEYS}, "", {"profile": "a"}),
    ({"AWS_SESSION_TOKEN": "new", **KEYS}, PATH, {}),
    ({"AWS_SECURITY_TOKEN": "old", **KEYS}, PATH, {}),
    ({"AWS_SECURITY_TOKEN": "old", "AWS_SESSION_TOKEN": "new", **KEYS}, PATH, {}),
    ({"AWS_SECRET_ACCESS_KEY": "s"}, PATH, {}),
    ({"AWS_DEFAULT_REGION": "ap-south-1"}, PATH, {}),
    ({"AWS_DEFAULT_REGION": "ap-south-1"}, PATH, {"region_name": "me-south-1"}),
    ({"AWS_DEFAULT_REGION": "xx-unknown-1"}, PATH, {}),
    ({"AWS_DEFAULT_REGION": "a.invalid/"}, PATH, {}),
    ({"AWS_DEFAULT_REGION": "aws-global"}, "", {}),
    ({"AWS_DEFAULT_REGION": "aws-global", **FIPS}, "", {}),
    ({"AWS_DEFAULT_REGION": "aws-global", **DUAL}, "", {}),
    ({}, "", {"region_name": "fips-us-gov-west-1"}),
    ({"AWS_DEFAULT_REGION": "us-east-2-fips", "AWS_USE_FIPS_ENDPOINT": "false"}, "", {}),
    ({"AWS_DEFAULT_REGION": "fips-us-east-2", **URL}, "", {}),
    ({"AWS_S3_US_EAST_1_REGIONAL_ENDPOINT": "legacy"}, "", {}),
    ({"AWS_S3_US_EAST_1_REGIONAL_ENDPOINT": "never"}, "", {}),
    (
        {"AWS_S3_US_EAST_1_REGIONAL_ENDPOINT": "regional", **EAST},
        f"s3_us_east_1_regional_endpoint = legacy\n{PATH}",
        {},
    ),
    (
        EAST,
        f"s3_us_east_1_regional_endpoint = legacy\n{PATH}  us_east_1_regional_endpoint = regional",
        {},
    ),
    (EAST, "s3 =\n  us_east_1_regional_endpoint = legacy", {}),
    (URL, "services = own", {}),
    (URL, "services = absent", {}),
    ({"AWS_ENDPOINT_URL_S3": "https://s3.invalid", **URL}, "", {}),
    (URL, "", {"endpoint_url": "https://call.invalid"}),
    ({}, "services = own\nendpoint_url = https://profile.invalid", {}),
    ({}, "services = other\nendpoint_url = https://profile.invalid", {}),
    ({}, "services = absent", {}),
    (URL | IGNORE, f"services = own\n{PATH}", {}),
    (IGNORE, "", {"endpoint_url": "https://call.invalid"}),
    (URL, f"ignore_configured_endpoint_urls = True\n{PATH}", {}),
    (FIPS, "", {}),
    (FIPS | EAST, "", {}),
    (FIPS, PATH, {}),
    (FIPS | DUAL, "", {}),
    (FIPS | DUAL | URL, "", {}),
    (FIPS | URL | IGNORE, "", {}),
    (FIPS, FAST, {}),
    ({}, "use_fips_endpoint = true", {}),
    ({"AWS_USE_FIPS_ENDPOINT": "false"}, f"use_fips_endpoint = true\n{PATH}", {}),
    (DUAL, "", {}),
    (DUAL | EAST, PATH, {}),
    (DUAL, FAST, {}),
    (DUAL, f"{AUTO}  use_dualstack_endpoint = false", {}),
    ({}, "use_dualstack_endpoint = true", {}),
    ({"AWS_USE_DUALSTACK_ENDPOINT": "false"}, f"use_dualstack_endpoint = true\n{PATH}", {}),
    ({"AWS_USE_DUALSTACK_ENDPOINT": "false"}, "s3 =\n  use_dualstack_endpoint = true", {}),
    ({}, FAST, {}),
    ({}, "", {"endpoint_url": "https://s3-accelerate.amazonaws.com"}),
    ({}, f"{FAST}  addressing_style = path", {}),
    ({"AWS_DEFAULT_REGION": "cn-north-1"}, FAST, {}),
]
REGIONS = [
    max(name for name in partition["regions"] if "global" not in name)
    for partition in LOADER.load_data("partitions")["partitions"]
]


class Tunnel(Handler):
    """A proxy that answers in place of the host that it is asked to connect to."""

    def do_CONNECT(self):
        self.server.hosts.append(self.path.removesuffix(":443"))
        self.answer(200)
        with self.server.tls.wrap_socket(self.connection, server_side=True) as inner:
            Handler(inner, self.client_address, self.server)
        self.close_connection = True


@pytest.fixture
def proxy(platform, tmp_path, monkeypatch):
    monkeypatch.delenv("AWS_ENDPOINT_URL")
    monkeypatch.delenv("STORAGE_EMULATOR_HOST")
    with Server(tmp_path) as proxy:
        proxy.RequestHandlerClass, proxy.hosts = Tunnel, []
        proxy.hook = lambda request: (403, failure("AccessDenied"))
        monkeypatch.setenv("https_proxy", proxy.url)
        monkeypatch.setenv("CURL_CA_BUNDLE", str(tmp_path / "certificate"))
        yield proxy


def pose_as(proxy, host):
    key, certificate = proxy.root / "tls-key", proxy.root / "certificate"
    words = "openssl req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -subj /CN=test"
    files = ["-keyout", key, "-out", certificate, "-addext", f"subjectAltName=DNS:{host}"]
    subprocess.run([*words.split(), *files], check=True, capture_output=True)
    proxy.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    proxy.tls.load_cert_chain(certificate, key)


def identity(headers):
    texts = {name.lower(): x if isinstance(x, str) else x.decode() for name, x in headers.items()}
    key, region = re.search(r"=(\w+)/\d+/(.+?)/s3", texts["authorization"]).groups()
    return key, region, texts.get("x-amz-security-token")


class StoppedError(Exception):
    pass


def request_of_botocore(bucket, profile=None, **options):
    """The request for the object "x", or None if botocore refuses the settings."""

    def stop(request, **unused):
        raise StoppedError(request)

    session = botocore.session.Session(profile=profile)
    session.register_component("data_loader", LOADER)
    session.register("before-send", stop)
    try:
        session.create_client("s3", **options).get_object(Bucket=bucket, Key="x")
    except StoppedError as stopped:
        return stopped.args[0]
    except botocore.exceptions.BotoCoreError:
        return None


@pytest.fixture
def configure(platform, proxy, monkeypatch):
    def write(variables, lines):
        platform.file(".aws/credentials", CREDENTIALS)
        platform.file(".aws/config", f"{PROFILES}[default]\nregion = us-west-2\n{lines}\n")
        for name, value in variables.items():
            monkeypatch.setenv(name, value)

    return write


def assert_as_botocore(proxy, bucket, options):
    expected = request_of_botocore(bucket, **options)
    url = urlsplit(expected.url if expected else "https://nowhere.invalid")
    pose_as(proxy, url.hostname)
    with pytest.raises((OSError, ValueError)) as raised:
        da.from_zarr(f"s3://{bucket}/x", None, options | {"attempts": 1})
    assert set(proxy.hosts) == ({url.hostname} if expected else set())
    assert raised.type is (PermissionError if expected else ValueError)
    if expected:
        seen = {(f"/{key}"[: len(url.path)], identity(headers)) for key, headers in proxy.log}
        assert seen == {(url.path, identity(expected.headers))}


@pytest.mark.parametrize(("variables", "lines", "options"), CASES)
@pytest.mark.sample(10)
def test_settings_mean_what_they_do_in_botocore(proxy, configure, variables, lines, options):
    configure(variables, lines)
    assert_as_botocore(proxy, "data", options)


@pytest.mark.parametrize("variables", [{}, FIPS, DUAL, FIPS | DUAL])
@pytest.mark.parametrize("region", REGIONS)
@pytest.mark.sample(3)
def test_each_partition_has_botocores_hosts(proxy, configure, region, variables):
    configure(variables, AUTO)
    assert_as_botocore(proxy, "data", {"region_name": region})


@pytest.mark.parametrize(("variables", "lines"), [({}, AUTO), (FIPS, ""), (DUAL, ""), ({}, FAST)])
@pytest.mark.parametrize("bucket", ["with.dots", "Not_A_Host", "data-"])
@pytest.mark.sample(2)
def test_a_bucket_that_is_no_host_name_is_treated_as_in_botocore(
    proxy, configure, bucket, variables, lines
):
    configure(variables, lines)
    assert_as_botocore(proxy, bucket, {})


def test_a_redirection_to_another_region_keeps_the_variant(proxy, configure):
    configure(FIPS, "")
    urls = [request_of_botocore("moved", region_name=x).url for x in ("us-west-2", "us-east-2")]
    hosts = [urlsplit(url).hostname for url in urls]
    pose_as(proxy, ",DNS:".join(hosts))
    proxy.hook = lambda request: (
        (301, b"", {"x-amz-bucket-region": "us-east-2"})
        if request.headers["Host"] == hosts[0]
        else (403, failure("AccessDenied"))
    )
    with pytest.raises(PermissionError):
        da.from_zarr("s3://moved/x")
    assert set(proxy.hosts) == set(hosts)


def test_a_key_without_its_secret_does_not_select_the_profile(server, platform, monkeypatch):
    platform.file(".aws/credentials", CREDENTIALS)
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", "ENV")
    assert request_of_botocore("plain") is None
    with pytest.raises(PermissionError, match=r"not signed.*AWS_SECRET_ACCESS_KEY"):
        da.from_zarr("s3://plain")


def test_an_empty_variable_is_unset_for_botocore_too(platform, monkeypatch):
    for name, value in (platform.s3_process() | {"AWS_DEFAULT_PROFILE": ""}).items():
        monkeypatch.setenv(name, value)
    same(da.from_zarr("s3://plain"), A)


@pytest.mark.parametrize("bucket", ["data--usw2-az1--x-s3", "arn:aws:s3:us-west-2:1:accesspoint/a"])
def test_special_buckets_are_left_to_s3fs(proxy, monkeypatch, bucket):
    monkeypatch.setitem(sys.modules, "s3fs", None)
    assert not is_native(f"s3://{bucket}/x")
    with pytest.raises(Exception, match="s3fs"):
        da.from_zarr(f"s3://{bucket}/x")
    assert proxy.hosts == []


@pytest.mark.parametrize(
    ("in_file", "in_variable"), [(None, None), ("filed", None), (None, "set"), ("filed", "set")]
)
@pytest.mark.sample(2)
def test_the_quota_project_is_google_auths(server, platform, monkeypatch, in_file, in_variable):
    account = {
        "type": "external_account",
        "audience": "lab",
        "subject_token_type": "urn:ietf:params:oauth:token-type:jwt",
        "token_url": f"{platform.url}/token",
        "credential_source": {"file": platform.file("identity", "someone")},
        "quota_project_id": in_file,
    }
    monkeypatch.setenv("GOOGLE_APPLICATION_CREDENTIALS", platform.file("key", json.dumps(account)))
    monkeypatch.setenv("GOOGLE_CLOUD_QUOTA_PROJECT", in_variable or "")
    google.auth.default()[0].apply(expected := {}, "token")
    same(da.from_zarr("gs://plain"), A)
    seen = {headers["x-goog-user-project"] for key, headers in server.log if key != "token"}
    assert seen == {expected.get("x-goog-user-project")} == {in_variable or in_file}


def test_the_universe_domain_names_the_host(platform, proxy, monkeypatch):
    key = service_account(platform.home / "key", platform.url, universe_domain="other.invalid")
    monkeypatch.setenv("GOOGLE_CLOUD_UNIVERSE_DOMAIN", "other.invalid")
    pose_as(proxy, "storage.other.invalid")
    with pytest.raises(PermissionError):
        da.from_zarr("gs://data/x", None, {"token": key, "attempts": 1})
    assert set(proxy.hosts) == {"storage.other.invalid"}
    assert {headers["Authorization"][:7] for _, headers in proxy.log} == {"Bearer "}
    monkeypatch.setenv("GOOGLE_CLOUD_UNIVERSE_DOMAIN", "https://other.invalid")
    with pytest.raises(ValueError, match="GOOGLE_CLOUD_UNIVERSE_DOMAIN"):
        da.from_zarr("gs://data/x")


def test_a_token_stays_in_its_universe(server, platform):
    key = service_account(platform.home / "key", platform.url, universe_domain="other.invalid")
    with pytest.raises(PermissionError, match=r"'other\.invalid'.*GOOGLE_CLOUD_UNIVERSE_DOMAIN"):
        da.from_zarr("gs://plain", None, {"token": key})
    assert server.asked() == []


def test_a_client_certificate_is_left_to_gcsfs(platform, monkeypatch):
    monkeypatch.setitem(sys.modules, "gcsfs", None)
    paths = {"cert_path": platform.file("cert", ""), "key_path": platform.file("own", "")}
    config = platform.file("config", json.dumps({"cert_configs": {"workload": paths}}))
    monkeypatch.setenv("GOOGLE_API_CERTIFICATE_CONFIG", config)
    options = {"token": service_account(platform.home / "key", platform.url)}
    with pytest.raises(PermissionError, match=r"client certificate.*gcsfs"):
        da.from_zarr("gs://plain", None, options)
    monkeypatch.setitem(sys.modules, "gcsfs", module_from_spec(ModuleSpec("gcsfs", None)))
    assert not is_native("gs://plain")
    monkeypatch.setenv("GOOGLE_API_USE_CLIENT_CERTIFICATE", "false")
    same(da.from_zarr("gs://plain", None, options), A)
