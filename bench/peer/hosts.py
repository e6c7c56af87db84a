# SPDX-License-Identifier: Apache-2.0
"""A cluster of Dask or Tessera whose hosts are network namespaces with slow links.

The calling process must have a network namespace of its own, as `unshare --net` gives it. That gets
the switch and the scheduler. The workers share the processors and the files, but not their memory.
"""

import contextlib
import json
import os
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

COUNT = 4
BITS_PER_SECOND = 200_000_000  # of each link, in each direction
SWITCH = "10.77.0.1"
PATIENCE = 120


def run(*words: object) -> str:
    path = {"PATH": f"{os.environ['PATH']}:/usr/sbin:/sbin"}
    command = list(map(str, words))
    return subprocess.check_output(command, env=os.environ | path, text=True)


def limit_rate(device: str, *prefix: object) -> None:
    shape = ["tbf", "rate", BITS_PER_SECOND, "burst", "128kb", "latency", "50ms"]
    run(*prefix, "tc", "qdisc", "add", "dev", device, "root", *shape)


class Hosts:
    """`stack` ends the processes, and with them the namespaces."""

    def __init__(self, stack: contextlib.ExitStack) -> None:
        if [link["ifname"] for link in json.loads(run("ip", "-json", "link"))] != ["lo"]:
            raise RuntimeError("hosts: this process needs a new network namespace")
        self._stack = stack
        self.workers: list[subprocess.Popen[bytes]] = []
        run("ip", "link", "set", "lo", "up")
        run("ip", "link", "add", "switch", "type", "bridge")
        stack.callback(run, "ip", "link", "delete", "switch")
        run("ip", "address", "add", f"{SWITCH}/24", "dev", "switch")
        run("ip", "link", "set", "switch", "up")
        self.prefixes = [self._add_host(number) for number in range(COUNT)]

    def start(self, *words: object) -> subprocess.Popen[bytes]:
        """The process is killed if this one dies."""
        command = ["setpriv", "--pdeathsig", "KILL", *map(str, words)]
        process = subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        self._stack.callback(process.wait)
        self._stack.callback(process.kill)
        return process

    def _add_host(self, number: int) -> list[object]:
        pid, port = self.start("unshare", "--net", "sleep", "infinity").pid, f"port{number}"
        while Path(f"/proc/{pid}/ns/net").readlink() == Path("/proc/self/ns/net").readlink():
            time.sleep(0.01)
        inside: list[object] = ["nsenter", f"--net=/proc/{pid}/ns/net"]
        run("ip", "link", "add", port, "type", "veth", "peer", "name", "net", "netns", pid)
        self._stack.callback(run, "ip", "link", "delete", port)
        run("ip", "link", "set", port, "master", "switch", "up")
        run(*inside, "ip", "address", "add", f"10.77.0.{number + 2}/24", "dev", "net")
        run(*inside, "ip", "link", "set", "net", "up")
        run(*inside, "ip", "link", "set", "lo", "up")
        limit_rate(port)
        limit_rate("net", *inside)
        return inside

    def sent_bytes(self) -> int:
        """All that the hosts and the scheduler have sent, by the counters of the interfaces."""
        links = json.loads(run("ip", "-json", "-statistics", "link"))
        counters = {link["ifname"]: link["stats64"] for link in links}
        received = (counters[f"port{number}"]["rx"]["bytes"] for number in range(COUNT))
        return int(counters["switch"]["tx"]["bytes"] + sum(received))

    def kill_worker(self, number: int) -> None:
        self.workers[number].send_signal(signal.SIGKILL)

    def cut_link(self, number: int) -> None:
        """Neither end is told, as when a switch fails."""
        run("ip", "link", "set", f"port{number}", "nomaster")


@contextlib.contextmanager
def cluster(library: str, memory: int, *scheduler_flags: str) -> Iterator[tuple[Any, Hosts]]:
    """Yield a client and the hosts. Each has a worker with one thread. 0 means no memory limit."""
    from distributed import Client

    if library == "tessera":
        from tessera._runtime.programs import path_of

        scheduler, worker = [path_of("tessera-scheduler")], [path_of("tessera-worker")]
        worker += ["--allow-pickle"]
    else:
        scheduler = [sys.executable, "-m", "distributed.cli.dask_scheduler"]
        worker = [sys.executable, "-m", "distributed.cli.dask_worker", "--no-dashboard"]
    with contextlib.ExitStack() as stack:
        file = Path(stack.enter_context(tempfile.TemporaryDirectory())) / "scheduler.json"
        hosts = Hosts(stack)
        place = ["--host", SWITCH, "--port", 0, "--scheduler-file", file]
        hosts.start(*scheduler, *place, "--no-dashboard", *scheduler_flags)
        settings = ["env", "TESSERA_SHARE_MEMORY=0", f"TESSERA_PYTHON={sys.executable}"]
        size = ["--nthreads", 1, "--memory-limit", memory, "--no-nanny"]
        for prefix in hosts.prefixes:
            words = [*prefix, *settings, *worker, *size, "--scheduler-file", file]
            hosts.workers.append(hosts.start(*words))
        with Client(scheduler_file=str(file), timeout=PATIENCE) as client:
            client.wait_for_workers(COUNT, timeout=PATIENCE)
            yield client, hosts
