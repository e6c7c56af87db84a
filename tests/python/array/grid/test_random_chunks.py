# SPDX-License-Identifier: Apache-2.0
"""Random expressions have the same chunks, dtypes and shapes on the real Dask and in Dask mode."""

import subprocess
import sys

import folders
import pytest

PROGRAM = folders.HELPERS / "random_chunks.py"


@pytest.mark.parametrize(
    "arguments",
    [
        "0 80",
        pytest.param("80 1000", marks=pytest.mark.thorough),
        pytest.param("1000 300 --small", marks=pytest.mark.thorough),
    ],
)
def test_no_whole_axis_is_split_and_most_chunkings_are_equal(arguments):
    command = [sys.executable, PROGRAM, *arguments.split()]
    done = subprocess.run(command, capture_output=True, text=True, timeout=900, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
