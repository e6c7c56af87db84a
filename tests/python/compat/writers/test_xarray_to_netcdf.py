# SPDX-License-Identifier: Apache-2.0
"""to_netcdf of lazy variables, beside the same call on NumPy's arrays."""

import os
import pathlib
import signal
import threading

import netCDF4
import numpy as np
import pytest
import tessera
import tessera.array as da
import xarray as xr
from calling import LOCAL
from netcdf_readers import assert_same_file
from tessera.array._ops.io.destination import Destination
from tessera.distributed import Client
from test_store_program import climate, in_a_room  # noqa: F401

ENGINES = pytest.mark.parametrize("engine", ["netcdf4", "h5netcdf"])


def lazy(dataset):
    return dataset.chunk(3, chunked_array_type="tessera")


def compressed(**more):
    made = climate()
    for name in "packed", "masked":
        made[name].encoding |= {"zlib": True, "chunksizes": (4, 5)} | more
    return made


@pytest.fixture
def natively(monkeypatch):
    monkeypatch.delattr(Destination, "write")


@ENGINES
@pytest.mark.usefixtures("anywhere", "natively")
@pytest.mark.parametrize("unlimited", [[], ["time"]])
def test_the_engine_writes_the_file_of_xarray(engine, unlimited):
    dataset = compressed(fletcher32=not unlimited).drop_vars(unlimited)
    dataset["flags"] = dataset.counts > 0
    dataset["empty"] = ("none", "x"), np.zeros((0, 12))
    lazy(dataset).to_netcdf("made.nc", engine=engine, unlimited_dims=unlimited)
    dataset.to_netcdf("wanted.nc", engine=engine, unlimited_dims=unlimited)
    assert_same_file("made.nc", "wanted.nc")


@ENGINES
@pytest.mark.usefixtures("anywhere", "natively")
@pytest.mark.parametrize("compute", [True, False])
@pytest.mark.sample(4)
def test_several_files_are_saved(engine, compute):
    datasets = [lazy(compressed())] * 2
    tessera.compute(xr.save_mfdataset(datasets, ["a.nc", "b.nc"], engine=engine, compute=compute))
    compressed().to_netcdf("wanted.nc", engine=engine)
    assert_same_file("a.nc", "wanted.nc")
    assert_same_file("b.nc", "wanted.nc")


@ENGINES
@pytest.mark.usefixtures("natively")
def test_a_tree_is_saved(engine):
    for path, dataset in ("made.nc", lazy(compressed())), ("wanted.nc", compressed()):
        xr.DataTree.from_dict({"/": dataset, "a/b": dataset * 2}).to_netcdf(path, engine=engine)
    assert_same_file("made.nc", "wanted.nc")


@pytest.mark.usefixtures("anywhere")
@pytest.mark.parametrize(
    "more", [{"least_significant_digit": 0}, {"significant_digits": 1, "quantize_mode": "BitRound"}]
)
def test_rounding_is_left_to_the_netcdf_library(more):
    dataset = compressed(**more).drop_vars("packed")
    lazy(dataset).to_netcdf("made.nc", engine="netcdf4")
    dataset.to_netcdf("wanted.nc", engine="netcdf4")
    assert_same_file("made.nc", "wanted.nc")


@ENGINES
@pytest.mark.sample(2)
@pytest.mark.usefixtures("anywhere")
@pytest.mark.parametrize("compute", [True, False])
def test_strings_do_not_cause_the_numbers_to_be_persisted(engine, compute, monkeypatch):
    monkeypatch.delattr(tessera._graph.plan, "persisted")
    dataset, names = compressed(), np.array([f"x{n}" for n in range(12)])
    dataset = dataset.assign(text=("x", names), bytes=("x", names.astype("S")))
    tessera.compute(lazy(dataset).to_netcdf("made.nc", engine=engine, compute=compute))
    dataset.to_netcdf("wanted.nc", engine=engine)
    assert_same_file("made.nc", "wanted.nc")


@ENGINES
def test_deferred_writes_may_share_a_file_and_be_repeated(engine):
    for path, dataset in ("made.nc", lazy(compressed())), ("wanted.nc", compressed()):
        how = {"engine": engine, "compute": path == "wanted.nc"}
        writes = [dataset.to_netcdf(path, **how)]
        tessera.compute(writes)
        tessera.compute(writes)
        tessera.compute([dataset.to_netcdf(path, "a", group=name, **how) for name in "ab"])
    assert_same_file("made.nc", "wanted.nc")


@pytest.mark.usefixtures("natively", "untranslated")
@pytest.mark.parametrize("with_staging", [False, True])
def test_a_shared_input_is_computed_once(with_staging):
    calls, values = [], np.arange(12.0)
    x = da.from_array(values, chunks=3).map_blocks(lambda b: calls.append(1) or b, meta=values[:0])
    dataset = xr.Dataset({"a": ("x", x + 1, {}, {"zlib": True}), "b": ("x", x * 2)})
    later = dataset.to_netcdf("a.nc", compute=False)
    _, total = (tessera.persist if with_staging else tessera.compute)(later, x.sum())
    assert (float(total), len(calls)) == (66, 4)
    np.testing.assert_array_equal(xr.load_dataset("a.nc").to_array(), [values + 1, values * 2])


@ENGINES
def test_only_a_complete_file_replaces_the_old_one(engine):
    (old := pathlib.Path("old.nc")).write_text("old")
    old.chmod(0o640)
    os.symlink(old, "link.nc")
    dataset = lazy(compressed())
    broken = dataset.assign(bad=("x", da.ones(12).map_blocks(lambda _: 1 // 0, dtype=float)))
    with pytest.raises(ZeroDivisionError):
        broken.to_netcdf("link.nc", engine=engine)
    with pytest.raises(ZeroDivisionError):
        xr.save_mfdataset([dataset, broken], ["link.nc", "new.nc"], engine=engine)
    assert (old.read_text(), sorted(os.listdir())) == ("old", ["link.nc", "old.nc"])
    dataset.to_netcdf("link.nc", engine=engine)
    assert old.stat().st_mode & 0o777 == 0o640
    xr.testing.assert_identical(xr.load_dataset(old), climate())


@pytest.mark.usefixtures("natively")
def test_a_lost_worker_does_not_change_the_file():
    flag = os.path.abspath("alive")

    def die_once(block):
        if block[0] == 20_000 and os.path.exists(flag):
            os.remove(flag)
            os.kill(os.getpid(), signal.SIGKILL)
        return np.sqrt(block)

    def save(path):
        x = da.arange(40_000.0, chunks=1000).map_blocks(die_once, dtype=float)
        how = {"a": {"zlib": True, "chunksizes": (1500,)}}
        xr.Dataset({"a": ("x", x), "b": ("x", -x)}).to_netcdf(path, encoding=how)
        return pathlib.Path(path).read_bytes()

    wanted = save("wanted.nc")
    pathlib.Path(flag).touch()
    with Client(n_workers=2, allow_pickle=True, **LOCAL):
        assert save("made.nc") == wanted
    assert not os.path.exists(flag)
    np.testing.assert_array_equal(xr.load_dataset("made.nc").a, np.sqrt(np.arange(40_000)))


def failing_while(flag):
    """A lazy variable of ones whose last chunk fails while the file `flag` exists."""
    (flag := pathlib.Path(flag).absolute()).touch()

    def check(block):
        return np.ones(block.shape) * (1 // int(block[-1] < 11 or not flag.exists()))

    return da.arange(12, chunks=3).map_blocks(check, dtype=float)


WRITERS = pytest.mark.parametrize(
    "how",
    [
        {"engine": "netcdf4"},
        {"engine": "h5netcdf"},
        {"engine": "netcdf4", "format": "NETCDF3_64BIT"},
        {"engine": "scipy"},
    ],
    ids=lambda how: "-".join(how.values()),
)


@WRITERS
@pytest.mark.parametrize("fails_early", [False, True])
def test_a_failed_append_leaves_the_file_as_it_was(how, fails_early):
    old = xr.Dataset({"old": ("x", np.arange(12.0))}, {"x": np.arange(12.0)})
    old.to_netcdf("a.nc", **how)
    x = failing_while("broken")
    if fails_early:
        x = da.from_delayed(tessera.delayed(np.asarray)(x), (12,), float)
    more = xr.Dataset({"old": ("x", da.zeros(12)), "new": ("x", x)}, attrs={"history": "more"})
    before = pathlib.Path("a.nc").read_bytes()
    with pytest.raises(ZeroDivisionError):
        more.to_netcdf("a.nc", "a", **how)
    assert pathlib.Path("a.nc").read_bytes() == before
    assert sorted(os.listdir()) == ["a.nc", "broken"]
    os.remove("broken")
    more.to_netcdf("a.nc", "a", **how)
    assert xr.load_dataset("a.nc").new.values.tolist() == [1] * 12


@WRITERS
def test_a_failed_deferred_write_renames_its_variables_until_it_succeeds(how):
    dataset = xr.Dataset({"a": ("x", failing_while("broken")), "b": ("x", da.zeros(12))})
    later = dataset.to_netcdf("a.nc", compute=False, **how)
    for _ in range(2):
        with pytest.raises(ZeroDivisionError):
            later.compute()
        with xr.open_dataset("a.nc") as found, pytest.raises(ValueError, match="unfinished"):
            assert set(found) == {"a_incomplete", "b_incomplete"}
            found.a_incomplete.load()
    os.remove("broken")
    later.compute()
    xr.testing.assert_identical(xr.load_dataset("a.nc"), dataset.compute())


def test_a_file_that_the_user_calls_partial_is_marked_too():
    dataset = xr.Dataset({"a": ("x", failing_while("broken"))})
    with pytest.raises(ZeroDivisionError) as caught:
        dataset.to_netcdf("a.partial", engine="netcdf4")
    assert "renamed" not in str(getattr(caught.value, "__notes__", ""))
    with pytest.raises(ZeroDivisionError):
        dataset.to_netcdf("a.partial", engine="netcdf4", compute=False).compute()
    with xr.open_dataset("a.partial", engine="netcdf4") as found:
        assert set(found) == {"a_incomplete"}


@WRITERS
def test_a_failed_deferred_append_renames_only_what_it_has_added(how):
    xr.Dataset({"old": ("x", np.arange(12.0))}).to_netcdf("a.nc", **how)
    more = xr.Dataset({"old": ("x", da.zeros(12)), "new": ("x", failing_while("broken"))})
    later = more.to_netcdf("a.nc", "a", compute=False, **how)
    with pytest.raises(ZeroDivisionError) as caught:
        later.compute()
    assert "'new' has been renamed to 'new_incomplete'" in caught.value.__notes__[-1]
    with tessera.config.set({"array.salvage": True}), xr.open_dataset("a.nc") as found:
        assert set(found) == {"old", "new_incomplete"} and found.old.values.tolist() == [*range(12)]
    os.remove("broken")
    later.compute()
    xr.testing.assert_identical(xr.load_dataset("a.nc"), more.compute())


@ENGINES
@pytest.mark.usefixtures("anywhere")
@pytest.mark.parametrize("is_encoding", [True, False])
def test_an_enumeration_keeps_its_labels(engine, is_encoding):
    labels = {"clear": 0, "cloudy": 3, "missing": -127}
    dtype = np.dtype("i1", metadata={"enum": labels, "enum_name": "sky"})
    values = np.array([0, 3, 3, 0, 3], "i1" if is_encoding else dtype)
    dataset = xr.Dataset({"v": ("x", values, {}, {"dtype": dtype} if is_encoding else {})})
    lazy(dataset).to_netcdf("a.nc", engine=engine)
    with netCDF4.Dataset("a.nc") as file:
        assert file["v"].datatype.enum_dict == labels and file["v"][:].tolist() == values.tolist()


@ENGINES
@pytest.mark.parametrize("compute", [True, False])
def test_names_are_normalized_as_by_the_engine(engine, compute):
    name, group = "ho\u0308he", "re\u0301gion"
    dataset = xr.Dataset({name: ("x", np.arange(5.0), {"unite\u0301": "m"})})
    tessera.compute(lazy(dataset).to_netcdf("made.nc", group=group, engine=engine, compute=compute))
    dataset.to_netcdf("wanted.nc", group=group, engine=engine)
    made, wanted = (xr.load_datatree(path, engine=engine) for path in ("made.nc", "wanted.nc"))
    xr.testing.assert_identical(made, wanted)


def test_no_task_writes_after_the_compute_has_failed():
    first, ended = threading.Lock(), threading.Event()

    class Target:
        def __setitem__(self, key, block):
            if not first.acquire(blocking=False):
                raise ZeroDivisionError
            try:
                ended.wait(0.5)
            finally:  # a task of a failed compute is interrupted after about that time
                ended.set()

    with pytest.raises(ZeroDivisionError):
        da.store(da.ones(2, chunks=1), Target(), lock=False, num_workers=2)
    assert ended.is_set()
