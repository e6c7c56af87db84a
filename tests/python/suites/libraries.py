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
import hashlib
import importlib.util
import json
import re
import signal
from importlib.metadata import version
from pathlib import Path

from isolation import read_log, run_tests
from library_causes import cause_of
from library_list import SUITES

PAGE = Path(__file__).resolve().parents[3] / "docs/migrating/libraries.md"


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
        """Run some tests, or the sample, and return the log."""
        files = sorted({one.split("::")[0] for one in tests}) if tests else self.suite.files.split()
        printed = self.checkouts / "results" / f"{self.name}.{side}.txt"
        job = {"suite": self.name, "side": side, "tests": tests}
        options = f"-p library_plugin {self.suite.options}"
        done = run_tests(job, self.root(), files, options, printed, self.packages)
        return "".join(json.dumps(one) + "\n" for one in done.values())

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
