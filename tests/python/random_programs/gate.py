# SPDX-License-Identifier: Apache-2.0
"""The short run of continuous integration, and the long run of scripts/check.sh."""

import concurrent.futures
import pathlib
import subprocess
import sys

from random_programs import campaign, chunkings, coverage
from random_programs.generating import Selection

SHORT_VALUES = [
    (range(40), Selection(engines=["usual"])),
    (range(120, 180), Selection(engines=["divided"])),
    (range(240, 250), Selection(engines=["workers"])),
]
SHORT_CHUNKS = range(20)
# One seed in so many is also used for each of these checks.
SIDE_CHECKS = {"chunks": 10, "chunks --small": 30, "draws": 30}
SIDE_SEEDS_MIN = 40  # because the check of chunks judges a share
BATCH_MAX = 2500  # programs, so that a run reports as it goes, and its processes end together


def run_short():
    """Return whether all short checks pass. They share their processes, which are slow to start."""
    faults = sum(campaign.run(seeds, selection) for seeds, selection in SHORT_VALUES)
    has_chunks_of_dask = chunkings.run(SHORT_CHUNKS, is_small=False)
    gaps = coverage.run()
    return has_chunks_of_dask and not faults and not gaps


def commands(seeds, jobs):
    """Return the command lines that together check all seeds."""
    size = min(-(-len(seeds) // jobs), BATCH_MAX)
    batches = [seeds[start : start + size] for start in range(0, len(seeds), size)]
    lines = [f"values {batch.start} {len(batch)}" for batch in batches]
    for check, share in SIDE_CHECKS.items():
        lines.append(f"{check} {seeds.start} {max(len(seeds) // share, SIDE_SEEDS_MIN)}")
    return [*lines, "coverage"]


def _passes(line):
    done = subprocess.run(
        [sys.executable, "-m", __package__, *line.split()],
        cwd=pathlib.Path(__file__).parents[1],
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        check=False,
    )
    print(f"== {line}\n{done.stdout}", flush=True)
    return done.returncode == 0


def run(seeds, jobs):
    """Print the output of each command, and return whether all have passed."""
    lines = commands(seeds, jobs)
    with concurrent.futures.ThreadPoolExecutor(jobs) as pool:
        verdicts = list(pool.map(_passes, lines))
    for line, passes in zip(lines, verdicts, strict=True):
        print(f"{line}: {'ok' if passes else 'FAILED'}")
    return all(verdicts)
