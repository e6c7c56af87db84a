# SPDX-License-Identifier: Apache-2.0
"""A client that reaches its cluster only through a forwarded port."""

import contextlib
import json
import os
import socket
import threading
import urllib.request

import numpy as np
import pytest
import tessera.array as da
from daemons import PATIENCE, Daemons, until
from tessera._distributed.client import tunnel
from tessera.distributed import Client


def pump(source, target):
    with contextlib.suppress(OSError):
        while data := source.recv(1 << 18):
            target.sendall(data)
    with contextlib.suppress(OSError):
        target.shutdown(socket.SHUT_RDWR)


@contextlib.contextmanager
def forwarded(port):
    """Yields a port that leads to `port`, and the list of the connections that it has accepted."""
    ends = []

    def serve():
        with contextlib.suppress(OSError):
            while True:
                ends.append(near := listener.accept()[0])
                ends.append(far := socket.socket())
                if far.connect_ex(("127.0.0.1", port)):
                    near.close()
                    continue
                for pair in (near, far), (far, near):
                    threading.Thread(target=pump, args=pair, daemon=True).start()

    with socket.create_server(("127.0.0.1", 0)) as listener:
        server = threading.Thread(target=serve, daemon=True)
        server.start()
        try:
            yield listener.getsockname()[1], ends
        finally:
            listener.shutdown(socket.SHUT_RDWR)
            server.join()
            for end in ends:
                end.close()


@pytest.fixture(scope="module")
def closed_port():
    with socket.socket() as held:
        held.bind(("127.0.0.1", 0))
        yield held.getsockname()[1]


@pytest.fixture(scope="module")
def cluster(tmp_path_factory, closed_port):
    """A scheduler on TCP, and a worker that announces an address at which nobody listens."""
    with Daemons(tmp_path_factory.mktemp("laptop")) as daemons:
        daemons.environment["TESSERA_SHARE_MEMORY"] = "0"
        with open(daemons.room / "log", "w") as log:
            daemons.start("tessera-scheduler", "--host", "127.0.0.1", "--port", 0, stderr=log)
        contact = f"tcp://127.0.0.1:{closed_port}"
        daemons.worker("--name", "far", "--port", "20000:30000", "--contact-address", contact)
        until(lambda: os.path.exists(daemons.file))
        with open(daemons.file) as file:
            daemons.port = int(json.load(file)["address"].rpartition(":")[2])
        yield daemons


def test_results_arrive_through_one_forwarded_port(cluster, closed_port):
    values = np.arange(600_000).reshape(1000, 600)
    with (
        forwarded(cluster.port) as (near, ends),
        Client(f"tcp://127.0.0.1:{near}", scheduler_file=cluster.file, timeout=PATIENCE) as client,
    ):
        client.wait_for_workers(1, PATIENCE)
        (worker,) = cluster.status()["workers"]
        assert worker["address"] == f"tcp://127.0.0.1:{closed_port}"
        for dtype in "i1", "f4", "c16":
            x = da.from_array(values.astype(dtype), chunks=(333, 599))
            np.testing.assert_array_equal((x + x).T.compute(), 2 * values.astype(dtype).T)
        assert ends, "the address was not used"
        with urllib.request.urlopen(client.dashboard_link + "status.json") as page:
            assert json.load(page)["workers"][0]["name"] == "far"
        assert "far" in cluster.tessera("status", f"tcp://127.0.0.1:{near}")
    assert (cluster.room / "log").read_text().count("relaying chunks") == 1


def test_a_tunnel_without_a_far_end_is_not_blamed_on_the_keys(cluster, closed_port):
    with forwarded(closed_port) as (near, _), pytest.raises(OSError, match="as a tunnel does"):
        Client(f"tcp://127.0.0.1:{near}", scheduler_file=cluster.file, timeout=0.5)


def test_a_dashboard_out_of_reach_says_how_to_forward_it(cluster, closed_port):
    status = {**cluster.status(), "page": f"http://127.0.0.1:{closed_port}/token/"}
    with pytest.warns(UserWarning, match=f"ssh -N -L {closed_port}:127.0.0.1:{closed_port}"):
        assert tunnel.dashboard_link(status) == f"http://localhost:{closed_port}/token/"
    other = cluster.status()
    other["epoch"] += 1
    with pytest.warns(UserWarning, match="does not reach the dashboard"):
        tunnel.dashboard_link(other)


@pytest.mark.parametrize("address", ["0.0.0.0:9000", "tcp://node:9000:9010", "node:0", "node"])
def test_a_contact_address_that_nobody_could_use_is_refused(cluster, address):
    done = cluster.run("tessera-worker", "--contact-address", address)
    assert done.returncode == 2 and f"--contact-address: cannot use '{address}'" in done.stderr
