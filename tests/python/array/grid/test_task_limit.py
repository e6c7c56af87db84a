# SPDX-License-Identifier: Apache-2.0
"""Work that takes a Python object for each of too many chunks is refused before it starts."""

import numpy as np
import pytest
import tessera.array as da
from tessera._runtime import limits
from tessera._util import mode

SIDE = 1000  # of arrays with a chunk for each element
REFUSAL = r"this needs [\d,]+ .*, but the limit is 50,000,000; use larger chunks"


def numbers():
    return da.ones((SIDE,) * 3, chunks=1)


def objects():
    return numbers().astype(object)


def chain(x):
    for _ in range(30):
        x = x + 1
    return x


@pytest.mark.parametrize(
    ("what", "call"),
    [
        ("compute", lambda: objects().compute()),
        ("persist", lambda: objects().persist()),
        ("compute", lambda: objects()[::2].compute()),
        ("compute", lambda: objects().sum().compute()),
        ("compute", lambda: objects().sum(0).compute()),
        ("compute", lambda: (objects().sum(0) + 1).max(0).compute()),
        ("compute", lambda: objects().rechunk(-1).compute()),
        ("compute", lambda: objects().rechunk(100).compute()),
        ("compute", lambda: (objects()[0] @ objects()[1]).compute()),
        ("compute", lambda: objects().astype(float).sum().compute()),
        ("compute", lambda: objects().astype(float)[100:].sum().compute()),
        ("compute", lambda: objects().sum(0).astype(float).sum().compute()),
        ("a chain of more than 24 operations", lambda: chain(objects())),
        ("to_delayed", lambda: numbers().to_delayed()),
        ("to_delayed", lambda: objects().to_delayed()),
        ("x.blocks.ravel", lambda: numbers().blocks.ravel()),
        ("slices_from_chunks", lambda: da.core.slices_from_chunks(numbers().chunks)),
        *[
            ("__dask_keys__", lambda: numbers().__dask_keys__()),
            ("__dask_graph__", lambda: dict(numbers().__dask_graph__())),
        ]
        * mode.is_dask,
        ("Array", lambda: da.Array({}, "x", 1, float, shape=(SIDE,) * 3)),
        ("x.chunks", lambda: da.ones(SIDE**3, chunks=1).chunks),
        ("x.blocks.…]", lambda: da.ones(SIDE**3, chunks=1).blocks[5]),
        ("chunks", lambda: da.core.normalize_chunks(1, (SIDE**3,))),
    ],
)
def test_too_many_objects_are_refused(what, call):
    with pytest.raises(ValueError, match=f"^{what}: {REFUSAL}"):
        call()


def test_sparse_chunks_have_the_same_limit():
    sparse = pytest.importorskip("scipy.sparse")
    x = da.ones((25 * SIDE, 40 * SIDE), chunks=1).map_blocks(sparse.csr_matrix)
    with pytest.raises(ValueError, match=f"^compute: {REFUSAL}") as caught:
        x.sum().compute()
    assert "1,000,000,000 Python tasks" in str(caught.value)
    assert x[:2, :4].sum().compute() == 8


def test_a_part_of_a_huge_grid_is_computed():
    x = objects()
    assert (x + 1)[5, 7:9, -1].compute().tolist() == [2, 2]
    assert x.sum(0)[3, 4].compute() == SIDE
    assert x[::500, ::500, ::500].sum().compute() == 8
    assert x.rechunk(2)[:2, :2, :4].sum().compute() == 16
    assert x.blocks[1, 2, 3].compute().shape == (1, 1, 1)
    assert x[:2, :2, :2].to_delayed().shape == (2, 2, 2)
    assert da.concatenate([x.sum()[None], x[0, 0, :1]])[1].compute() == 1


def test_a_long_axis_is_computed_without_listing_its_chunks():
    x = da.arange(SIDE**3, chunks=1)
    assert x.npartitions == SIDE**3
    assert x[5:8].compute().tolist() == [5, 6, 7]


@pytest.mark.parametrize(
    ("key", "fits"),
    [
        (np.s_[:10, :10], True),
        (np.s_[:10, :11], False),
        (np.s_[::4, ::4], True),
        (np.s_[:-11:-1, 5:15], True),
        (np.s_[::-1, 30:], False),
        (np.s_[7], True),
    ],
)
def test_the_limit_counts_the_tasks_that_an_expression_reads(monkeypatch, key, fits):
    data = np.arange(1600).reshape(40, 40)
    x = da.from_array(data.astype(object), chunks=1).astype(int)[key].sum()
    monkeypatch.setattr(limits, "CHUNK_OBJECTS_MAX", 100)
    if fits:
        assert x.compute() == data[key].sum()
    else:
        with pytest.raises(ValueError, match="but the limit is 100;"):
            x.compute()
