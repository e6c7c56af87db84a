# SPDX-License-Identifier: Apache-2.0
"""The dtypes that are inferred from samples, and the conversion of containers, against Dask."""

import dask
import dask.array
import numpy as np
import pytest
import tessera
import tessera.array as da
from numpy.testing import assert_array_equal

pytestmark = pytest.mark.direct

DATA = np.arange(24).reshape(6, 4)
TABLE = np.arange(24, dtype="f4") ** 2


def needs_no_position(block, block_info=None):
    if block_info is not None and block.shape != block_info[None]["chunk-shape"]:
        raise ValueError("not a chunk")
    return block / 2


def only_empty_for_meta(block, computing_meta=False):
    return block.astype("f4") if computing_meta or block.size > 1 else {}[0]


# Each takes the module, the array, and a function that wraps what is to be counted.
CASES = {
    "vector": lambda xp, x, f: xp.map_blocks(f(np.dot), x, TABLE[:4], drop_axis=1),
    "matrix": lambda xp, x, f: xp.map_blocks(f(np.matmul), x, np.eye(4, dtype="c8")),
    "table": lambda xp, x, f: xp.map_blocks(f(np.take), TABLE, x),
    "masked": lambda xp, x, f: xp.map_blocks(
        f(lambda a, b: (a * b).filled(0)), x, np.ma.masked_less(TABLE[:4], 1)
    ),
    "keyword": lambda xp, x, f: x.map_blocks(f(lambda a, t: t[a]), t=TABLE),
    "position": lambda xp, x, f: x.map_blocks(needs_no_position),
    "declared": lambda xp, x, f: xp.map_blocks(f(np.add), x, TABLE[:4], dtype=float),
    "blockwise": lambda xp, x, f: xp.blockwise(f(np.add), "ij", x, "ij", TABLE[:4], None),
    "empty": lambda xp, x, f: xp.blockwise(only_empty_for_meta, "ij", x, "ij"),
    "reduced": lambda xp, x, f: xp.blockwise(f(lambda a: a.max(1)), "i", x, "ij", concatenate=True),
    "gufunc": lambda xp, x, f: xp.apply_gufunc(f(lambda a: a.mean(-1)), "(i)->()", x),
    "lines": lambda xp, x, f: xp.apply_along_axis(f(np.mean), 1, x),
    "overlap": lambda xp, x, f: x.map_overlap(f(np.sqrt), depth=(1, 0), boundary="none"),
}


def built(xp, name):
    calls = []

    def counting(function):
        return lambda *args, **keywords: calls.append(1) or function(*args, **keywords)

    return CASES[name](xp, xp.from_array(DATA, (2, 4)), counting), len(calls)


@pytest.mark.parametrize("name", CASES)
def test_the_dtype_is_that_of_dask_from_no_more_calls(name):
    (ours, count), (theirs, limit) = built(da, name), built(dask.array, name)
    assert ours.dtype == theirs.dtype and count <= limit
    assert_array_equal(ours, theirs)


def test_a_function_that_needs_its_whole_argument_gets_it():
    x = da.from_array(DATA, (2, 4)).map_blocks(lambda block, table: block * table[3], TABLE)
    assert x.dtype == np.float64
    assert_array_equal(x, DATA * 9)


def test_a_sample_is_not_written_to_an_argument():
    total = np.zeros(1)
    da.from_array(DATA, (2, 4)).map_blocks(lambda block, out: np.add(out, 1, out) * block, total)
    assert total[0] == 0


def test_a_delayed_argument_runs_only_if_the_dtype_depends_on_it():
    calls, x = [], da.from_array(DATA, (2, 4))
    half = tessera.delayed(lambda: calls.append(1) or 0.5)()
    assert x.map_blocks(lambda block, unused: block > 1, half).dtype == bool and not calls
    assert x.map_blocks(lambda block, factor: block * factor, half).dtype == float


def test_parts_of_different_shapes_are_objects():
    assert da.from_array(DATA, 2).map_blocks(lambda block: (block, None)).dtype == object


class Container:
    shape, dtype = DATA.shape, DATA.dtype

    def __getitem__(self, key):
        raise AssertionError("the container is sliced")

    def to_dask_array(self):
        return da.from_array(DATA, (2, 3))


@pytest.mark.parametrize("convert", [da.asarray, da.asanyarray, da.array, da.atleast_2d])
def test_a_container_is_asked_for_its_array(convert):
    assert convert(Container()).chunks == ((2, 2, 2), (3, 1))
    assert_array_equal(convert(Container()), DATA)


def test_a_container_may_have_a_mask():
    class Masking:
        def to_dask_array(self):
            return da.ma.masked_greater(DATA, 3)

    assert_array_equal(da.ma.getmaskarray(Masking()), DATA > 3)


def test_functions_take_containers():
    assert da.asarray(Container(), "f4", copy=True).dtype == "f4"
    assert_array_equal(da.stack([Container(), DATA]), [DATA, DATA])
    assert_array_equal(da.concatenate([Container(), Container()]), np.vstack([DATA, DATA]))
    assert_array_equal(da.ma.filled(Container(), 0), DATA)
    assert_array_equal(da.ma.masked_array(Container(), DATA > 3).sum(), 6)
    x = da.zeros(DATA.shape, chunks=4)
    x[...] = Container()
    assert_array_equal(x, DATA)
