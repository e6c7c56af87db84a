#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Rebuilds build/test and runs a part of the tests. Run scripts/test.sh once before.

By default, it selects the tests that mention what has changed since REVISION, and runs the closest
ones first. It starts no further Python test when two minutes are nearly over, and says so.
"""

import argparse
import collections
import pathlib
import re
import subprocess
import sys
import time

ROOT = pathlib.Path(__file__).resolve().parent.parent
SECONDS_MAX = 100  # which leaves time for the last test to end
C_TESTS_MAX, PYTHON_TESTS_MAX = 8, 8
DEFINITION = re.compile(r"^(?:(?: *def|class) )?([a-zA-Z]\w+)[(:]", re.M)
HUNK = re.compile(r"^@@ .* @@ (?:def |class )?(\w+)", re.M)

QUICK_LABELS = "unit|api|examples|fuzz|race"
QUICK_TOPICS = """array calls client create index join map_blocks masked public_names random requests
    routines scan select shape sort take tasks xarray zarr"""


def git(*words: str) -> str:
    return subprocess.check_output(["git", *words], cwd=ROOT, text=True, errors="replace")


def changed_files(revision: str) -> list[str]:
    names = git("diff", "--name-only", revision) + git("ls-files", "--others", "--exclude-standard")
    sources = (".c", ".def", ".h", ".py")
    return [name for name in names.splitlines() if name.endswith(sources) and (ROOT / name).exists()]


def weighted_names(path: str, revision: str) -> dict[str, float]:
    """Return the names that a file defines. Those whose definitions have changed weigh more."""
    names = dict.fromkeys(DEFINITION.findall((ROOT / path).read_text("utf-8")), 1.0)
    names |= dict.fromkeys(HUNK.findall(git("diff", "-U0", revision, "--", path)), 10.0)
    return names | {name.removeprefix("tess_"): weight for name, weight in names.items()}


def closest(tests: list[pathlib.Path], changed: list[str], revision: str) -> list[pathlib.Path]:
    """Order the tests that concern the changed files. A name counts more if few tests have it."""
    words = {test: set(re.findall(r"\w+", test.read_text("utf-8"))) for test in tests}
    scores: dict[pathlib.Path, float] = collections.defaultdict(float)
    for path in changed:
        source = ROOT / path
        topics = {source.stem.strip("_"), source.parent.name.strip("_")}
        for test in tests:
            topic = test.stem.removeprefix("test_")
            scores[test] += 1000 * (test == source) + 10 * (topic in topics)
            scores[test] += 5 * len(topics & set(topic.split("_")))
        if source.stem.startswith("test_"):
            continue
        names = weighted_names(path, revision) | dict.fromkeys(topics, 10.0)
        for name, weight in names.items():
            users = [test for test in tests if name in words[test]]
            for test in users:
                scores[test] += weight / len(users)
    return sorted((test for test in tests if scores[test]), key=lambda test: -scores[test])


def run(*words: str) -> None:
    print("+", *words, flush=True)
    if status := subprocess.call(words, cwd=ROOT):
        sys.exit(status)


def run_changed(revision: str) -> None:
    start = time.monotonic()
    if not (changed := changed_files(revision)):
        sys.exit(f"quick.py: no source differs from {revision}; name an earlier revision")
    in_c = [path for path in changed if not path.endswith(".py") and not path.startswith("python/")]
    suites = [*ROOT.glob("tests/unit/test_*.c"), *ROOT.glob("tests/api/test_*.c")]
    c_tests = closest(sorted(suites), in_c, revision)[:C_TESTS_MAX]
    python_tests = []
    if not all(path.startswith("tests/") for path in in_c) or len(in_c) < len(changed):
        found = closest(sorted(ROOT.glob("tests/python/test_*.py")), changed, revision)
        python_tests = [test.name for test in found[:PYTHON_TESTS_MAX]] or ["test_array.py"]

    targets = [f"{test.parent.name}_{test.stem}" for test in c_tests]
    run("cmake", "--preset", "test", "--log-level=WARNING")  # which finds new files
    run("cmake", "--build", "--preset", "test", "--target", "python_package", *targets)
    if targets:
        names = "|".join(target.replace("_test_", r"\.", 1) for target in targets)
        run("ctest", "--preset", "test", "-R", f"^({names})$")
    if python_tests:
        seconds = max(10, round(start + SECONDS_MAX - time.monotonic()))
        run("sh", "tests/python/run.sh", "build/test", f"--seconds={seconds}", *python_tests)


def run_suites() -> None:
    run("cmake", "--build", "--preset", "test")
    run("ctest", "--preset", "test", "--progress", "-L", QUICK_LABELS)
    run("sh", "tests/python/run.sh", "build/test", *(f"test_{x}.py" for x in QUICK_TOPICS.split()))


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("revision", nargs="?", default="HEAD", metavar="REVISION")
    parser.add_argument("--suites", action="store_true", help="run the quick suites instead")
    options = parser.parse_args()
    if options.suites:
        run_suites()
    else:
        run_changed(options.revision)
