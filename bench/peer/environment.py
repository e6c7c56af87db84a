# SPDX-License-Identifier: Apache-2.0
"""The environment variables of all Python contestants.

A variable that Tessera sets for itself, and that could help a peer too, belongs here.
"""

import os

# Dask mode shortens the time for which OpenBLAS's idle threads spin.
OF_CONTESTANTS = {"OPENBLAS_THREAD_TIMEOUT": "20"}
# Workers use all processors between them, so their libraries must not start further threads.
OF_WORKERS = {"OMP_NUM_THREADS": "1", "OPENBLAS_NUM_THREADS": "1", "MKL_NUM_THREADS": "1"}


def set_defaults(variables: dict[str, str]) -> None:
    """Set the variables that the user has not set, for this process and those that it starts."""
    for name, value in variables.items():
        os.environ.setdefault(name, value)
