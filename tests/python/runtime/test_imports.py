# SPDX-License-Identifier: Apache-2.0
"""A program that only computes with arrays does not load what few programs need."""

import subprocess
import sys

PROGRAM = """
import sys, numpy
before = set(sys.modules)
import tessera.array as da
imported = set(sys.modules)
assert (da.ones(10) + 1).sum().compute() == 20
print(*imported - before)
print(*set(sys.modules) - imported)
"""
SLOW = {
    "concurrent.futures",
    "hashlib",
    "importlib.metadata",
    "logging",
    "pathlib",
    "shutil",
    "tessera._graph.explicit",
    "tessera.array._grid.arrays",
    "tessera.array._ops.io.clients",
    "tessera.array._ops.io.routes",
    "traceback",
    "urllib.parse",
}


def test_import_and_first_compute_leave_out_slow_modules():
    output = subprocess.check_output([sys.executable, "-c", PROGRAM], text=True, timeout=240)
    by_import, by_compute = (set(line.split()) for line in output.splitlines())
    assert "tessera.array" in by_import and by_import & SLOW == set()
    assert by_compute == set()
