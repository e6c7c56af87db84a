# SPDX-License-Identifier: Apache-2.0
"""Finds which packages of requirements-workflows.txt are installed."""

import contextlib
import importlib.metadata
import re
from pathlib import Path

REQUIREMENTS = Path(__file__).with_name("requirements-workflows.txt")
NAMES = re.findall(r"^[\w-]+", REQUIREMENTS.read_text(), re.MULTILINE)


def installed():
    """Return the version of each package that is installed."""
    versions = {}
    for name in NAMES:
        with contextlib.suppress(importlib.metadata.PackageNotFoundError):
            versions[name] = importlib.metadata.version(name)
    return versions


def missing():
    return sorted({*NAMES} - {*installed()})
