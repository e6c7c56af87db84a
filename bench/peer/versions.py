# SPDX-License-Identifier: Apache-2.0
#
# Prints the versions of what the peers stand on, as JSON; what is not installed is left out.

import contextlib
import importlib.metadata
import json
import platform
import re
import shutil
import subprocess

import suite_packages

versions = {"Python": platform.python_version()}
titles = {
    "NumPy": "numpy",
    "Dask": "dask",
    "Dask distributed": "distributed",
    "Frisky": "frisky",
    "dask-array": "dask-array",
    "mpi4py": "mpi4py",
    "pyFFTW": "pyfftw",
    "SciPy": "scipy",
    "zarr-python": "zarr",
    "h5py": "h5py",
    "TensorStore": "tensorstore",
    "xarray": "xarray",
    "flox": "flox",
    "JAX": "jax",
    "Numba": "numba",
    "Celery": "celery",
    "redis (Python)": "redis",
}
for title, name in titles.items():
    with contextlib.suppress(importlib.metadata.PackageNotFoundError):
        versions[title] = importlib.metadata.version(name)
for suite in suite_packages.SUITES:
    if not suite_packages.missing(suite):  # this is the environment of that suite
        versions |= {
            name: text
            for name, text in suite_packages.installed(suite).items()
            if name not in titles.values()
        }
for title, program in (("Open MPI", "mpirun"), ("Redis", "redis-server"), ("CDO", "cdo")):
    if shutil.which(program):
        answer = subprocess.run([program, "--version"], capture_output=True, text=True, check=False)
        number = re.search(r"\d+(\.\d+)+", answer.stdout)
        versions[title] = number.group() if number else "unknown"
print(json.dumps(versions))
