# SPDX-License-Identifier: Apache-2.0
"""Run Dask's own tests of delayed calls, bags and data frames under `python -m tessera`.

The run fails if a test of the sample passes only on Dask and collection_failures.toml does not list
it, or if a listed test passes. The tests run in a network namespace that has only loopback. If the
machine cannot create one, the exit status is 77.
"""

import argparse
import importlib.util
import re
import signal
import subprocess
import sys
import tempfile
import tomllib
from pathlib import Path
from typing import NamedTuple

from isolation import HERE, ISOLATED, run_tests


class Part(NamedTuple):
    name: str
    paths: str  # a pattern for the start of a test's id
    share: float  # of the test functions, which are chosen by the hashes of their ids
    cases: int | None  # the most cases of one function


PARTS = (
    Part("Delayed calls", r"tests/test_delayed\.py", 1, None),
    Part("Bags", r"bag/|bytes/tests/test_local\.py", 1, None),
    Part("I/O of data frames", r"dataframe/(dask_expr/)?io/", 1, 2),
    Part("Other operations on data frames", r"dataframe/", 1 / 5, 1),
)
# These test Dask's own scheduler and workers.
LEFT_OUT = ("test_distributed.py", "test_diagnostics.py")


def part_of(test):
    return next((part for part in PARTS if re.match(part.paths, test)), None)


def file_of(test):
    return test.partition("::")[0]


def run(side, options, tests=None):
    """Run some tests, or the sample, and return their outcomes by their ids."""
    root = Path(importlib.util.find_spec("dask").origin).parent
    found = (one for one in root.rglob("test_*.py") if one.name not in LEFT_OUT)
    files = set(map(file_of, tests)) if tests else {str(one.relative_to(root)) for one in found}
    files = sorted(one for one in files if part_of(one) and re.search(options.files, one))
    job = {"side": side, "tests": tests, "scale": options.scale, "has_client": options.client}
    with tempfile.NamedTemporaryFile() as printed:
        words = "-p collection_plugin --assert=plain"
        return run_tests(job, root, files, words, Path(printed.name))


def passed(outcomes):
    return {test for test, entry in outcomes.items() if entry["outcome"] == "passed"}


def listed_failures():
    causes = tomllib.loads((HERE / "collection_failures.toml").read_text())["cause"]
    return {test for cause in causes for test in cause["tests"]}


def expected_to_pass(ours, listed, options):
    """Return the tests that pass on Dask. Only doubtful ones run there, unless all are asked for."""
    doubtful = sorted(ours.keys() - passed(ours) - listed)
    if options.baseline or any("::" not in test for test in doubtful):  # a file was not collected
        return passed(run("dask", options))
    theirs = passed(run("dask", options, doubtful)) if doubtful else set()
    return theirs | passed(ours) | (listed & ours.keys())


def print_table(counted, good):
    rows = {part.name: {one for one in counted if part_of(one) is part} for part in PARTS}
    for name, tests in (rows | {"Total": counted}).items():
        if tests:
            count = len(tests & good)
            print(f"| {name} | {count} | {len(tests)} | {1000 * count // len(tests) / 10} % |")


def parse_options():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--scale", type=float, default=1, help="multiply the shares of the sample")
    parser.add_argument("--files", default="", help="run only files whose path has this pattern")
    parser.add_argument("--client", action="store_true", help="compute on two workers")
    parser.add_argument("--baseline", action="store_true", help="run the whole sample on Dask too")
    return parser.parse_args()


def main():
    options = parse_options()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    if subprocess.run([*ISOLATED, "true"], check=False).returncode != 0:
        return 77
    ours, listed = run("tessera", options), listed_failures()
    counted, good = expected_to_pass(ours, listed, options), passed(ours)
    unlisted, repaired = counted - good - listed, listed & good
    for test in sorted(unlisted):
        entry = ours.get(test) or ours.get(file_of(test), {"error": "the test did not run"})
        print(f"FAILED {test}\n{entry.get('report') or entry['error']}\n")
    for test in sorted(repaired):
        print(f"PASSED {test}; remove it from collection_failures.toml")
    print_table(counted, good)
    return int(bool(unlisted or repaired or not good))


if __name__ == "__main__":
    sys.exit(main())
