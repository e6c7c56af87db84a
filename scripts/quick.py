#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Rebuilds build/test and runs a part of the tests. Run scripts/test.sh once before.

By default, it selects the tests that mention what has changed since REVISION, and runs the closest
ones first. It starts no further Python test when two minutes are nearly over, and says so.
"""

import argparse
import pathlib
import re
import subprocess
import sys
import time
from collections import Counter, defaultdict

ROOT = pathlib.Path(__file__).resolve().parent.parent
SECONDS_MAX = 100  # which leaves time for the last test to end
C_TESTS_MAX = 24
DEFINITION = re.compile(r"^(?:(?: *def|class) )?([a-zA-Z]\w+)[(:]", re.M)
HUNK = re.compile(r"^@@ \S+ \+(\d+)(?:,(\d+))? @@", re.M)
OF_THE_PACKAGE = ("test_docstrings", "test_public_names")  # which check every public name

PYTHON_MODES = [((), "not thorough"), (("--direct",), "direct and not thorough")]
QUICK_LABELS = "unit|api|examples|fuzz|race"


def git(*words: str) -> str:
    return subprocess.check_output(["git", *words], cwd=ROOT, text=True, errors="replace")


def changed_files(revision: str) -> list[str]:
    names = git("diff", "--name-only", revision) + git("ls-files", "--others", "--exclude-standard")
    sources = (".c", ".def", ".h", ".py")
    return [
        name for name in names.splitlines() if name.endswith(sources) and (ROOT / name).exists()
    ]


def weighted_names(path: str, revision: str) -> dict[str, float]:
    """Return the names that a file defines. Those whose definitions have changed weigh more."""
    text = (ROOT / path).read_text("utf-8")
    starts = [(text.count("\n", 0, one.start()) + 1, one[1]) for one in DEFINITION.finditer(text)]
    names = {name: 1.0 for _, name in starts}
    for first, count in HUNK.findall(git("diff", "-U0", revision, "--", path)):
        before = [name for line, name in starts if line <= int(first)]
        inside = [name for line, name in starts if 0 < line - int(first) < int(count or 1)]
        names |= dict.fromkeys(before[-1:] + inside, 100.0)
    return names | {name.removeprefix("tess_"): weight for name, weight in names.items()}


def closest(tests: list[pathlib.Path], changed: list[str], revision: str) -> list[pathlib.Path]:
    """Order the tests that concern the changed files. A name counts more if few tests have it."""
    words = {test: Counter(re.findall(r"\w+", test.read_text("utf-8"))) for test in tests}
    scores: dict[pathlib.Path, float] = defaultdict(float)
    for path in changed:
        source = ROOT / path
        topics = {source.stem.strip("_"), source.parent.name.strip("_")}
        for test in tests:
            topic = test.stem.removeprefix("test_")
            scores[test] += 1000 * (test == source) + 10 * (topic in topics)
            scores[test] += 2 * (test.stem in OF_THE_PACKAGE and path.startswith("python/"))
            scores[test] += 5 * len(topics & set(topic.split("_")))
        if source.stem.startswith("test_"):
            continue
        names = weighted_names(path, revision) | dict.fromkeys(topics, 10.0)
        for name, weight in names.items():
            users = [test for test in tests if name in words[test]]
            for test in users:
                scores[test] += weight * min(words[test][name], 5) / (5 * len(users))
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
    c_tests = closest(sorted(suites), in_c, revision)
    python_tests = []
    if not all(path.startswith("tests/") for path in in_c) or len(in_c) < len(changed):
        found = closest(sorted(ROOT.glob("tests/python/test_*.py")), changed, revision)
        python_tests = [test.name for test in found] or ["test_array.py"]

    names = [f"{test.parent.name}.{test.stem.removeprefix('test_')}" for test in c_tests]
    if left := names[C_TESTS_MAX:]:
        print("These C tests are less close, and will not run:", *left)
        del names[C_TESTS_MAX:]
    run("cmake", "--preset", "test", "--log-level=WARNING")  # which finds new files
    run(
        "cmake",
        "--build",
        "--preset",
        "test",
        "--target",
        "python_package",
        *["suites"] * bool(names),
    )
    if names:
        run("ctest", "--preset", "test", "-R", f"^({'|'.join(map(re.escape, names))})$")
    for options, marks in PYTHON_MODES if python_tests else ():
        seconds = max(10, round(start + SECONDS_MAX - time.monotonic()))
        selection = f"--seconds={seconds}", "-m", marks, *python_tests
        run("sh", "tests/python/run.sh", *options, "build/test", *selection)


def run_suites() -> None:
    run("cmake", "--build", "--preset", "test")
    run("ctest", "--preset", "test", "--progress", "-L", QUICK_LABELS)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("revision", nargs="?", default="HEAD", metavar="REVISION")
    parser.add_argument("--suites", action="store_true", help="run the quick C suites instead")
    options = parser.parse_args()
    if options.suites:
        run_suites()
    else:
        run_changed(options.revision)
