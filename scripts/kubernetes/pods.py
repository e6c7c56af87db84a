# SPDX-License-Identifier: Apache-2.0
"""Runs pods with Podman in place of a kubelet, each in a network namespace of its own."""

import base64
import http.client
import itertools
import json
import os
import re
import subprocess
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

NETWORK = "192.0.2"
SCHEDULER_IP = f"{NETWORK}.2"
PATIENCE = 120
_numbers = itertools.count(3)


def run(*words: object, text: str = "") -> str:
    return subprocess.check_output(list(map(str, words)), input=text, text=True, timeout=PATIENCE)


def succeeds(*words: str) -> bool:
    return subprocess.run(words, capture_output=True, timeout=PATIENCE, check=False).returncode == 0


def until(condition: Callable[[], bool]) -> None:
    deadline = time.monotonic() + PATIENCE
    while not condition():
        assert time.monotonic() < deadline, "timed out"
        time.sleep(0.5)


def get(kind: str, name: str) -> Any:
    return json.loads(run("kubectl", "get", kind, name, "--output=json"))


def make_network() -> None:
    run("ip", "link", "set", "lo", "up")
    run("ip", "link", "add", "pods", "up", "address", "02:00:00:00:00:01", "type", "bridge")
    run("ip", "address", "add", f"{NETWORK}.1/24", "dev", "pods")


def _attach(ip: str) -> Path:
    """Return the network namespace that has this address, which is created at its first use."""
    space = Path(ip).absolute()
    if not space.exists():
        space.touch()
        run("unshare", f"--net={space}", "true")
        run(
            "ip",
            "link",
            "add",
            ip,
            "up",
            "master",
            "pods",
            "type",
            "veth",
            "peer",
            "eth0",
            "netns",
            space,
        )
        commands = f"link set lo up\nlink set eth0 up\naddress add {ip}/24 dev eth0\n"
        run("nsenter", f"--net={space}", "ip", "-batch", "-", text=commands)
    return space


def _write_secret(folder: Path, source: Any, group: int) -> None:
    """Lay a Secret out as the kubelet does: in memory, owned by root, behind two links."""
    run("mount", "-t", "tmpfs", "tmpfs", folder)
    (folder / "..version").mkdir()
    (folder / "..data").symlink_to("..version")
    for name, value in get("secret", source["secretName"])["data"].items():
        file = folder / name
        file.symlink_to(f"..data/{name}")
        file.write_bytes(base64.b64decode(value))
        file.chmod(source["defaultMode"] | 0o440)
        os.chown(file, 0, group)


class Pod:
    """A pod that the API server has admitted and completed with its defaults."""

    def __init__(self, template: Any, ip: str | None = None) -> None:
        manifest = {"apiVersion": "v1", "kind": "Pod", **template}
        manifest["metadata"]["generateName"] = (
            f"tessera-{template['spec']['containers'][0]['name']}-"
        )
        pod = json.loads(
            run("kubectl", "create", "-f-", "--output=json", text=json.dumps(manifest))
        )
        self.name, self.spec = pod["metadata"]["name"], pod["spec"]
        (self.container,) = self.spec["containers"]
        self.ip = ip or f"{NETWORK}.{next(_numbers)}"

    def _mounts(self, container: Any) -> Iterator[str]:
        group = self.spec["securityContext"]["fsGroup"]
        volumes = {volume["name"]: volume for volume in self.spec["volumes"]}
        for mount in container["volumeMounts"]:
            volume = volumes[mount["name"]]
            claim = volume.get("persistentVolumeClaim", {}).get("claimName")
            folder = Path(claim or f"{self.name}-{volume['name']}")
            folder.mkdir(exist_ok=True)
            if "secret" in volume:
                _write_secret(folder, volume["secret"], group)
            os.chown(folder, 0, group)
            folder.chmod(0o2775)
            source = (folder / mount.get("subPath", "")).resolve()
            yield f"--volume={source}:{mount['mountPath']}:{'ro' if mount.get('readOnly') else 'rw'}"

    def _restrictions(self, container: Any) -> Iterator[str]:
        context = self.spec["securityContext"] | container["securityContext"]
        yield f"--user={context['runAsUser']}:{context['runAsGroup']}"
        yield from (f"--cap-drop={name}" for name in context["capabilities"]["drop"])
        if context["readOnlyRootFilesystem"]:
            yield from ("--read-only", "--read-only-tmpfs=false")
        if not context["allowPrivilegeEscalation"]:
            yield "--security-opt=no-new-privileges"
        if limits := container["resources"].get("limits"):
            yield from (f"--cpus={limits['cpu']}", f"--memory={limits['memory'].removesuffix('i')}")

    def start(self, service: str) -> None:
        """Start the container, in which the name `service` resolves to the scheduler."""
        for first in self.spec.get("initContainers", []):
            run(
                *(
                    "podman",
                    "run",
                    "--rm",
                    "--pull=never",
                    "--network=none",
                    f"--timeout={PATIENCE}",
                ),
                *self._mounts(first),
                *self._restrictions(first),
                first["image"],
                *first["command"],
            )
        fields = {"metadata.name": self.name, "status.podIP": self.ip}
        env = {
            entry["name"]: entry.get("value") or fields[entry["valueFrom"]["fieldRef"]["fieldPath"]]
            for entry in self.container["env"]
        }
        words = self.container["command"] + self.container.get("args", [])
        run(
            *(
                "podman",
                "run",
                "--detach",
                "--pull=never",
                "--timeout=900",
                "--log-driver=k8s-file",
            ),
            *(f"--name={self.name}", f"--hostname={self.name}", f"--network=ns:{_attach(self.ip)}"),
            *("--dns=none", "--http-proxy=false", f"--add-host={service}:{SCHEDULER_IP}"),
            *(f"--env={name}={value}" for name, value in env.items()),
            *self._mounts(self.container),
            *self._restrictions(self.container),
            self.container["image"],
            *(re.sub(r"\$\((\w+)\)", lambda found: env[found[1]], word) for word in words),
        )

    def _passes(self, probe: Any) -> bool:
        if "exec" in probe:
            return succeeds("podman", "exec", self.name, *probe["exec"]["command"])
        ports = {port["name"]: port["containerPort"] for port in self.container["ports"]}
        request = probe["httpGet"]
        server = http.client.HTTPConnection(
            self.ip, ports[request["port"]], probe["timeoutSeconds"]
        )
        try:
            server.request("GET", request["path"])
            return server.getresponse().status == 200
        except OSError:
            return False
        finally:
            server.close()

    def is_ready(self) -> bool:
        return all(
            self._passes(value) for key, value in self.container.items() if key.endswith("Probe")
        )

    def execute(self, *words: str) -> str:
        return run("podman", "exec", self.name, *words)

    def stop(self, signal: str = "TERM") -> int:
        """Send a signal to process 1, and return its exit status."""
        run("podman", "kill", f"--signal={signal}", self.name)
        return int(run("podman", "wait", self.name))

    def __enter__(self) -> Pod:
        return self

    def __exit__(self, failure: object, *_: object) -> None:
        if failure:
            subprocess.run(["podman", "logs", "--names", "--tail=30", self.name], check=False)
        run("podman", "rm", "--force", "--ignore", "--time=0", self.name)
