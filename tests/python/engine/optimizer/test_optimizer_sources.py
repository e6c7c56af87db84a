# SPDX-License-Identifier: Apache-2.0
"""How much of an object in `from_array` the optimizer reads for a slice."""

import numpy as np
import pytest
import tessera.array as da
from daemons import PATIENCE
from places import Source
from tessera.distributed import Client, LocalCluster

A = np.arange(60 * 40).reshape(60, 40)
KINDS = {
    "plain": A,
    "complex": A * 1j,
    "times": A.astype("M8[s]"),
    "strings": A.astype("U4"),
    "masked": np.ma.masked_array(A, A % 7 == 0),
    "masked strings": np.ma.masked_array(A.astype("U4"), A % 7 == 0),
}


def reads(function, data, chunks=(25, 30), **options):
    """Compare with NumPy, and return the number of elements that were read."""
    source = Source(data)
    found = function(da.from_array(source, chunks)).compute(**options)
    np.testing.assert_array_equal(np.ma.getdata(found), function(np.ma.getdata(data)))
    if np.ma.isMaskedArray(data):
        np.testing.assert_array_equal(found.mask, function(data.mask))
    return source.count


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize(
    ("function", "count"),
    [
        (lambda x: x[::2, ::-7], 30 * 6),
        (lambda x: x[3::4][1::3, None, 5], 5),
        (lambda x: x[7, [31, 2, 20] * 8], 40),
        (lambda x: np.stack([x[i, i : i + 1] for i in range(40)]), 40),
        (lambda x: np.concatenate([x[:3], x[:3]]), 3 * 40),
        (lambda x: np.concatenate([(y := x[:9])[1:], y[:-1]]), 9 * 40),
        (lambda x: np.concatenate([x[:3], x]), A.size),
        (lambda x: np.roll(x, 10, 0), A.size),
    ],
)
def test_a_small_slice_reads_only_its_elements_and_shares_what_is_read_anyway(
    kind, function, count
):
    assert reads(function, KINDS[kind]) == count


def test_the_pass_can_be_switched_off():
    assert reads(lambda x: x[3, ::5], A, optimize_graph=False) == 25 * 40


def test_the_number_of_chunks_does_not_matter():
    data = np.arange(600 * 600).reshape(600, 600)
    assert reads(lambda x: x[5, ::100], data, 2) == 6


def test_the_fields_of_records_are_read_together():
    data = np.rec.fromarrays([A, -2 * A, A]).view(np.ndarray)
    assert reads(lambda x: x["f0"] + x["f1"], data) == A.size
    assert reads(lambda x: x[3]["f0"] + x[3]["f1"], data) == 40


def test_a_mask_is_not_read_again_if_the_elements_need_whole_chunks():
    assert reads(lambda x: np.maximum(x, x)[::2], KINDS["masked"]) == A.size


def test_a_slice_of_a_huge_chunk_needs_memory_only_for_itself():
    source = Source(np.broadcast_to(np.arange(2**20), (2**20, 2**20)))
    assert da.from_array(source, -1)[5, :: 2**18].compute().tolist() == list(range(0, 2**20, 2**18))


@pytest.mark.usefixtures("untranslated")
def test_a_slice_is_fused_with_a_function_here_and_on_a_cluster():
    x = da.from_array(Source(A), (25, 30))[50:3:-1][::5].map_blocks(lambda block: block + 1)
    y = da.from_array(Source(A), (25, 30))[3::5, 1::2].map_blocks(lambda block: block + 1)
    wanted = [(A[50:3:-5] + 1).tolist(), (A[3::5, 1::2] + 1).tolist()]
    assert "slices, calls" in y.explain()
    assert [one.tolist() for one in da.compute(x, y)] == wanted
    made = LocalCluster(1, 1, allow_pickle=True, dashboard_address=None)
    with made, Client(made, timeout=PATIENCE):
        assert [one.tolist() for one in da.compute(x, y)] == wanted
