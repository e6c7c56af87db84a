# SPDX-License-Identifier: Apache-2.0
"""The keys of members, and the pods of the Helm chart. The tests of the chart need `helm`."""

import base64
import json
import os
import re
import subprocess
from pathlib import Path

import folders
import numpy as np
import pytest
import tessera.array as da
import yaml
from daemons import PATIENCE, Daemons, until
from programs import find_program
from tessera._runtime.programs import path_of
from tessera.distributed import Client

CHART = folders.SOURCE / "examples/deploy/helm"
# The key pairs of the server and the client in the manual page zmq_curve(7).
SCHEDULER_SECRET = "JTKVSB%%)wK0E.X)V>+}o?pNmC{O&4W4b!Ni{Lh6"
SCHEDULER_PUBLIC = "rq:rM>}U?@Lns47E1%kR.o@n%FcmmsL/@{H8]yf7"
MEMBER_SECRET = "D:)Q[IlAW!ahhC2ac:9*A}h:p?([4%wOTJ%JR%cs"
KEYS = f"tessera-keys-1\n{SCHEDULER_SECRET}\n{MEMBER_SECRET}\n"
MEMBER_KEYS = f"tessera-member-keys-1\n{SCHEDULER_PUBLIC}\n{MEMBER_SECRET}\n"


@pytest.fixture
def daemons(tmp_path):
    with Daemons(tmp_path) as started:
        yield started


def private(path, text):
    Path(path).touch(0o600)
    Path(path).write_text(text)
    return str(path)


def tessera(*words):
    return subprocess.run(
        [path_of("tessera"), *words], capture_output=True, text=True, check=False, timeout=PATIENCE
    )


def listen(daemons, keys):
    """Start a scheduler with these keys, and return its address."""
    private(daemons.file + ".keys", keys)
    daemons.scheduler("--host=127.0.0.1", "--port=0")
    until(Path(daemons.file).exists)
    return json.loads(Path(daemons.file).read_text())["address"]


def test_every_file_of_keys_gives_those_of_a_member(daemons, tmp_path):
    address, member = listen(daemons, KEYS), private(tmp_path / "member", MEMBER_KEYS)
    for source in (daemons.file + ".keys", daemons.file, member):
        assert tessera("keys", source).stdout == MEMBER_KEYS
        done = tessera("status", address, "--scheduler-file", source, f"--timeout={PATIENCE}")
        assert done.returncode == 0, done.stderr


def test_unusable_keys_are_named_and_not_printed(daemons, tmp_path):
    os.chmod(readable := private(tmp_path / "readable", MEMBER_KEYS), 0o644)
    daemons.scheduler()
    daemons.status()
    for source, reason in (
        (readable, "others may read it"),
        (private(tmp_path / "cut", MEMBER_KEYS[:-2]), "not a connection file"),
        (tmp_path / "absent", "no scheduler has written"),
        (daemons.file, "uses no keys"),
    ):
        done = tessera("keys", source, "--timeout=10ms")
        assert (done.returncode, done.stdout) == (1, "") and reason in done.stderr


def test_a_scheduler_refuses_the_keys_of_a_member(daemons):
    private(daemons.file + ".keys", MEMBER_KEYS)
    done = daemons.run("tessera-scheduler", "--host=127.0.0.1", "--port=0")
    assert done.returncode != 0 and "keys of a member" in done.stderr


def render(**values):
    """The chart's objects by their kind and name."""
    words = [find_program("helm"), "template", "demo", CHART, "--set=image=tessera", "--values=-"]
    done = subprocess.run(
        words, input=json.dumps(values), capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stderr
    return {(x["kind"], x["metadata"]["name"]): x for x in yaml.safe_load_all(done.stdout) if x}


def worker_of(objects):
    return objects["Deployment", "demo-worker"]["spec"]["template"]["spec"]


def flags_of(pod):
    return dict(word.partition("=")[::2] for word in pod["containers"][0]["args"])


@pytest.mark.helm
@pytest.mark.parametrize(
    ("quantity", "size"),
    [("4Gi", 2**32), ("1.5G", 15e8), ("129e6", 129e6), (2**33, 2**33), ("900Mi", 900 * 2**20)],
)
def test_the_limits_follow_the_sizes_of_the_pod(quantity, size):
    values = {"resources": {"limits": {"memory": quantity}}, "spillSize": quantity}
    pod = worker_of(render(worker=values))
    flags, volumes = flags_of(pod), {x["name"]: x for x in pod["volumes"]}
    assert int(flags["--memory-limit"]) == int(flags["--spill-limit"]) == int(size) * 9 // 10
    mounts = {x["mountPath"]: volumes[x["name"]] for x in pod["containers"][0]["volumeMounts"]}
    limit = mounts[flags["--spill-dir"]]["emptyDir"]["sizeLimit"]
    assert limit == quantity or float(limit) == quantity


@pytest.mark.helm
@pytest.mark.parametrize(
    "values",
    [
        {"spillSize": ""},
        {"spillSize": None},  # as after `helm upgrade --reuse-values`
        {"extraArgs": ["--spill-dir", "/data"]},
        {"extraArgs": ["--nthreads=1", "--local-directory=/data"]},
    ],
)
def test_sizes_that_do_not_apply_set_no_limit(values):
    pod = worker_of(render(worker=values | {"resources": None}))
    assert not flags_of(pod).keys() & {"--memory-limit", "--spill-limit"}
    assert flags_of(pod).get("--spill-dir") != "/var/spool/tessera"


@pytest.mark.helm
def test_an_invalid_size_is_refused():
    with pytest.raises(AssertionError, match="4GB is not a size"):
        render(worker={"spillSize": "4GB"})


def localized(container, room, words):
    """Replace the paths at which volumes are mounted with folders that are named after these."""
    folders = {x["mountPath"]: str(room / x["name"]) for x in container["volumeMounts"]}
    for folder in folders.values():
        os.makedirs(folder, exist_ok=True)
    return [re.sub("|".join(folders), lambda found: folders[found[0]], word) for word in words]


@pytest.mark.helm
@pytest.mark.parametrize("existing", ["", "mine"])
def test_a_worker_computes_without_the_schedulers_secret(daemons, tmp_path, capfd, existing):
    values = {"resources": {"limits": {"memory": "100Mi"}}, "extraArgs": ["--nthreads=1"]}
    objects = render(existingSecret=existing, worker=values)
    made = objects.get(("Secret", "demo-keys"))
    keys = KEYS if existing else base64.b64decode(made["data"]["keys"]).decode()
    pod, address = worker_of(objects), listen(daemons, keys)
    (first,), (worker,) = pod["initContainers"], pod["containers"]
    (secret,) = (x for x in pod["volumes"] if "secret" in x)
    assert secret["secret"]["secretName"] == (existing or "demo-keys")

    command = localized(first, tmp_path, first["command"])
    private(tmp_path / secret["name"] / "keys", keys)
    programs = os.path.dirname(path_of("tessera"))
    subprocess.run(command, env={"PATH": f"{programs}:{os.defpath}"}, check=True)
    where, *words = localized(worker, tmp_path, [worker["env"][0]["value"], *worker["args"]])
    where = f"{address}?{where.partition('?')[2]}"
    words = [path_of(*worker["command"]), *words, "--name=w", "--host=127.0.0.1", "--port=0"]
    environment = daemons.environment | {"TESSERA_SCHEDULER": where}
    daemons.started.append(subprocess.Popen(words, env=environment))

    seen = [x for mount in worker["volumeMounts"] for x in (tmp_path / mount["name"]).glob("keys")]
    assert seen and not any(keys.split()[1] in file.read_text() for file in seen)
    with Client(where, timeout=PATIENCE) as client:
        client.wait_for_workers(1, PATIENCE)
        assert da.arange(1001, chunks=100).sum().compute() == np.arange(1001).sum()
    assert f" limit={90 * 2**20} " in capfd.readouterr().err
