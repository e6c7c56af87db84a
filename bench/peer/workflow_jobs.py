# SPDX-License-Identifier: Apache-2.0
"""Runs the workflows that tessera-bench names (bench/suite_workflows.c).

Each run is a new process of workflow_programs.py, which Tessera's side starts with
`python -m tessera`. Tessera's results are compared with Dask's in the second run of a row.
"""

import os
import subprocess
import sys
from pathlib import Path

import workflow_packages
from peer import (
    IS_TESSERA,
    SIZE,
    THREADS,
    find_built_package,
    need,
    serve_sources,
    shared_room,
    tell,
)

HERE = Path(__file__).parent
PREFIXES = {"dask": [], "tessera": ["-m", "tessera"]}
WARM_UP_SIZE = 1
TOLERANCE = 1e-4  # relative to the largest element of each result


def python(*arguments):
    """Return the last line that a new interpreter prints, or raise the last line of its errors."""
    command = [sys.executable, *map(str, arguments)]
    run = subprocess.run(
        command, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False
    )
    if run.returncode != 0:
        raise RuntimeError(
            run.stderr.strip().rpartition("\n")[2] or f"exit status {run.returncode}"
        )
    return run.stdout.strip().rpartition("\n")[2]


def write_inputs(room):
    for size in {WARM_UP_SIZE, SIZE}:
        python(HERE / "workflow_inputs.py", room / str(size), size)


def results_file(room, library, name):
    return room / f"{library}-{name}.npz"


def run_workflow(room, library, name):
    folders = room / str(WARM_UP_SIZE), room / str(SIZE)
    program = HERE / "workflow_programs.py"
    return python(*PREFIXES[library], program, name, *folders, results_file(room, library, name))


def compare(room, name):
    np = need("numpy")
    if not results_file(room, "dask", name).exists():  # Dask is not a contestant
        run_workflow(room, "dask", name)
    with (
        np.load(results_file(room, "tessera", name)) as ours,
        np.load(results_file(room, "dask", name)) as theirs,
    ):
        for i, (found, expected) in enumerate(zip(ours.values(), theirs.values(), strict=True)):
            if found.shape != expected.shape:
                raise ValueError(f"result {i} has the shape {found.shape}, not {expected.shape}")
            limit = TOLERANCE * np.nanmax(abs(expected))
            if not np.allclose(found, expected, 0, limit, equal_nan=True):
                raise ValueError(f"result {i} differs from Dask's by more than {limit:.3g}")


class Runner:
    def __init__(self, room):
        self.room, self.name, self.count = room, None, 0

    def __call__(self, name):
        self.count = self.count + 1 if name == self.name else 1
        self.name = name
        answer = run_workflow(self.room, "tessera" if IS_TESSERA else "dask", name)
        if IS_TESSERA and self.count == 2:
            compare(self.room, name)
        return answer


def main():
    if missing := workflow_packages.missing():
        tell(
            "absent",
            f"{workflow_packages.REQUIREMENTS.name} is not installed: {', '.join(missing)}",
        )
        return
    os.sched_setaffinity(0, sorted(os.sched_getaffinity(0))[:THREADS])
    os.environ.pop("TESSERA_SCHEDULER", None)
    if IS_TESSERA:
        find_built_package()
    try:
        room = shared_room("workflows", write_inputs)
    except RuntimeError as error:
        tell("failed", f"the inputs cannot be written: {error}")
        sys.exit(1)
    serve_sources(Runner(room))


if __name__ == "__main__":
    main()
