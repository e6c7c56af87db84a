# SPDX-License-Identifier: Apache-2.0
"""Runs programs, and pickles their choices and observations.

python [-m tessera] -m differential.record OUTPUT KIND:FIRST:STOP... [--client] [--resume]
"""

import argparse
import contextlib
import gc
import importlib
import pathlib
import pickle
import tempfile
import warnings

import dask

from differential.case import IS_TESSERA, Case

MODULES = {
    "archive": "archives",
    "references": "archives",
    "zarr": "writes",
    "netcdf": "writes",
    "raster": "images",
    "tiff": "images",
    "source": "settings",
    "target": "settings",
}


def run_program(kind: str, seed: int, has_client: bool) -> tuple[dict, dict]:
    program = getattr(importlib.import_module(f"differential.{MODULES[kind]}"), kind)
    case = Case(f"{kind} {seed}", has_client)
    with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder):
        try:
            program(case)
        except Exception as error:  # the comparison decides whether it is expected
            case.seen["error"] = f"{type(error).__name__}: {error}"[:300]
        gc.collect(1)
    return case.choices, case.seen


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("output", type=pathlib.Path)
    parser.add_argument("seeds", nargs="+", metavar="KIND:FIRST:STOP")
    parser.add_argument("--client", action="store_true")
    parser.add_argument("--resume", action="store_true")
    arguments = parser.parse_args()
    warnings.simplefilter("ignore")
    dask.config.set({"array.resume": arguments.resume})
    records = {}
    with contextlib.ExitStack() as stack:
        if arguments.client:
            from dask.distributed import Client

            stack.enter_context(
                Client(n_workers=2, threads_per_worker=1, host="127.0.0.1", dashboard_address=None)
            )
        elif not IS_TESSERA:  # Dask's threads race on shared chunks
            dask.config.set(scheduler="synchronous")
        for kind, first, stop in (one.split(":") for one in arguments.seeds):
            for seed in range(int(first), int(stop)):
                records[kind, seed] = run_program(kind, seed, arguments.client)
    arguments.output.write_bytes(pickle.dumps((IS_TESSERA, records)))


if __name__ == "__main__":
    main()
