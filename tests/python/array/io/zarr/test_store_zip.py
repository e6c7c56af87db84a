# SPDX-License-Identifier: Apache-2.0
"""The zip files that Tessera writes, against zipfile and zarr-python."""

import os
import subprocess
import sys
import zipfile

import numpy as np
import pytest
import tessera.array as da
import zarr
from daemons import PATIENCE
from test_zarr import A, equal


def write(path, before="", array="da.arange(120, chunks=7)", **environment):
    """Store `array` as "é/b" from a new process, after the statement `before`."""
    program = (
        "import os, resource, signal, sys, tessera.array as da\n"
        "signal.signal(signal.SIGXFSZ, signal.SIG_DFL)  # as in a C program\n"
        f"x = {array}\n"
        f"{before}\n"
        "x.to_zarr(sys.argv[1], 'é/b', codecs=None, durable=True)"
    )
    return subprocess.run(
        [sys.executable, "-c", program, path],
        env={**os.environ, **environment},
        capture_output=True,
        text=True,
        timeout=PATIENCE,
        check=False,
    ).stderr


def test_the_bytes_depend_on_neither_time_zone_nor_umask(tmp_path):
    assert write(tmp_path / "a.zip", "os.umask(0o022)", TZ="WEST11") == ""
    assert write(tmp_path / "b.zip", "os.umask(0o077)", TZ="EAST-13") == ""
    assert (tmp_path / "a.zip").read_bytes() == (tmp_path / "b.zip").read_bytes()
    assert [(tmp_path / name).stat().st_mode & 0o777 for name in ("a.zip", "b.zip")] == [
        0o644,
        0o600,
    ]
    with zipfile.ZipFile(tmp_path / "a.zip") as archive:
        assert {(member.date_time, member.compress_type) for member in archive.infolist()} == {
            ((1980, 1, 1, 0, 0, 0), zipfile.ZIP_STORED)
        }
    with zarr.storage.ZipStore(tmp_path / "a.zip") as store:
        equal(zarr.open_array(store, path="é/b", mode="r")[...], np.arange(120))


def test_there_may_be_more_members_than_descriptors(tmp_path):
    path, count = tmp_path / "s.zip", 300
    limit = "resource.setrlimit(resource.RLIMIT_NOFILE, (64, 64))"
    with zipfile.ZipFile(path, "w") as archive:
        for i in range(count):
            archive.writestr(f"other{i % 10}/{i}", str(i) * (i % 2))
        archive.writestr("top", "")
    assert write(path, limit) == ""
    with zipfile.ZipFile(path) as archive:
        assert sum(name.startswith("other") for name in archive.namelist()) == count
        assert (archive.read("other9/299"), archive.read("other8/298")) == (b"299", b"")
    equal(da.from_zarr(path, "é/b"), np.arange(120))


# The limit is reached among the members, in the table, and with the last byte.
@pytest.mark.sample(1)
@pytest.mark.parametrize("missing_bytes", [50_000, 1000, 1])
def test_a_file_size_limit_is_an_error_and_keeps_the_old_file(tmp_path, missing_bytes):
    path, array = tmp_path / "s.zip", "da.arange(10_000, chunks=100)"
    da.to_zarr(A, path, "a")
    old = path.read_bytes()
    assert write(path, array=array) == ""
    size = path.stat().st_size - missing_bytes
    path.write_bytes(old)
    message = write(path, f"resource.setrlimit(resource.RLIMIT_FSIZE, ({size}, {size}))", array)
    assert f"cannot write {path}" in message and "File too large" in message
    assert path.read_bytes() == old and os.listdir(tmp_path) == ["s.zip"]


def test_a_file_size_limit_is_an_error_before_packing_too(tmp_path):
    message = write(tmp_path / "s.zip", "resource.setrlimit(resource.RLIMIT_FSIZE, (10, 10))")
    assert "File too large" in message and os.listdir(tmp_path) == []
