# SPDX-License-Identifier: Apache-2.0
"""A plug-in of pytest for Dask's own array tests. It counts their failures by cause.

A cause is found by patterns of the test's name and its error. The first one that fits counts, and a
failure that fits none is listed.
"""

import collections
import re

import pytest

KINDS = {}

failures = collections.defaultdict(list)


def kind_of(test, error):
    text = f"{test.split('::')[-1].split('[')[0].removeprefix('test_')} {' '.join(error.split())}"
    fitting = (kind for kind, patterns in KINDS.items() if re.search("|".join(patterns), text))
    return next(fitting, "unexplained")


@pytest.fixture
def xfail():
    """Dask does not install the file that defines this fixture."""
    return lambda reason="", **unused: pytest.xfail(reason)


def pytest_collection_modifyitems(items):
    marks = "slow", "network", "xfail"
    items[:] = [item for item in items if not any(map(item.get_closest_marker, marks))]


def pytest_runtest_logreport(report):
    if report.failed:
        error = getattr(getattr(report.longrepr, "reprcrash", None), "message", "")
        failures[kind_of(report.nodeid, error)].append(report.nodeid)


def pytest_terminal_summary(terminalreporter):
    for test in failures.get("unexplained", ()):
        terminalreporter.line(f"unexplained: {test}")
    for kind, tests in sorted(failures.items(), key=lambda pair: -len(pair[1])):
        terminalreporter.line(f"| {len(tests)} | {kind} |")
