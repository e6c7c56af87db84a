# SPDX-License-Identifier: Apache-2.0
"""Runs the programs of a suite with `--record` and `--verify`, and prints one line for each.

usage: python verify_suites.py (jobs | workflows) [--client] [NAME]...

Use the suite's environment (scripts/bench-peers.sh), with Tessera installed or on PYTHONPATH. The
reports of programs whose results are not all equal are printed too. The exit status is 1 if a result
differs or a program fails.
"""

import os
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

HERE = Path(__file__).parent
INCONCLUSIVE = 3
WORKFLOW_SIZES = 1, 8  # of the warm-up and of the run, as in suite_workflows.c
NAME_PATTERNS = {
    "jobs": r'(?:JOB|ON_THREADS)\("([a-z-]+)",',
    "workflows": r'ROW\("[a-z-]+", "(\w+)"',
}


def python(*arguments: object) -> subprocess.CompletedProcess[str]:
    command = [sys.executable, *map(str, arguments)]
    return subprocess.run(command, capture_output=True, text=True, check=False)


def jobs(room: Path, names: list[str], workers: int) -> Iterator[tuple[str, list[object]]]:
    for name in names:
        folders = room / "warm-up", room / "inputs"
        python(HERE / "file_inputs.py", name, *folders, 1).check_returncode()
        yield name, [HERE / "file_timing.py", name, workers, *folders, room / "out"]
        for folder in folders:
            shutil.rmtree(folder)


def workflows(room: Path, names: list[str], workers: int) -> Iterator[tuple[str, list[object]]]:
    if workers:
        sys.exit("verify_suites.py: the workflows run only on threads")
    folders = [room / str(size) for size in WORKFLOW_SIZES]
    for folder, size in zip(folders, WORKFLOW_SIZES, strict=True):
        python(HERE / "workflow_inputs.py", folder, size).check_returncode()
    for name in names:
        yield name, [HERE / "workflow_programs.py", name, *folders, room / "results.npz"]


def verify(room: Path, name: str, program: list[object]) -> bool:
    """Print the verdict on a program, and return whether nothing differs."""
    for option in "--record", "--verify":
        shutil.rmtree(room / "out", ignore_errors=True)
        run = python("-m", "tessera", option, room / "recording.jsonl", *program)
        if run.returncode != 0:
            break
    report = run.stderr.rpartition("Tessera verification: ")[2]
    largest = re.search(r"^  (\S+) \(relative\) at ", report, re.MULTILINE)
    headline = report.partition("\n")[0] + (f" (within {largest[1]})" if largest else "")
    print(f"{name:28}{report if run.returncode else headline}", flush=True)
    return run.returncode in (0, INCONCLUSIVE)


def main(suite: str, *words: str) -> int:
    os.environ.pop("TESSERA_SCHEDULER", None)
    rows = (HERE.parent / f"suite_{suite}.c").read_text()
    names = [x for x in words if x != "--client"] or re.findall(NAME_PATTERNS[suite], rows)
    with tempfile.TemporaryDirectory() as folder:
        room, workers = Path(folder), 2 if "--client" in words else 0
        programs = {"jobs": jobs, "workflows": workflows}[suite](room, names, workers)
        passed = [verify(room, name, program) for name, program in programs]
    return 0 if all(passed) else 1


if __name__ == "__main__":
    if len(sys.argv) < 2 or sys.argv[1] not in NAME_PATTERNS:
        sys.exit(__doc__)
    sys.exit(main(*sys.argv[1:]))
