# SPDX-License-Identifier: Apache-2.0
"""Run the tests of libraries on Dask and under `python -m tessera`, and write the manual's table.

CHECKOUTS has one folder, named as in library_list.py, for each library whose installed package
lacks its tests. Only the tests are used; the libraries must be installed. Outcomes are logged in
CHECKOUTS/results, and those on Dask are reused until a version or the selection changes. The tests
run in a network namespace that has only loopback, which needs `unshare` and `ip`. Packages in
CHECKOUTS/NAME/packages take precedence over the installed ones for that library, on both sides.
"""

import argparse
import collections
import contextlib
import hashlib
import importlib.util
import json
import os
import re
import signal
import subprocess
import sys
import tempfile
from importlib.metadata import version
from pathlib import Path

from library_causes import cause_of
from library_list import SUITES

HERE = Path(__file__).resolve().parent
PAGE = HERE.parents[2] / "docs/migrating/libraries.md"
TIMEOUT_S = 90
UNSHARE = ["unshare", "--net", *(["--map-root-user"] if os.getuid() else [])]
ISOLATED = [*UNSHARE, "sh", "-c", 'ip link set lo up && exec "$@"', "sh"]
PYTEST = f"""-m pytest -q -c /dev/null --tb=short --disable-warnings --continue-on-collection-errors
    -p no:cacheprovider -p library_plugin -p pytest_mock -p pytest_timeout --timeout={TIMEOUT_S}"""


def read_log(path):
    """Return the last entry for each test."""
    lines = path.read_text().splitlines() if path.exists() else []
    return {entry["id"]: entry for entry in map(json.loads, lines)}


def environment(scratch, packages):
    kept = {key: value for key, value in os.environ.items() if not key.lower().endswith("_proxy")}
    return kept | {
        "ICECHUNK_XARRAY_BACKENDS_TESTS": "1",
        "LIBRARY_JOB": str(scratch / "job.json"),
        "MPLBACKEND": "agg",
        "OMP_NUM_THREADS": "1",
        "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1",
        "PYTHONHASHSEED": "0",
        "PYTHONPATH": os.pathsep.join(
            filter(None, [str(HERE), str(packages), kept.get("PYTHONPATH")])
        ),
        "TMPDIR": str(scratch),
    }


def run_isolated(command, scratch, packages, output):
    """Run a command, and then end the processes that it left behind."""
    process = subprocess.Popen(
        [*ISOLATED, *command],
        cwd=scratch,
        env=environment(scratch, packages),
        stdout=output,
        stderr=output,
        start_new_session=True,
    )
    try:
        process.wait()
    finally:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)


class Library:
    def __init__(self, name, checkouts):
        self.name, self.suite, self.checkouts = name, SUITES[name], checkouts
        self.version = version(self.suite.distribution)
        self.packages = checkouts / name / "packages"
        own = "".join(sorted(one.name for one in self.packages.glob("*.dist-info")))
        stamp = hashlib.sha256(
            f"{self.suite}{self.version}{version('dask')}{own}".encode()
        ).hexdigest()
        self.baseline = checkouts / "results" / f"{name}.dask-{stamp[:8]}.jsonl"
        self.outcomes = checkouts / "results" / f"{name}.tessera.jsonl"

    def root(self):
        """Return the folder to run in. A checkout's own copy of the library must not be in it."""
        if self.suite.package:
            return Path(importlib.util.find_spec(self.suite.package).origin).parent
        tests = (self.checkouts / self.name / self.suite.folder / "tests").resolve(strict=True)
        root = self.checkouts / "results" / self.name
        root.mkdir(exist_ok=True)
        (root / "tests").unlink(missing_ok=True)
        (root / "tests").symlink_to(tests)
        return root

    def run(self, side, tests=None):
        """Run some tests, or the sample, and start again after each crash. Return the log."""
        root = self.root()
        files = sorted({one.split("::")[0] for one in tests}) if tests else self.suite.files.split()
        command = [sys.executable, *(["-m", "tessera"] if side == "tessera" else [])]
        command += [*PYTEST.split(), *self.suite.options.split()]
        command += [f"--rootdir={root}", f"--confcutdir={root}", *(root / one for one in files)]
        printed = self.checkouts / "results" / f"{self.name}.{side}.txt"
        with tempfile.TemporaryDirectory() as folder, printed.open("w") as output:
            scratch, done = Path(folder), {}
            log = scratch / "log.jsonl"
            job = dict(suite=self.name, side=side, tests=tests, log=str(log), timeout_s=TIMEOUT_S)
            while True:
                (scratch / "job.json").write_text(json.dumps(job | {"done": list(done)}))
                run_isolated(command, scratch, self.packages, output)
                before, done = done, read_log(log)
                if not done:
                    raise RuntimeError(f"no test of {self.name} ran; see {printed}")
                if all(done[one]["outcome"] != "crashed" for one in done.keys() - before.keys()):
                    return log.read_text()

    def counted(self):
        """Return the tests that use Dask and pass on it."""
        entries = read_log(self.baseline).values()
        return [one["id"] for one in entries if one["outcome"] == "passed" and "uses_dask" in one]

    def failures(self):
        """Return the entries of counted tests that did not pass. A skipped test is one of them."""
        log, absent = read_log(self.outcomes), {"outcome": "not collected"}
        entries = [
            log.get(one, log.get(one.split("::")[0], absent)) | {"id": one}
            for one in self.counted()
        ]
        return [one for one in entries if one["outcome"] != "passed"]

    def measure(self, only_failed, pattern):
        tests = [one["id"] for one in self.failures()] if only_failed else self.counted()
        if tests := [one for one in tests if re.search(pattern, one)]:
            kept = [one for key, one in read_log(self.outcomes).items() if key not in tests]
            lines = self.run("tessera", tests)
            self.outcomes.write_text("".join(json.dumps(one) + "\n" for one in kept) + lines)

    def row(self):
        total = len(self.counted())
        passed = total - len(self.failures())
        share = f"{1000 * passed // max(total, 1) / 10} %"
        return (
            f"| {self.name} | {self.version} | {self.suite.cases} | {passed} | {total} | {share} |"
        )


def cause_rows(libraries):
    counts = collections.defaultdict(collections.Counter)
    for library in libraries:
        for entry in library.failures():
            counts[cause_of(library.name, entry)][library.name] += 1
    for cause, found in sorted(counts.items(), key=lambda pair: -pair[1].total()):
        yield f"| {cause} | {', '.join(f'{name} {count}' for name, count in found.items())} |"


def write_page(libraries):
    """Replace the rows of the two tables, which are found by their first headings."""
    text = PAGE.read_text()
    tables = {"Library": [one.row() for one in libraries], "Cause": cause_rows(libraries)}
    for heading, rows in tables.items():
        start, end = re.search(rf"\n\| {heading} \|.*\n.*\n((\|.*\n)*)", text).span(1)
        text = text[:start] + "".join(f"{row}\n" for row in rows) + text[end:]
    PAGE.write_text(text)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("checkouts", type=Path, metavar="CHECKOUTS")
    parser.add_argument("names", nargs="*", help="run these libraries, and leave the manual alone")
    parser.add_argument("--failed", action="store_true", help="rerun only the tests that failed")
    parser.add_argument("--match", default="", help="run only tests whose id has this pattern")
    parser.add_argument("--no-run", action="store_true", help="use the logged outcomes on Tessera")
    parser.add_argument("--list", action="store_true", help="print each failure with its error")
    options = parser.parse_args()
    if unknown := set(options.names) - set(SUITES):
        parser.error(f"there is no suite {unknown.pop()}; choose from {', '.join(SUITES)}")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    (options.checkouts / "results").mkdir(exist_ok=True)
    libraries = [Library(name, options.checkouts.resolve()) for name in options.names or SUITES]
    for library in libraries:
        if not library.baseline.exists():
            library.baseline.write_text(library.run("dask"))
        if not options.no_run:
            library.measure(options.failed, options.match)
        for entry in library.failures() if options.list else ():
            print(entry["id"], " ".join(entry.get("error", entry["outcome"]).split())[:200])
        print(library.row(), flush=True)
    if not options.names:
        write_page(libraries)


if __name__ == "__main__":
    main()
