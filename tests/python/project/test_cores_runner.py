# SPDX-License-Identifier: Apache-2.0
"""bench/cores/cores.py on its smallest job. tests/bench/model.c checks the simulated times."""

import os
import re
import subprocess
import sys
from pathlib import Path

import folders
import pytest

RUNNER = folders.SOURCE / "bench/cores/cores.py"
BUILD = Path(os.environ.get("TESSERA_BIN", "bin")).parent


def run(*words):
    command = [sys.executable, RUNNER, "--build", BUILD, "--repeat", "1", *words]
    return subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)


@pytest.mark.parametrize(
    ("words", "title"),
    [
        ("--cores 1", "Tessera, 1 real core"),
        ("--cores 8 --simulate", "Tessera, 8 simulated cores"),
        ("--cores 8 --simulate --worker", "Worker, 8 simulated cores"),
    ],
)
@pytest.mark.sample(1)
def test_figures_say_whether_they_are_simulated(tmp_path, words, title):
    if "simulated" in title and not (BUILD / "libexec/tessera/cores-model.so").exists():
        pytest.skip("this build has no model of many cores")
    done = run("tiny_chunks", "--markdown", tmp_path / "table.md", *words.split())
    assert done.returncode == 0, done.stderr
    assert ("simulated" in done.stdout) == ("simulated" in title)
    heading, _, row = (tmp_path / "table.md").read_text().splitlines()[2:]
    assert heading == f"| Job | {title} |"
    assert re.fullmatch(r"\| `tiny_chunks` \| [\d,.]+ \([\d.]+\) \|", row)


@pytest.mark.parametrize(
    ("words", "message"),
    [
        ("--cores 100000", "use --simulate"),
        ("nothing", "there is no job"),
        ("--simulate --build nowhere", "--target cores-model"),
    ],
)
def test_what_cannot_be_measured_is_refused(words, message):
    done = run(*words.split())
    assert done.returncode != 0
    assert message in done.stderr
