# SPDX-License-Identifier: Apache-2.0
"""Finds the programs that scripts/test-programs.sh installs."""

import shutil
from pathlib import Path

import pytest

INSTALLED = Path(__file__).resolve().parents[2] / "build/test-programs/bin"


def find_program(name):
    return shutil.which(name) or shutil.which(name, path=INSTALLED)


def needs_program(name):
    """Return a mark that skips a test, with the reason that scripts/skips.py expects."""
    reason = f"there is no {name}; run scripts/test-programs.sh"
    return pytest.mark.skipif(find_program(name) is None, reason=reason)
