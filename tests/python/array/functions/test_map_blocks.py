# SPDX-License-Identifier: Apache-2.0
"""Functions of Python's on chunks, in this process."""

import contextlib
import contextvars
import gc
import os
import re
import traceback
import weakref

import numpy as np
import pytest
import tessera.array as da
from grids import DTYPES, GRIDS, check, values
from tessera.distributed import Client

DATA = np.random.default_rng(1).integers(0, 99, (5, 6)).astype(float)
MODES = {"reflect": "symmetric", "periodic": "wrap", "nearest": "edge", 0: "constant"}


@pytest.fixture
def x():
    return da.from_array(DATA, (2, (1, 3, 2)))


@pytest.mark.sample(3)
@pytest.mark.parametrize(("shape", "chunks"), GRIDS)
def test_every_dtype_goes_through_every_grid(shape, chunks):
    for dtype in (*DTYPES, "complex64", "complex128"):
        data = np.asarray(values(np.random.default_rng(2), shape, dtype))
        x = da.from_array(data, chunks)
        check(x.map_blocks(lambda block: block + block), data + data)
        check(x.map_overlap(lambda block: block, 2, "nearest"), data)
        check(da.apply_gufunc(np.maximum, "(),()->()", x, data), data)
        check(da.reduction(x != 1, np.sum, np.sum, dtype=int), np.sum(data != 1))


def test_arguments_are_chunks_or_stay_what_they_are(x):
    seen = []

    def function(number, block, row, log, whole):
        log.append(block.shape)
        return number * block + row + whole.sum()

    check(
        da.map_blocks(function, 2, x, x[0], seen, whole=x, meta=DATA[:0]),
        2 * DATA + DATA[0] + DATA.sum(),
    )
    assert len(seen) == x.npartitions


def test_axes_are_dropped_added_and_resized(x):
    check(x.map_blocks(lambda b: b.sum(0), drop_axis=0), DATA.sum(0))
    check(x.map_blocks(np.sum, drop_axis=(0, -1)), DATA.sum())
    check(x.map_blocks(lambda b: b[:, None], new_axis=1), DATA[:, None])
    check(x.map_blocks(lambda b: b[:1, :1], chunks=(1, 1)), DATA[::2, [0, 1, 4]])
    twice = x.map_blocks(lambda b, block_id: b[None] * block_id[0], chunks=((1, 1), *x.chunks))
    check(twice, np.stack([0 * DATA, DATA]))


def test_a_function_is_told_its_place(x):
    def part(*blocks, block_info):
        return DATA[
            tuple(slice(*span) for span in block_info[0 if blocks else None]["array-location"])
        ]

    check(da.map_blocks(part, chunks=x.chunks), DATA)
    check(da.map_blocks(part, x * 0), DATA)
    check(da.fromfunction(np.hypot, 2, (3, 5)), np.fromfunction(np.hypot, (3, 5)))


def test_chunks_may_be_changed_and_kept(x):
    kept = []

    def spoil(block):
        block += 1
        kept.append(block)
        return block

    y = (x * 1).persist()
    check(y.map_blocks(spoil, dtype=float) - y, np.ones_like(DATA))
    assert sum(block.sum() for block in kept) == (DATA + 1).sum()


def test_a_function_lives_as_long_as_what_is_made_of_it(x):
    def negative(block):
        return -block

    alive, y = weakref.ref(negative), x.map_blocks(negative) + 1
    del negative
    gc.collect()
    check(y, 1 - DATA)
    del y
    gc.collect()
    assert alive() is None


def test_a_function_may_compute_arrays_of_its_own(x):
    check(x.map_blocks(da.negative).persist(), -DATA)
    check(x.map_blocks(lambda block: da.from_array(block, 1).map_blocks(np.negative)), -DATA)


def test_a_selection_is_counted_while_its_function_runs(x):
    chosen = x[x.map_blocks(lambda block: block > 50)]
    assert len(chosen) == (DATA > 50).sum()
    check(chosen, DATA[DATA > 50])


def test_an_exception_is_raised_as_it_is(x):
    class Mine(Exception):
        pass

    def fail(block):
        raise Mine(7)

    with pytest.raises(Mine) as caught:
        x.map_blocks(fail, dtype=float).compute()
    assert caught.value.args == (7,) and caught.traceback[-1].name == "fail"
    with pytest.raises(ValueError, match="dtype="):
        x.map_blocks(fail)


@pytest.mark.direct
def test_what_was_not_declared_is_refused(x):
    for function, kind, words in [
        (lambda b: np.stack([b, b]), ValueError, "declared"),
        (lambda b: None, TypeError, "None"),
    ]:
        with pytest.raises(kind, match=words):
            x.map_blocks(function, dtype=int).persist()
    with pytest.raises(ValueError, match="chunks on axis"):
        da.map_blocks(np.add, x, x.rechunk(3))
    with pytest.raises(ValueError, match="at most 64"):
        da.map_blocks(np.add, *[x] * 65, dtype=float)


@pytest.mark.parametrize("depth", [1, 4])
@pytest.mark.parametrize("boundary", MODES)
def test_neighbours_are_those_of_a_padded_array(x, boundary, depth):
    def corners(block):
        return np.roll(block, (depth, depth), (0, 1)) - 2 * np.roll(block, (-depth, -depth), (0, 1))

    inner = (slice(depth, -depth),) * 2
    want = corners(np.pad(DATA, depth, MODES[boundary]))[inner]
    check(x.map_overlap(corners, depth, boundary), want)
    check(x.map_overlap(lambda b: corners(b)[inner], depth, boundary, trim=False), want)
    check(da.overlap.trim_overlap(da.overlap.overlap(x, depth, boundary), depth, boundary), DATA)


def test_without_a_boundary_the_ends_have_no_neighbours(x):
    check(x.map_overlap(np.cumsum, {1: (9, 0)}, axis=1), DATA.cumsum(1))
    check(da.map_overlap(np.add, x, x[0].rechunk(2), depth=1), DATA + DATA[0])


def test_labels_match_chunks(x):
    check(da.blockwise(np.transpose, "ji", x, "ij"), DATA.T)
    check(da.blockwise(np.outer, "ij", x[0], "i", DATA[1], "j"), np.outer(DATA[0], DATA[1]))
    check(da.blockwise(np.dot, "ik", x, "ij", x.T, "jk", concatenate=True), DATA @ DATA.T)
    firsts = da.blockwise(lambda row: sum(b[:, 0] for b in row), "i", x, "ij", dtype=float)
    check(firsts, DATA[:, [0, 1, 4]].sum(1))
    assert da.unify_chunks(x, "ij", x[0].rechunk(3), "j")[0] == {"i": (2, 2, 1), "j": (1, 2, 1, 2)}


def test_core_dimensions_are_whole(x):
    options = {"allow_rechunk": True, "vectorize": True}
    check(da.apply_gufunc(np.dot, "(i),(i)->()", x, x[0], **options), DATA @ DATA[0])
    check(da.apply_gufunc(np.sort, "(i)->(i)", x, axis=0, **options), np.sort(DATA, 0))
    check(
        da.apply_gufunc(np.ptp, "(i)->()", x, axis=0, keepdims=True, **options),
        np.ptp(DATA, 0)[None],
    )
    both = da.as_gufunc("(i)->(k),()", output_sizes={"k": 2}, **options)(
        lambda a: (a[:2], a.argmax())
    )
    check(both(x)[0], DATA[:, :2])
    check(both(x)[1], DATA.argmax(1))
    check(da.apply_along_axis(np.diag, 0, x), np.apply_along_axis(np.diag, 0, DATA))
    for signature, words in [
        ("(i)->()", "multiple chunks"),
        ("i", "not a signature"),
        ("()->(k)", "dimension k"),
    ]:
        with pytest.raises(ValueError, match=words):
            da.apply_gufunc(np.sum, signature, x)


@pytest.mark.parametrize("axis", [None, 0, -1, ()])
@pytest.mark.parametrize("keepdims", [False, True])
def test_a_reduction_is_a_tree(x, axis, keepdims):
    found = da.reduction(x.rechunk(1), np.max, np.max, axis, keepdims, float, split_every=2)
    check(found, DATA.max(axis, keepdims=keepdims))


def test_transforms_of_another_library_run_on_chunks(x):
    for function, options in [
        (np.fft.rfft, {"n": 8, "axis": 0}),
        (np.fft.irfft2, {"norm": "ortho"}),
    ]:
        found = da.fft.fft_wrap(function)(x, **options)
        np.testing.assert_allclose(found.compute(), function(DATA, **options), atol=1e-9)


def test_a_function_sees_the_context_of_the_compute():
    factor = contextvars.ContextVar("factor", default=1)
    y = da.ones(4, chunks=1).map_blocks(lambda block: block * factor.get(), dtype=float)
    token = factor.set(3)
    assert y.sum().compute() == y.persist().sum().compute() == 12
    factor.reset(token)
    assert y.sum().compute() == 4


def refuse(block):
    raise ValueError("not this block")


def shown_error(x):
    """What Python prints below the traceback of a failed compute."""
    with pytest.raises((ValueError, TypeError)) as caught:
        x.compute()
    return str(caught.value), "".join(traceback.format_exception_only(caught.value))


@pytest.mark.direct
@pytest.mark.parametrize("on_cluster", [False, True])
def test_a_note_names_the_call_and_repeats_nothing(x, on_cluster):
    failing = [
        x.map_blocks(refuse, dtype=float),
        x.map_blocks(float, dtype=float),  # which has no frame of its own
        x.map_blocks(lambda block: None, dtype=float),
        x.map_overlap(refuse, 1, boundary=0, dtype=float),
        da.blockwise(refuse, "ij", x, "ij", dtype=float),
        da.apply_gufunc(refuse, "()->()", x, output_dtypes=float),
        da.apply_along_axis(refuse, 0, x, dtype=float, shape=()),
    ]
    with Client(n_workers=1, threads_per_worker=1) if on_cluster else contextlib.nullcontext():
        for message, shown in map(shown_error, failing):
            assert shown.count(f": {message}") == 1
            assert re.search(r"map_blocks\(\w+\) at .*test_map_blocks.py:\d+, chunk \d", shown)
            assert os.path.dirname(da.__path__[0]) + os.sep not in shown


def test_functions_that_read_all_of_a_computed_array_share_one_copy_of_it():
    a = np.arange(12.0).reshape(6, 2)
    whole = da.from_array(a, chunks=(2, 1)).map_blocks(np.negative, dtype=float).rechunk(-1)
    found = whole.map_blocks(np.cumsum, 0, dtype=float) + whole.map_blocks(np.flipud, dtype=float)
    assert found.explain(optimize_graph=False).count("(rechunk)") == 1
    np.testing.assert_array_equal(found.compute(), -a.cumsum(0) - a[::-1])


@pytest.mark.parametrize("values", [np.ones((4, 6)), np.ma.ones((4, 6)), np.ones((4, 6), object)])
def test_trimming_may_leave_nothing_of_an_axis(values):
    x = da.from_array(values, chunks=(2, 2))
    for trim in da.overlap.trim_overlap, da.overlap.trim_internal:
        found = trim(x, {1: 1}, boundary="reflect").compute()
        assert (type(found), found.dtype, found.shape) == (type(values), values.dtype, (4, 0))
