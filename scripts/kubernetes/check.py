# SPDX-License-Identifier: Apache-2.0
"""Installs the chart on a real API server, and runs its pods. scripts/kubernetes.sh starts this."""

import json
import os
import secrets
import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path
from typing import Any

from pods import NETWORK, PATIENCE, SCHEDULER_IP, Pod, get, make_network, run, succeeds, until

HERE = Path(__file__).resolve().parent
CHART = HERE.parents[1] / "examples/deploy/helm"
SERVICE = "demo-scheduler.default.svc"
cleanup = ExitStack()


def spawn(*words: str, **streams: Any) -> subprocess.Popen[str]:
    process = cleanup.enter_context(subprocess.Popen(words, text=True, **streams))
    cleanup.callback(process.kill)
    return process


def start_api_server() -> None:
    token = secrets.token_hex()
    Path("tokens").write_text(f"{token},admin,admin,system:masters\n")
    run("openssl", "genrsa", "-out", "accounts.key")
    spawn("etcd", "--logger=zap", "--log-level=error", "--unsafe-no-fsync")
    spawn(
        *("kube-apiserver", "--etcd-servers=http://127.0.0.1:2379", "--cert-dir=."),
        *(
            "--bind-address=127.0.0.1",
            f"--advertise-address={NETWORK}.1",
            "--token-auth-file=tokens",
        ),
        *(
            "--service-account-key-file=accounts.key",
            "--service-account-signing-key-file=accounts.key",
        ),
        *(
            "--service-account-issuer=https://localhost",
            "--service-cluster-ip-range=198.51.100.0/24",
        ),
        stderr=subprocess.DEVNULL,
    )
    cluster = {"server": "https://127.0.0.1:6443", "certificate-authority": "apiserver.crt"}
    config = {
        "clusters": [{"name": "test", "cluster": cluster}],
        "users": [{"name": "test", "user": {"token": token}}],
        "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
        "current-context": "test",
    }
    Path("config").write_text(json.dumps(config))
    os.environ.update(KUBECONFIG=os.path.abspath("config"), KUBECACHEDIR=os.path.abspath("cache"))
    until(lambda: succeeds("kubectl", "get", "--raw=/readyz"))
    until(lambda: succeeds("kubectl", "create", "serviceaccount", "default"))
    run("kubectl", "label", "namespace", "default", "pod-security.kubernetes.io/enforce=restricted")


def template_of(role: str) -> Any:
    return get("deployment", f"demo-{role}")["spec"]["template"]


def start(template: Any, ip: str | None = None) -> Pod:
    pod = cleanup.enter_context(Pod(template, ip))
    pod.start(SERVICE)
    return pod


def start_scheduler() -> Pod:
    pod = start(template_of("scheduler"), SCHEDULER_IP)
    until(pod.is_ready)
    return pod


def start_client(connection_file: str) -> Pod:
    """Start an idle pod that has both a worker's keys and a Secret with a connection file."""
    run(
        "kubectl",
        "create",
        "secret",
        "generic",
        "copy",
        "--from-file=json=/dev/stdin",
        text=connection_file,
    )
    template = template_of("worker")
    template["spec"]["volumes"].append({"name": "copy", "secret": {"secretName": "copy"}})
    (container,) = template["spec"]["containers"]
    container["volumeMounts"].append({"name": "copy", "mountPath": "/copy", "readOnly": True})
    container.update(name="client", command=["sleep"], args=["infinity"])
    return start(template)


def check_image(image: str) -> None:
    """Codecs, HDF5 and OpenBLAS are loaded on first use, so the build would not miss them."""
    run(
        *("podman", "run", "--rm", "--pull=never", "--network=none", f"--timeout={PATIENCE}"),
        *(
            f"--volume={HERE.parents[1]}/tests:/tests:ro",
            image,
            "python",
            "/tests/python/installed.py",
        ),
    )


def check_install(image: str) -> Pod:
    run("helm", "lint", "--strict", CHART, f"--set=image={image}")
    run("helm", "install", "demo", CHART, f"--set=image={image}")
    selector = get("service", "demo-scheduler")["spec"]["selector"]
    assert selector == template_of("scheduler")["metadata"]["labels"]
    worker = start(template_of("worker"))
    assert not worker.is_ready()
    scheduler = start_scheduler()
    until(worker.is_ready)
    scheduler.stop("KILL")
    run("podman", "start", scheduler.name)  # finds the files of its previous run
    until(worker.is_ready)
    client = start_client(scheduler.execute("cat", "/run/tessera/scheduler.json"))
    assert worker.name in scheduler.execute("tessera", "status")
    program = "import tessera.array as da; print(da.arange(1001, chunks=10).sum().compute())"
    assert client.execute("python", "-c", program) == "500500\n"
    assert json.loads(client.execute("tessera", "status", "--json", "/copy/json"))["finished"]
    assert scheduler.stop() == 0 and worker.stop() == 0
    return client


def check_upgrade(image: str) -> None:
    keys = get("secret", "demo-keys")["data"]
    common = {
        "extraArgs": ["--log-format", "json"],
        "env": [{"name": "NOTE", "value": 'a: "b", #c'}],
        "volumes": [{"name": "data", "emptyDir": {}}],
        "volumeMounts": [{"name": "data", "mountPath": "/data"}],
        "podLabels": {"team": "1"},
        "tolerations": [{"operator": "Exists"}],
    }
    values = {
        "scheduler": {**common, "journalClaim": "journal"},
        "worker": {
            **common,
            "allowPickle": True,
            "resources": {"limits": {"cpu": 1, "memory": "1Gi"}},
        },
    }
    run("helm", "upgrade", "demo", CHART, "--reuse-values", "--values=-", text=json.dumps(values))
    assert get("secret", "demo-keys")["data"] == keys
    run("helm", "install", "second", CHART, f"--set=image={image}")
    assert get("secret", "second-keys")["data"] != keys
    run("helm", "install", "third", CHART, f"--set=image={image},existingSecret=second-keys")
    assert not succeeds("kubectl", "get", "secret", "third-keys")
    assert "second-keys" in json.dumps(get("deployment", "third-worker"))


def check_disruptions(client: Pod) -> None:
    scheduler = start_scheduler()
    workers = [start(template_of("worker")) for _ in range(2)]
    until(lambda: all(worker.is_ready() for worker in workers))
    command = [
        "podman",
        "exec",
        "-i",
        client.name,
        "python",
        "-c",
        (HERE / "client.py").read_text(),
    ]
    program = spawn(*command, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    assert program.stdout.readline() == "stop a worker\n"
    assert workers[0].stop() == 0
    print(file=program.stdin, flush=True)
    assert program.stdout.readline() == "replace the scheduler\n"
    scheduler.stop("KILL")
    scheduler = start_scheduler()
    print(file=program.stdin, flush=True)
    assert program.wait(PATIENCE) == 0
    assert workers[1].name in client.execute("tessera", "status", "/copy/json")
    assert workers[1].stop() == 0 and scheduler.stop() == 0


def main(image: str, room: str) -> None:
    os.chdir(room)
    os.umask(0o022)
    check_image(image)
    print("ok: the package in the image", flush=True)
    make_network()
    with cleanup:
        start_api_server()
        client = check_install(image)
        print("ok: install, probes, compute and stop", flush=True)
        check_upgrade(image)
        print("ok: an upgrade keeps the keys", flush=True)
        check_disruptions(client)
        print("ok: limits, orphans, a stopped worker and a killed scheduler", flush=True)
        run("helm", "uninstall", "demo")


if __name__ == "__main__":
    main(*sys.argv[1:])
