# SPDX-License-Identifier: Apache-2.0
"""Finds which packages of a suite with an environment of its own are installed."""

import contextlib
import importlib.metadata
import re
from pathlib import Path

SUITES = ("workflows", "jobs")


def requirements(suite: str) -> Path:
    return Path(__file__).with_name(f"requirements-{suite}.txt")


def required(suite: str) -> list[str]:
    return re.findall(r"^[\w-]+", requirements(suite).read_text(), re.MULTILINE)


def installed(suite: str) -> dict[str, str]:
    """Return the version of each package that is installed."""
    versions = {}
    for name in required(suite):
        with contextlib.suppress(importlib.metadata.PackageNotFoundError):
            versions[name] = importlib.metadata.version(name)
    return versions


def missing(suite: str) -> list[str]:
    return sorted({*required(suite)} - {*installed(suite)})
