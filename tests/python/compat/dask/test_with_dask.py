# SPDX-License-Identifier: Apache-2.0
"""Dask computes our objects, and we compute Dask's."""

import threading

import dask
import dask.array
import numpy as np
import pytest
import tessera
import tessera.array as da
import xarray as xr
from numpy.testing import assert_array_equal as same
from places import Source

pytestmark = pytest.mark.direct


@pytest.mark.parametrize(
    "run",
    [
        dask.compute,
        dask.persist,
        lambda *writes: dask.delayed(list)(writes).compute(),
        lambda *writes: tessera.compute(dask.delayed(len)(writes)),
        lambda *writes: tessera.delayed(str)(dask.delayed(len)(writes)).compute(),
    ],
)
def test_dask_performs_our_writes_in_one_plan(run):
    source, targets = Source(np.arange(6)), np.zeros((2, 6))
    x = da.from_array(source, 4)
    run(*((x + k).store(targets[k], compute=False) for k in range(2)))
    same(targets, [np.arange(6), np.arange(1, 7)])
    assert source.count == 6


@pytest.mark.parametrize("library", [dask, tessera])
def test_collections_of_both_are_computed_together(library):
    given = (da.arange(3, chunks=2), {"k": tessera.delayed(abs)(-2)}, dask.array.ones(2).sum())
    for ours, call, theirs in (library.compute(*given), library.compute(*library.persist(*given))):
        assert type(ours) is np.ndarray and (ours.tolist(), call, theirs) == (
            [0, 1, 2],
            {"k": 2},
            2,
        )


def test_our_arrays_are_no_collections_for_other_libraries():
    x = da.ones(3)
    assert not hasattr(x, "__dask_graph__") and xr.DataArray(x).__dask_graph__() is None
    with pytest.raises(TypeError, match=r"use tessera\.compute"):
        dask.compute(xr.DataArray(x))


def test_xarray_is_unchanged_for_arrays_of_dask(tmp_path):
    ds = xr.Dataset({"t": ("x", np.arange(6.0))}, {"k": ("x", [0, 1] * 3)}).chunk(4)
    assert isinstance(ds.chunk(2).t.data, dask.array.Array)
    assert isinstance(ds.map_blocks(lambda block: block * 2).t.data, dask.array.Array)
    write = ds.to_netcdf(tmp_path / "a.nc", compute=False)
    assert type(write).__module__ == "dask.delayed"
    tessera.compute(write)
    xr.testing.assert_equal(xr.load_dataset(tmp_path / "a.nc"), ds)


def test_several_files_are_saved_later(tmp_path):
    ds = xr.Dataset({"t": ("x", da.arange(6, chunks=4))})
    paths = [tmp_path / "a.nc", tmp_path / "b.nc"]
    xr.save_mfdataset([ds, -ds], paths, compute=False).compute()
    same([xr.load_dataset(path).t for path in paths], [np.arange(6), -np.arange(6)])


@pytest.mark.sample(2)
@pytest.mark.parametrize(
    ("function", "template"),
    [
        (lambda ds: ds - ds.mean("y"), None),
        (lambda ds: ds.a.cumsum("x").T.rename("c"), None),
        (lambda ds: ds.assign(c=ds.a * ds.a.size).expand_dims(z=[7, 8]), None),
        (lambda ds: ds.isel(x=[0]), lambda ds: ds.isel(x=[0, 3]).chunk(x=1)),
    ],
)
def test_map_blocks_gives_what_it_does_with_dask(function, template, anywhere):
    data = np.arange(20.0).reshape(5, 4) ** 2
    plain = xr.Dataset({"a": (("x", "y"), data), "b": ("y", data[0])}, {"x": np.arange(5) * 2})
    found, want = (
        ds.map_blocks(function, template=template and template(ds)).compute()
        for ds in (plain.chunk(x=3, y=2, chunked_array_type=kind) for kind in ("tessera", "dask"))
    )
    if "b" in want:  # Dask takes it from the last block along x, and we from the first
        found, want = found.drop_vars("b"), want.drop_vars("b")
    xr.testing.assert_identical(found, want)


def test_options_and_other_calls_of_dask_work():
    x = da.zeros(4, chunks=1).map_blocks(lambda b: np.full(1, threading.get_ident()), dtype="u8")
    same(dask.compute(x, scheduler="synchronous")[0], threading.get_ident())
    with tessera.config.set(scheduler="synchronous"):
        same(da.unique(x).compute(), [threading.get_ident()])
    optimized = dask.optimize(da.arange(3), tessera.delayed(abs)(-1))
    assert (optimized[0].compute().tolist(), optimized[1].compute()) == ([0, 1, 2], 1)


def test_the_fill_value_of_flox_is_honoured():
    plain = xr.DataArray([1.0, 2, 3], {"x": [0.5, 0.6, 2.5]}, name="v")
    found, want = (
        x.groupby_bins("x", [0, 1, 2, 3]).sum(fill_value=-1)
        for x in (plain.chunk(2, chunked_array_type=kind) for kind in ("tessera", "dask"))
    )
    xr.testing.assert_identical(found.compute(), want.compute())


def test_automatic_chunks_with_a_limit_are_those_of_dask():
    rng = np.random.default_rng(0)
    for _ in range(300):
        shape = tuple(rng.integers(1, 200, rng.integers(1, 4)).tolist())
        chunks = tuple(("auto", "auto", -1, 1 + size // 3)[rng.integers(4)] for size in shape)
        given = chunks, shape, int(10 ** rng.uniform(1, 6)), np.dtype(rng.choice([*"bfdD"]))
        assert da.core.normalize_chunks(*given) == dask.array.core.normalize_chunks(*given)


@pytest.mark.parametrize(
    ("shape", "before"), [((4, 6), (2, 2)), ((9, 9, 9), None), ((3, 50), None)]
)
def test_tiny_automatic_chunks_are_those_of_dask(shape, before):
    for limit in range(8, 128, 8):
        given = "auto", shape, limit, np.dtype(float), before
        assert da.core.normalize_chunks(*given) == dask.array.core.normalize_chunks(*given)


def _weighted_sums(a, b, count):
    return (a * b).sum(-1), a[..., :1] * b[..., -1:] + np.arange(count)


@pytest.mark.sample(17)
@pytest.mark.parametrize("seed", range(60))
def test_a_gufunc_has_the_values_of_dask_wherever_its_axes_are(seed):
    rng = np.random.default_rng(seed)
    loop = rng.integers(1, 6, rng.integers(3)).tolist()
    shapes = [[*loop], [size if rng.random() < 0.7 else 1 for size in loop[rng.integers(2) :]]]
    axes = [int(rng.integers(-len(shape) - 1, len(shape) + 1)) for shape in (*shapes, loop)]
    for shape, axis in zip(shapes, axes, strict=False):
        shape.insert(axis % (len(shape) + 1), 4)
    data = [(rng.integers(9, size=shape), rng.integers(1, 5, len(shape))) for shape in shapes]
    found, want = (
        module.apply_gufunc(
            _weighted_sums,
            "(i), (i) -> (), (k)",
            *(module.from_array(a, tuple(chunks.tolist())) for a, chunks in data),
            axes=[(axes[0],), axes[1], (), (axes[2],)],
            output_sizes={"k": 3.0},
            output_dtypes=[int, int],
            allow_rechunk=True,
            count=3,
        )
        for module in (da, dask.array)
    )
    for ours, theirs in zip(found, want, strict=True):
        np.testing.assert_array_equal(ours.compute(), theirs.compute(), strict=True)


def _sum_and_count_tasks(block, axis, keepdims):
    return block.sum(axis, keepdims=keepdims) + 1000


@pytest.mark.sample(4)
@pytest.mark.parametrize("split_every", [2, 5, 9, 64, {0: 3}, {2: 4, 0: 2}])
@pytest.mark.parametrize("axis", [0, (2, 0), None])
def test_a_reduction_has_the_tree_of_dask(axis, split_every):
    data, fold = np.arange(11 * 5 * 14).reshape(11, 5, 14), _sum_and_count_tasks
    found, want = (
        module.reduction(
            module.from_array(data, (1, 2, 2)), fold, fold, axis, False, int, split_every
        )
        for module in (da, dask.array)
    )
    np.testing.assert_array_equal(found.compute(), want.compute(), strict=True)
