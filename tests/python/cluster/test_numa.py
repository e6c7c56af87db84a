# SPDX-License-Identifier: Apache-2.0
"""Workers on NUMA nodes. A preloaded library makes two processors appear as separate nodes."""

import os
import subprocess
import sys

import pytest
from daemons import PATIENCE
from tessera._runtime.programs import path_of

PROCESSORS = sorted(os.sched_getaffinity(0))[:2]
REDIRECT = """
#define _GNU_SOURCE
#include <dlfcn.h>
#include <stdio.h>
#include <string.h>

FILE *fopen(const char *path, const char *mode) {
    static const char nodes[] = "/sys/devices/system/node/";
    FILE *(*real)(const char *, const char *) = dlsym(RTLD_NEXT, "fopen");
    char mock[4096];
    if (strncmp(path, nodes, strlen(nodes)) != 0) return real(path, mode);
    snprintf(mock, sizeof mock, "%s/%s", ROOT, path + strlen(nodes));
    return real(mock, mode);
}
"""
PRELUDE = """
import os
import tessera.array as da
from tessera.distributed import Client

def show(client):
    assert da.arange(100, chunks=10).sum().compute() == 4950
    assert set(client.nthreads().values()) == {1}
    print(sorted(client.run(lambda: sorted(os.sched_getaffinity(0))).values()))
"""


@pytest.fixture
def run_on_two_nodes(tmp_path):
    if len(PROCESSORS) < 2:
        pytest.skip("needs two processors")
    (tmp_path / "online").write_text("0,2\n")
    for node, processor in zip(("node0", "node2"), PROCESSORS, strict=True):
        (tmp_path / node).mkdir()
        (tmp_path / node / "cpulist").write_text(f"{processor}\n")
    library = tmp_path / "redirect.so"
    flags = ["-shared", "-fPIC", f'-DROOT="{tmp_path}"', "-xc", "-", "-ldl", "-o", library]
    subprocess.run([os.environ.get("CC", "cc"), *flags], input=REDIRECT, text=True, check=True)
    environment = os.environ | {"LD_PRELOAD": f"{os.environ.get('LD_PRELOAD', '')} {library}"}
    environment["TESSERA_PYTHON"] = sys.executable

    def run(code, *launcher):
        words = ["taskset", "-c", ",".join(map(str, PROCESSORS)), *launcher]
        words += [sys.executable, "-c", PRELUDE + code]
        return subprocess.check_output(words, env=environment, text=True, timeout=PATIENCE)

    return run


def test_a_local_cluster_spreads_its_workers_over_the_nodes(run_on_two_nodes):
    output = run_on_two_nodes("""
with Client(numa=True, allow_pickle=True, dashboard_address=None) as client:
    client.wait_for_workers(2)
    show(client)
    client.cluster.scale(3)
    client.wait_for_workers(3)
    show(client)
""")
    a, b = PROCESSORS
    assert output == f"{[[a], [b]]}\n{[[a], [a], [b]]}\n"


def test_a_launch_has_one_worker_on_each_node(run_on_two_nodes):
    launcher = [path_of("tessera"), "launch", "--numa", "--allow-pickle", "--no-dashboard", "--"]
    code = "show(Client(os.environ['TESSERA_SCHEDULER'], allow_pickle=True))"
    assert run_on_two_nodes(code, *launcher) == f"{[[one] for one in PROCESSORS]}\n"


@pytest.mark.parametrize(
    ("command", "message"),
    [
        ("tessera launch --numa -n 2 -- true", "cannot be combined"),
        ("tessera launch --numa --all-ranks -- true", "cannot be combined"),
        ("tessera-worker --numa-node 1023 ./absent.json", "node 1023 has no available CPU"),
        ("tessera-worker --numa-node -1 ./absent.json", "cannot use '-1'"),
    ],
)
def test_an_impossible_placement_is_refused(command, message):
    name, *words = command.split()
    done = subprocess.run(
        [path_of(name), *words], capture_output=True, text=True, timeout=PATIENCE, check=False
    )
    assert done.returncode == 2
    assert message in done.stderr
