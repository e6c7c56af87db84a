# SPDX-License-Identifier: Apache-2.0
"""The writers in C save over an existing file as if they had rewritten it."""

import fcntl
import os
import pathlib
import subprocess
import tempfile

import numpy as np
import pytest
import tessera.array as da
import xarray as xr
import zarr
from daemons import PATIENCE
from tessera._runtime.programs import path_of
from test_store_program import in_a_room, run  # noqa: F401

VALUES = np.random.default_rng(0).random(150_000)
COPY = '"$0" copy in.npy {} --overwrite'


@pytest.fixture(params=["out.nc", "out.npy", "out.zip"])
def target(request):
    np.save("in.npy", VALUES[:9])
    run(f"copy in.npy {request.param}")
    np.save("in.npy", VALUES)
    yield pathlib.Path(request.param)
    assert not [name for name in os.listdir() if ".part" in name]


def assert_saved(path, values=VALUES):
    if str(path).endswith(".zip"):
        with zarr.storage.ZipStore(path) as store:
            found = zarr.open_array(store, mode="r")[:]
    else:
        found = np.load(path) if str(path).endswith(".npy") else xr.load_dataarray(path)
    np.testing.assert_array_equal(found, values)


def in_own_mounts(script):
    os.mkdir("d")
    shell = ["unshare", "-m" if os.geteuid() == 0 else "-rm", "sh", "-ec"]
    if subprocess.run([*shell, "mount -t tmpfs none d"], check=False).returncode:
        pytest.skip("needs a mount namespace")
    subprocess.run([*shell, script, path_of("tessera-store")], check=True, timeout=PATIENCE)


def test_an_open_temporary_file_gets_the_contents(target):
    with tempfile.NamedTemporaryFile(suffix=target.suffix, dir=".") as file:
        run(f"copy in.npy {file.name} --overwrite")
        target.write_bytes(file.read())
    assert_saved(target)


@pytest.mark.parametrize("dtype", ["f8", "c16", "f2"])
def test_a_temporary_file_of_this_process_can_be_saved_repeatedly(dtype):
    with tempfile.NamedTemporaryFile(dir=".") as file:
        for size in 900, 20, 20:
            values = (np.arange(size) + file.tell() % 7).astype(dtype)
            da.from_array(values, chunks=7).to_npy(file.name)
            file.seek(0)
            np.testing.assert_array_equal(np.load(file), values)
            assert not file.read()
            np.testing.assert_array_equal(da.from_npy(file.name).compute(), values)


def test_a_reader_keeps_the_old_contents(target):
    old = target.read_bytes()
    with target.open("rb") as reader:
        run(f"copy in.npy {target} --overwrite")
        assert reader.read() == old


@pytest.mark.parametrize("kind", ["hard", "symbolic", "dangling"])
def test_links_lead_to_the_new_contents(target, kind):
    (os.link if kind == "hard" else os.symlink)(target, link := f"link{target.suffix}")
    if kind == "dangling":
        target.unlink()
    run(f"copy in.npy {link} --overwrite")
    is_replaced = target.suffix == ".npy" and kind != "hard"
    assert os.path.islink(link) == (kind != "hard" and not is_replaced)
    assert_saved(target.with_name(link) if is_replaced else target)


def test_owner_mode_and_extended_attributes_remain(target):
    owner = (1234, 5678) if os.geteuid() == 0 else (os.geteuid(), os.getegid())
    try:
        os.setxattr(target, "user.origin", b"buoy")
        os.chown(target, *owner)
    except OSError:
        pytest.skip("needs owners and extended attributes")
    target.chmod(0o640)
    run(f"copy in.npy {target} --overwrite")
    info = target.stat()
    assert (info.st_uid, info.st_gid, info.st_mode & 0o777) == (*owner, 0o640)
    assert os.getxattr(target, "user.origin") == b"buoy"
    assert_saved(target)


def test_a_mounted_file_gets_the_contents(target):
    protect = "mount -o remount,ro d;" * (target.suffix == ".nc")
    in_own_mounts(f"""mount -t tmpfs none d; touch d/{target}; {protect}
        mount --bind {target} d/{target}; {COPY.format(f"d/{target}")}""")
    assert_saved(target)


def test_a_full_disk_keeps_the_old_contents_of_a_mounted_file(target):
    in_own_mounts(f"""mount -t tmpfs -o size=256k none d; cp {target} d; cp {target} old
        mount --bind d/{target} {target}
        {COPY.format(target)} 2>&1 | grep 'No space'; cmp old {target}""")


def test_a_locked_file_is_not_rewritten():
    np.save("in.npy", VALUES)
    with open("out.nc", "w+b") as file:
        fcntl.flock(file, fcntl.LOCK_SH)
        assert "has locked it" in run("copy in.npy out.nc --overwrite", 1)
        assert not file.read()
