# SPDX-License-Identifier: Apache-2.0
"""The setting for the number of threads takes effect, or raises an error."""

import os
import subprocess
import sys

import pytest
import tessera.array as da
from daemons import PATIENCE
from tessera import config

# The barrier needs five threads, and the set shows that there are no more.
NEEDS_FIVE = """
import os, threading
before = len(os.listdir("/proc/self/task"))
da.ones(3)
assert len(os.listdir("/proc/self/task")) == before + 5
barrier, seen = threading.Barrier(5), set()

def meet(block):
    seen.add(threading.get_ident())
    barrier.wait()
    return block

tessera.compute(*[tessera.delayed(meet)(i) for i in range(20)])
assert len(seen) == 5
tessera.config.set({"tessera.threads": 5})
tessera.config.refresh()
assert tessera.config.get("tessera.threads") == 5
"""


def run(code, **variables):
    return subprocess.run(
        [sys.executable, "-c", "import tessera, tessera.array as da\n" + code],
        env=os.environ | variables,
        capture_output=True,
        text=True,
        timeout=PATIENCE,
        check=False,
    )


@pytest.mark.parametrize(
    ("code", "variables"),
    [
        ("", {"DASK_TESSERA__THREADS": "5", "TESSERA_NUM_THREADS": ""}),
        ("", {"DASK_TESSERA__THREADS": "1", "TESSERA_NUM_THREADS": "5"}),
        ("tessera.config.set({'tessera.threads': 5})", {"TESSERA_NUM_THREADS": "1"}),
    ],
)
def test_the_setting_selects_the_number_of_threads(code, variables):
    done = run(code + NEEDS_FIVE, **variables)
    assert done.returncode == 0, done.stderr


def test_a_late_or_temporary_change_raises():
    da.ones(3).compute()
    with pytest.raises(RuntimeError, match="threads have started"):
        config.set({"tessera": {"threads": 509}})
    assert config.get("tessera.threads") is None
    assert "cannot be temporary" in run("with tessera.config.set(tessera__threads=3): pass").stderr


@pytest.mark.parametrize("value", [-1, 513, 2.5, True, "many"])
def test_an_invalid_number_raises(value):
    with pytest.raises(ValueError, match="integer from 0 to 512"):
        config.set({"tessera.threads": value})


def test_an_invalid_variable_raises():
    assert "TESSERA_NUM_THREADS must be" in run("da.ones(3)", TESSERA_NUM_THREADS="x").stderr
