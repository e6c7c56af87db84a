# SPDX-License-Identifier: Apache-2.0
"""Compares the records of Tessera with those of Dask."""

import pathlib
import pickle
import subprocess
import sys
from collections.abc import Iterator
from typing import Any

import numpy as np

KINDS = ("archive", "references", "zarr", "netcdf", "raster", "tiff", "source", "target")


def record(folder: pathlib.Path, arguments: list[str], *, with_tessera: bool) -> dict:
    """Run programs in a new process. Returns their choices and observations by kind and seed."""
    launcher = ["-m", "tessera"] if with_tessera else []
    command = [sys.executable, *launcher, "-m", "differential.record", folder / "out", *arguments]
    subprocess.run(command, cwd=pathlib.Path(__file__).parents[1], check=True, timeout=1500)
    is_tessera, records = pickle.loads((folder / "out").read_bytes())
    assert is_tessera == with_tessera
    return records


def difference(a: Any, b: Any) -> str | None:
    if not isinstance(a, np.ndarray) or not isinstance(b, np.ndarray):
        return None if repr(a) == repr(b) else f"{a!r:.500} != {b!r:.500}"
    if (a.shape, a.dtype.name) != (b.shape, b.dtype.name):
        return f"{a.shape} {a.dtype} != {b.shape} {b.dtype}"
    wrong = (a != b) & ((a == a) | (b == b))
    return (
        f"{np.sum(wrong)} of {a.size}: {a[wrong][:3]} != {b[wrong][:3]}" if np.any(wrong) else None
    )


def differences(theirs: dict, ours: dict) -> Iterator[str]:
    """A program that fails with Dask is compared as far as both have run."""
    if "error" in ours and "error" not in theirs:
        yield ours["error"]
    for name in sorted((theirs.keys() & ours.keys()) - {"error"}):
        if (text := difference(theirs[name], ours[name])) is not None:
            yield f"{name}: {text}"


def assert_same(expected: dict, actual: dict) -> None:
    assert actual.keys() == expected.keys()
    errors = [seen["error"] for _, seen in expected.values() if "error" in seen]
    assert len(errors) <= len(expected) / 2, f"most programs fail with Dask too: {errors}"
    lines = []
    for (kind, seed), (choices, ours) in actual.items():
        if found := list(differences(expected[kind, seed][1], ours)):
            lines += [f"{kind}:{seed}:{seed + 1} {choices}", *found[:3]]
    assert not lines, "\n".join(lines)
