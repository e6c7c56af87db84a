# SPDX-License-Identifier: Apache-2.0
"""Runs the workflows that tessera-bench names (bench/suite_workflows.c).

Each run is a new process of workflow_programs.py, which Tessera's side starts with
`python -m tessera`. Tessera's results are compared with Dask's in the second run of a row.
"""

from peer import SIZE, need
from two_sides import HERE, PREFIXES, TOLERANCE, python, serve_suite

WARM_UP_SIZE = 1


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


if __name__ == "__main__":
    serve_suite("workflows", run_workflow, compare, write_inputs)
