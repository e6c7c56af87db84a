# SPDX-License-Identifier: Apache-2.0
"""Runs a program in the working directory with `--record` and `--verify`, and reads the report.

A fault is planted through the variable FAULT, which is set only in the run on Tessera.
"""

import os
import re
import subprocess
import sys
import textwrap

EQUAL, DIFFERENT, USAGE, INCONCLUSIVE = range(4)
START = """\
import os
import dask, dask.array as da, numpy as np
FAULT = int(os.environ.get("FAULT", 0))
x = da.arange(6000.0, chunks=700).reshape(60, 100) / 7
"""


def tessera(*words, **variables):
    command, env = [sys.executable, "-m", "tessera", *words], os.environ | variables
    return subprocess.run(
        command, env=env, capture_output=True, text=True, timeout=300, check=False
    )


def write_program(body):
    with open("program.py", "w") as file:
        file.write(START + textwrap.dedent(body).lstrip("\n"))


def verified(body, *options):
    """Return the status and the report for a program whose fifth line is the first of `body`."""
    write_program(body)
    recorded = tessera("--record", "dask.jsonl", *options, "program.py")
    assert recorded.returncode == 0, recorded.stderr
    run = tessera("--verify", "dask.jsonl", *options, "program.py", FAULT="1")
    return run.returncode, run.stderr


def lines_under(title, report):
    """Return the remarks of one section of a report, by the number of the line."""
    section = report.partition(f"\n{title}")[2].partition("\n\n")[0]
    _, *pieces = re.split(r"(?m)^  \S*program\.py:(\d+)", section)
    return dict(zip(map(int, pieces[::2]), pieces[1::2], strict=True))
