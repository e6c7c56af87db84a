# SPDX-License-Identifier: Apache-2.0
"""After a process is killed during a write, the store is right, or there was an error and no damage."""

import json
import subprocess
import sys

import killed_writer
import numpy as np
import pytest
import tessera.array  # noqa: F401
import xarray as xr
import zarr
from daemons import PATIENCE, Daemons, until
from killed_writer import CHUNKS, OLD_ROWS, VALUES, dataset
from test_minio import bucket, minio, pytestmark  # noqa: F401
from test_worker_buckets import options  # noqa: F401

KINDS = ["new", "region", "append", "deferred", "tree"]


def prepare(kind, location, given):
    """Write the earlier data, and return the elements that the write is going to replace."""
    before = np.zeros_like(VALUES)
    if kind in ("region", "append"):
        before = -VALUES if kind == "region" else before
        before[:OLD_ROWS] = VALUES[:OLD_ROWS]
        old = dataset(before if kind == "region" else before[:OLD_ROWS])
        old.to_zarr(location, encoding={"v": {"chunks": CHUNKS}}, storage_options=given)
    return before


def elements(location, name, given):
    """A worker may still be writing a chunk, which fsspec's local files do not hide."""
    try:
        return [zarr.open_array(location, path=name, mode="r", storage_options=given)[:]]
    except RuntimeError:
        return None


@pytest.mark.thorough
@pytest.mark.parametrize("victim", ["worker", "scheduler", "journaled scheduler", "client"])
@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("place", ["directory", "bucket", "fsspec"])
def test_a_process_is_killed(tmp_path, options, place, kind, victim):  # noqa: F811
    location, given = {
        "directory": (f"{tmp_path}/a.zarr", None),
        "bucket": (f"s3://data/{tmp_path.name}", options),
        "fsspec": (f"local://{tmp_path}/a.zarr", {"auto_mkdir": True}),
    }[place]
    before = prepare(kind, location, given)
    flags = ["--journal", tmp_path / "journal"] if victim == "journaled scheduler" else []
    with Daemons(tmp_path) as daemons:
        daemons.environment |= {"AWS_ACCESS_KEY_ID": options["key"]}
        daemons.environment |= {"AWS_SECRET_ACCESS_KEY": options["secret"]}
        scheduler = daemons.scheduler(*flags)
        for _ in range(2):
            daemons.worker("--allow-pickle")
        until(lambda: len(daemons.status()["workers"]) == 2)
        who = str(scheduler.pid) if "scheduler" in victim else victim
        words = [killed_writer.__file__, daemons.file, kind, location, json.dumps(given), who]
        client = subprocess.Popen([sys.executable, *words], cwd=tmp_path, stderr=subprocess.PIPE)
        daemons.started.append(client)
        if flags:
            scheduler.wait(PATIENCE)
            daemons.scheduler(*flags)
        errors = client.communicate(timeout=PATIENCE)[1].decode()
        assert (tmp_path / "killed").exists(), errors
        assert (client.returncode == 0) == (victim == "worker" or bool(flags)), errors
        (found,) = until(lambda: elements(location, "v", given))
    if kind == "append" and victim == "scheduler":  # the client lives to restore the old length
        np.testing.assert_array_equal(found, VALUES[:OLD_ROWS])
        return
    if client.returncode != 0:
        with pytest.raises(ValueError, match="has an unfinished write"):
            xr.open_datatree(location, engine="zarr", storage_options=given).load()
    assert np.all((found == VALUES) | ((found == before) & (client.returncode != 0)))
    if kind == "tree" and client.returncode == 0:
        np.testing.assert_array_equal(*elements(location, "g/v", given), -VALUES)
