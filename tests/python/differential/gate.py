# SPDX-License-Identifier: Apache-2.0
"""The gate `files` of scripts/check.sh.

TESSERA_SEEDS=FIRST:STOP selects the programs of each kind. Each write is checked as a kill would leave
it in every step. TESSERA_FAILURES is the number of its steps that also get an error and a full disk.
"""

import os
import pathlib
import subprocess
import sys

import pytest

from differential.compare import KINDS, assert_same, record

FAILURES = os.environ.get("TESSERA_FAILURES", "6")
SHARES = 8  # of the interrupted programs, so that all cores have work


@pytest.fixture(scope="module", params=KINDS)
def seeds(request):
    return f"{request.param}:{os.environ.get('TESSERA_SEEDS', '0:100')}"


@pytest.fixture(scope="module")
def expected(seeds, tmp_path_factory):
    return record(tmp_path_factory.mktemp("dask"), [seeds], with_tessera=False)


@pytest.mark.parametrize("options", [[], ["--client"]], ids=["embedded", "client"])
def test_programs_give_the_results_of_dask(seeds, expected, options, tmp_path):
    assert_same(expected, record(tmp_path, [seeds, *options], with_tessera=True))
    if seeds.startswith("zarr"):
        assert_same(expected, record(tmp_path, [seeds, *options, "--resume"], with_tessera=True))


@pytest.mark.parametrize(
    "options",
    [["--kills", "1", "--races", "1", "--failures", FAILURES], ["--client", "--failures", "3"]],
    ids=["embedded", "client"],
)
@pytest.mark.parametrize("share", range(SHARES))
def test_an_interrupted_write_leaves_the_old_data_or_the_new(options, share):
    numbers = f"{share}:999:{SHARES}"
    command = [sys.executable, "-m", "tessera", "-m", "differential.faults", numbers, *options]
    subprocess.run(command, cwd=pathlib.Path(__file__).parents[1], check=True, timeout=3000)
