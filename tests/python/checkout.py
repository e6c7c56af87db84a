# SPDX-License-Identifier: Apache-2.0
"""Makes plain `pytest FOLDER` test the package of this checkout, as run.sh does.

conftest.py imports this module before any that imports Tessera. It rebuilds what has changed in
build/test, and turns on Dask mode unless the command line has --direct. It does nothing if
Tessera can already be imported, as under run.sh, which can select other builds and environments.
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
    if "--direct" not in sys.argv:
        from tessera._compat.dask import modules

        modules.install()


if importlib.util.find_spec("tessera") is None:
    rebuild()
    use_build()
