# SPDX-License-Identifier: Apache-2.0
"""The settings for memory and scratch space, and jobs for which that space is too small."""

import tempfile

import numpy as np
import pytest
import tessera.array as da
import xarray as xr
import zarr
from object_server import Server
from tessera import config
from test_thread_count import run

# Reading noise() a second time takes a spill, because it is the result of a function.
PRELUDE = """
import numpy as np
from tessera.distributed import Client

def noise(count, length=2**17):
    seeds = da.arange(count, chunks=1)[:, None]
    draw = lambda seed: np.random.default_rng(seed.item()).random((1, length))
    return seeds.map_blocks(draw, chunks=(1, length), meta=np.empty((0, 0)))

def spread(x):
    return abs(x - x.mean(axis=0)).max()

def attempt(x):
    try:
        x.compute()
        print("done")
    except (MemoryError, OSError) as error:
        print(error)

def workers():
    return Client(n_workers=2, threads_per_worker=1, memory_limit="150MiB", dashboard_address=None)
"""
SMALL = {"TESSERA_MEMORY_LIMIT": "16MiB", "TESSERA_NUM_THREADS": "2"}
PLACES = ["", "client = workers()\n"]


def outputs(code, **variables):
    done = run(PRELUDE + code, **SMALL | variables)
    assert done.returncode == 0, done.stderr
    return done.stdout.splitlines(), done.stderr


@pytest.mark.parametrize(
    ("code", "variables"),
    [
        ("", {"TESSERA_SPILL_LIMIT": "2MiB", "DASK_TESSERA__MEMORY_LIMIT": "1GB"}),
        ("", {"DASK_TESSERA__SPILL_LIMIT": "2MiB"}),
        (
            "tessera.config.set(tessera={'memory-limit': 2**24, 'spill_limit': '2 MiB'})\n",
            {"TESSERA_MEMORY_LIMIT": "1GB", "TESSERA_SPILL_LIMIT": "1GB"},
        ),
    ],
)
def test_a_job_far_beyond_the_limits_is_refused(code, variables):
    lines, _ = outputs(code + "for n in 100, 4: attempt(spread(noise(n)))", **variables)
    assert "besides 16.0 MiB of memory, but 2.0 MiB is available" in lines[0]
    assert lines[1] == "done"


def test_a_refused_write_names_the_shape_of_its_data(tmp_path):
    write = f"noise(8).rechunk(-1).to_zarr({str(tmp_path / 'x.zarr')!r}, compute=False)"
    lines, _ = outputs(f"attempt({write})")
    assert "one chunk of shape (8, 131072) needs" in lines[0]


@pytest.mark.parametrize("place", PLACES)
def test_a_job_far_beyond_the_disk_is_refused(place):
    lines, _ = outputs(place + "attempt(spread(noise(10**6, 2**22)))", TESSERA_MEMORY_LIMIT="1GB")
    assert "TiB of scratch space" in lines[0]


def test_a_job_far_beyond_a_chosen_disk_starts_with_a_warning():
    code = """
def fail(block):
    raise OSError("started")

attempt(spread(noise(10**6, 2**22).map_blocks(fail, meta=np.empty((0, 0)))))"""
    lines, warnings = outputs(code, TESSERA_MEMORY_LIMIT="1GB", TESSERA_SPILL_DIRECTORY="/var/tmp")
    assert lines == ["started"]
    assert "TiB of scratch space" in warnings


@pytest.mark.parametrize(("place", "count"), list(zip(PLACES, [20, 400], strict=True)))
def test_a_job_that_may_not_fit_starts_with_a_warning(place, count):
    lines, warnings = outputs(
        place + f"attempt(spread(noise({count})))",
        TESSERA_SPILL_LIMIT="4MiB",
        DASK_DISTRIBUTED__WORKER__MEMORY__MAX_SPILL="2MiB",
    )
    assert "may need" in warnings
    assert "4.0 MiB is available" in warnings
    assert "no worker has memory" in lines[0]


@pytest.mark.parametrize("name", ["TESSERA_SPILL_DIRECTORY", "DASK_TEMPORARY_DIRECTORY"])
def test_spilling_to_a_tmpfs_warns_once(name):
    with tempfile.TemporaryDirectory(dir="/dev/shm") as path:
        lines, warnings = outputs("for n in 20, 21: attempt(spread(noise(n)))", **{name: path})
    assert lines == ["done", "done"]
    assert warnings.count(f"{path}, which is a tmpfs") == 1


@pytest.mark.parametrize("place", [PLACES[0], pytest.param(PLACES[1], marks=pytest.mark.thorough)])
def test_a_full_disk_ends_the_job_and_the_next_one_works(place):
    limit = "import resource; resource.setrlimit(resource.RLIMIT_FSIZE, (2**24, 2**24))\n"
    jobs = "x = noise(25000, 2**11)\n"
    jobs += "for job in spread(x), da.median(x, axis=0), spread(noise(12)): attempt(job)"
    lines, _ = outputs(limit + place + jobs)
    assert [line[:19] for line in lines] == ["spill: cannot write"] * 2 + ["done"]
    assert "the scratch space is full" in lines[0]


@pytest.mark.parametrize(
    ("code", "variables", "reads"),
    [
        ("", {}, 1),
        ("", {"TESSERA_SPILL_LIMIT": "8MiB"}, 2),
        ("", {"TESSERA_SPILL_DIRECTORY": "/dev/shm"}, 2),
        ("", {"TESSERA_SPILL_DIRECTORY": "/dev/shm", "TESSERA_REMOTE_DATA": "spill"}, 1),
        ("", {"TESSERA_REMOTE_DATA": "reread", "TESSERA_MEMORY_LIMIT": "1GB"}, 1),
        ("tessera.config.set({'tessera.remote-data': 'reread'})\n", {}, 2),
        pytest.param(PLACES[1], {}, 1, marks=pytest.mark.thorough),
        pytest.param(
            PLACES[1],
            {"DASK_DISTRIBUTED__WORKER__MEMORY__MAX_SPILL": "8MiB"},
            2,
            marks=pytest.mark.thorough,
        ),
        pytest.param(
            PLACES[1], {"DASK_TESSERA__REMOTE_DATA": "reread"}, 2, marks=pytest.mark.thorough
        ),
    ],
)
def test_remote_data_is_spilled_if_a_disk_has_room(tmp_path, code, variables, reads):
    count, length = (129, 2**19) if code == PLACES[1] else (193, 2**16)
    values = np.broadcast_to(np.arange(1.0, count + 1)[:, None], (count, length))
    zarr.create_array(tmp_path / "x", shape=values.shape, dtype="f8", chunks=(1, length))[:] = (
        values
    )
    with Server(tmp_path) as server:
        code += f"print(spread(da.from_zarr('{server.url}/x', chunks=(1, -1))).compute())"
        usual = {"TESSERA_SPILL_DIRECTORY": "/var/tmp", "TESSERA_MEMORY_LIMIT": "64MiB"}
        lines, _ = outputs(code, **usual | variables)
        assert float(lines[0]) == count // 2
        assert sum("/c/" in key for key, _ in server.asked()) == reads * count


@pytest.mark.parametrize("name", ["memory-limit", "spill-limit", "remote-data"])
def test_an_invalid_late_or_temporary_setting_raises(name):
    for value in "much", -1, 0.5, True:
        with pytest.raises(ValueError, match=f"{name} must be"):
            config.set({f"tessera.{name}": value})
    variable = "TESSERA_" + name.upper().replace("-", "_")
    assert f"{variable} must be" in run("da.ones(3)", **{variable: "much"}).stderr
    valid = {f"tessera.{name}": "spill" if name == "remote-data" else "1GB"}
    assert "cannot be temporary" in run(f"with tessera.config.set({valid}): pass").stderr
    da.ones(3).compute()
    with pytest.raises(RuntimeError, match="cannot change"):
        config.set(valid)


MAPS = """
import hashlib, xarray as xr
x = xr.open_zarr({path!r}, consolidated=False, chunks={{}}, chunked_array_type="tessera").t
months, gaps = x.groupby("time.month"), x.where(x > 0.1)
for y in [
    months - months.mean(),
    gaps.std("time"),
    gaps.groupby("time.season").first(),
    x.cumsum("time"),
    gaps.bfill("time"),
    x.rolling(time=40).mean(),
    x.polyfit("time", 3).polyfit_coefficients,
    x.resample(time="MS").median(),
    x - x.shift(time=150),
    x - x.shift(time=150, fill_value=x[0, 0, 0].data),
]:
    print(hashlib.sha1(y.values.tobytes()).hexdigest())
assert "fused" in y.data.explain()
"""


@pytest.mark.thorough(both_modes=True)
def test_parts_shrink_with_the_limit_and_keep_their_bits(tmp_path):
    values = np.random.default_rng(0).random((301, 257, 480), "f4")
    times = {"time": xr.date_range("2001-01-01", periods=len(values))}
    encoding = {"t": {"chunks": (1, 257, 480), "compressors": None}}
    data = xr.Dataset({"t": (("time", "y", "x"), values)}, times)
    data.to_zarr(tmp_path, encoding=encoding, consolidated=False)
    code = MAPS.format(path=str(tmp_path))
    tight, ample = (outputs(code, TESSERA_MEMORY_LIMIT=size)[0] for size in ("20MB", "2GB"))
    assert tight == ample and len(set(tight)) == 10


CUBE = """
import os
x = da.from_zarr({path!r})
def subtract_neighbours(block):
    os.getpid()  # which cannot be translated
    return np.roll(block, -1, 0) - np.roll(block, 1, 0)
y = x.map_overlap(subtract_neighbours, depth={{0: 1}}, boundary={boundary!r}, dtype=x.dtype)
y.to_zarr({path!r} + "-result")
"""


@pytest.mark.parametrize(("boundary", "mode"), [("reflect", "symmetric"), ("periodic", "wrap")])
@pytest.mark.thorough(both_modes=True)
def test_an_overlap_goes_down_the_columns_of_a_cube_whose_layers_do_not_fit(
    tmp_path, boundary, mode
):
    values = np.random.default_rng(0).integers(1000, size=(5, 1530, 1610), dtype="i4")
    path = str(tmp_path / "cube")
    zarr.create_array(path, data=values, chunks=(2, 150, 200), compressors=None)
    _, warnings = outputs(CUBE.format(path=path, boundary=boundary), TESSERA_SPILL_LIMIT="0")
    padded = np.pad(values, ((1, 1), (0, 0), (0, 0)), mode)
    assert np.array_equal(zarr.open(f"{path}-result")[...], padded[2:] - padded[:-2])
    assert "scratch space" not in warnings


def test_a_job_that_nearly_fills_the_memory_gets_a_warning_if_it_cannot_spill():
    _, warnings = outputs("attempt(spread(noise(11)))", TESSERA_SPILL_LIMIT="0")
    assert "may need about" in warnings
