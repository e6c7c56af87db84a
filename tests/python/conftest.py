# SPDX-License-Identifier: Apache-2.0
"""Fixtures that all tests may use, and the option --seconds."""

import time

import pytest
from calling import log  # noqa: F401
from places import anywhere, cluster  # noqa: F401

START = time.monotonic()


def pytest_addoption(parser):
    parser.addoption("--seconds", type=float, help="start no further test after this time")


def pytest_runtest_protocol(item):
    seconds = item.config.getoption("seconds")
    if seconds is not None and time.monotonic() - START > seconds:
        left = item.session.items[item.session.items.index(item) :]
        files = " ".join(dict.fromkeys(test.path.name for test in left))
        status = int(item.session.testsfailed > 0)
        pytest.exit(f"the time is over; {len(left)} tests have not run, in {files}", status)
