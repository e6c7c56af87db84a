# SPDX-License-Identifier: Apache-2.0
"""Finds the programs that the tests of integrations need."""

import shutil

import folders

INSTALLED = folders.SOURCE / "build/test-programs/bin"


def find_program(name):
    path = shutil.which(name) or shutil.which(name, path=INSTALLED)
    assert path, f"there is no {name}; `sh scripts/check.sh integrations` installs it"
    return path
