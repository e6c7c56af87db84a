# SPDX-License-Identifier: Apache-2.0
"""Selects the package that is tested, and its mode.

conftest.py imports this module before any that imports Tessera. Unless run.sh has selected a build,
it rebuilds what has changed in build/test. It turns on Dask mode unless pytest was given --direct.
"""

import importlib.util
import os
import subprocess
import sys

import folders

BUILD = folders.SOURCE / "build/test"
SITE = BUILD / "site/python-env"


def rebuild() -> None:
    if not (BUILD / "build.ninja").exists():
        sys.exit("There is no build to test. Run `sh scripts/test.sh` once.")
    for words in (
        ["cmake", "--build", BUILD, "--target", "python_package"],
        [sys.executable, folders.HELPERS / "unpack.py", BUILD, SITE],
    ):
        done = subprocess.run(words, check=False, capture_output=True, text=True)
        if done.returncode != 0:
            sys.exit(done.stdout + done.stderr)


def use_build() -> None:
    sys.dont_write_bytecode = True
    sys.path.insert(1, str(SITE))
    os.environ.update(
        PYTHONPATH=str(SITE),
        PYTHONDONTWRITEBYTECODE="1",
        TESSERA_BIN=str(BUILD / "bin"),
        OPENBLAS_NUM_THREADS="1",
        NUMBA_OPT="0",
    )


def select_mode() -> None:
    # The processes of pytest-xdist inherit the environment, but not the command line.
    if "PYTEST_XDIST_WORKER" not in os.environ:
        os.environ["TESTS_MODE"] = "direct" if "--direct" in sys.argv else "dask"
    if os.environ["TESTS_MODE"] == "dask":
        from tessera._compat.dask import modules

        modules.install()


if importlib.util.find_spec("tessera") is None:
    rebuild()
    use_build()
select_mode()
