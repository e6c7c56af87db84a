# SPDX-License-Identifier: Apache-2.0
"""Functions on chunks that become expressions. The oracle calls them on each chunk with NumPy."""

import collections
import itertools
import linecache
import math
import pickle
import random
import re
import subprocess
import sys
import threading
import types
import warnings

import numpy as np
import pytest
import random_functions
import tessera
import tessera.array as da
import translated_functions as functions
from daemons import PATIENCE, Daemons
from numpy.testing import assert_allclose, assert_array_equal
from tessera.array._base.chunks import at_least
from tessera.distributed import Client

pytestmark = pytest.mark.filterwarnings("ignore::RuntimeWarning")

VALUES = 2 * np.random.default_rng(0).standard_normal((14, 13))
WITH_NAN = np.where(VALUES > 3, np.nan, VALUES).astype("f4")
INPUTS = [
    (VALUES, (5, 4)),
    (WITH_NAN, (7, -1)),
    (VALUES.astype("i4"), (1, 5)),
    (VALUES.astype("i2"), ((3, 5, 6), 13)),
]
PAD_MODES = {"reflect": "symmetric", "periodic": "wrap", "nearest": "edge"}
SCALE = 2
SETTINGS = {"shift": [1]}


def by_chunks(function, chunks, *arrays, depth=0, boundary="none"):
    """Return what map_blocks or map_overlap would, for a function that keeps the shape."""
    added = 0 if boundary == "none" else depth
    arrays = [np.pad(x, added, PAD_MODES.get(boundary, "edge")) for x in arrays]
    rows = []
    for top, bottom in itertools.pairwise(added + np.cumsum([0, *chunks[0]])):
        rows.append([])
        for left, right in itertools.pairwise(added + np.cumsum([0, *chunks[1]])):
            i, j = max(top - depth, 0), max(left - depth, 0)
            made = function(*(x[i : bottom + depth, j : right + depth].copy() for x in arrays))
            rows[-1].append(made[top - i : bottom - i, left - j : right - j])
    return np.block(rows)


def remarks(x):
    return re.findall(r"(?m)^function (.*)$", x.explain())


def is_translated(x):
    found = remarks(x)
    return bool(found) and all(one.endswith(" is translated") for one in found)


def check(x, expected):
    assert is_translated(x), remarks(x)
    made = x.compute()
    assert made.dtype == expected.dtype
    tolerance = 2e-4 if expected.dtype.kind == "f" else 0
    assert_allclose(made.astype(float), expected.astype(float), tolerance, tolerance)


def mapped(function, values=VALUES, dtype=float):
    return da.from_array(values, chunks=(7, -1)).map_blocks(function, dtype=dtype)


def loaded(text, path):
    """Return the function that a text defines, as if it were the file `path`."""
    linecache.cache[path] = len(text), None, text.splitlines(keepends=True), path
    exec(compile(text, path, "exec"), names := {"np": np})
    return names["function"]


@pytest.mark.sample(100)
@pytest.mark.parametrize(("values", "chunks"), INPUTS)
@pytest.mark.parametrize(
    "function",
    [*functions.ELEMENTWISE, *functions.ALONG_AXES, *functions.MOVING, *functions.SPECIAL],
)
def test_a_translation_gives_what_the_function_gives_for_each_chunk(function, values, chunks):
    x = da.from_array(values, chunks=chunks)
    expected = by_chunks(function, x.chunks, values)
    check(x.map_blocks(function, dtype=expected.dtype), expected)


@pytest.mark.sample(20)
@pytest.mark.parametrize("boundary", ["none", "reflect", "periodic"])
@pytest.mark.parametrize(("values", "chunks"), [(VALUES, (5, 9)), (WITH_NAN, (7, -1))])
@pytest.mark.parametrize("function", [*functions.STENCILS, *functions.FILTERS])
def test_a_stencil_sees_its_chunk_and_its_halo(function, values, chunks, boundary):
    x = da.from_array(values, chunks=chunks)
    expected = by_chunks(function, x.chunks, values, depth=2, boundary=boundary)
    check(x.map_overlap(function, depth=2, boundary=boundary, dtype=expected.dtype), expected)


def test_several_tasks_read_a_result_that_is_longer_than_the_loop_of_its_fused_operation():
    def function(u):
        return sum(np.roll(u, k, axis) for k in (-1, 1) for axis in (0, 1)) - 4 * u

    x = da.from_array(VALUES, chunks=(5, 9))
    expected = by_chunks(function, x.chunks, VALUES, depth=2)
    check(x.map_overlap(function, depth=2, boundary="none", dtype=expected.dtype), expected)


@pytest.mark.sample(4)
@pytest.mark.parametrize("function", functions.FILTERS)
def test_filters_of_integers_are_exact(function):
    values = (20 * VALUES).astype("i2")
    expected = by_chunks(function, ((7, 7), (13,)), values)
    check(mapped(function, values, expected.dtype), expected)


def check_random_function(seed):
    """Return whether the function is translated."""
    rng, (text, is_exact) = random.Random(seed), random_functions.source_of(seed)
    function = loaded(random_functions.OUTSIDE + text, f"<random function {seed}>")
    arrays = [VALUES[::step].astype(int).astype(rng.choice("dflh")) for step in (1, -1)]
    chunks = rng.choice([(7, 13), (5, 5), (1, 13), (2, 3), (14, 4), ((4, 7, 3), 13)])
    lazy = [da.from_array(x, chunks=chunks) for x in arrays]
    options = {"depth": rng.choice([0, 0, 1, 2]), "boundary": rng.choice(["none", *PAD_MODES])}
    tolerance = 0 if is_exact else 1e-4
    for version in range(1 + any(read in text for read in random_functions.READS)):
        function.__globals__["configure"](version)
        merged = [at_least(sizes, options["depth"]) for sizes in lazy[0].chunks]
        expected = by_chunks(function, merged, *arrays, **options)
        x = da.map_overlap(function, *lazy, dtype=expected.dtype, **options)
        assert_allclose(x.compute(), expected, tolerance, tolerance, err_msg=f"seed {seed}\n{text}")
    return is_translated(x)


def test_random_functions_give_the_same_elements(rounds):
    assert np.mean([check_random_function(seed) for seed in range(rounds(600))]) > 0.85


@pytest.mark.sample(4)
@pytest.mark.parametrize("function", functions.LOOPS)
def test_a_loop_of_independent_rounds_is_followed_once(function):
    values = np.tile(WITH_NAN, (100, 1))
    x = da.from_array(values, chunks=(690, -1))
    expected = by_chunks(function, x.chunks, values)
    check(x.map_blocks(function, dtype=expected.dtype), expected)


@pytest.mark.parametrize("function", functions.DEPENDENT_LOOPS)
def test_rounds_that_depend_on_each_other_are_taken_in_turn(function):
    check(mapped(function), by_chunks(function, ((7, 7), (13,)), VALUES))


@pytest.mark.sample(10)
@pytest.mark.parametrize("odd", [1.0, np.nan, np.inf, np.int16(3)])
@pytest.mark.parametrize("function", functions.FITS)
def test_fits_and_products_treat_odd_elements_as_numpy_does(function, odd):
    values = (5 * VALUES).astype(type(odd))
    values[2, 3], values[9, 1:] = odd, 0
    x, expected = mapped(function, values), by_chunks(function, ((7, 7), (13,)), values)
    assert is_translated(x), remarks(x)
    assert_allclose(x.compute(), expected, 1e-9, 1e-9)


@pytest.mark.parametrize("function", functions.DETRENDED)
def test_detrend_refuses_elements_that_are_not_finite(function):
    check(mapped(function), by_chunks(function, ((7, 7), (13,)), VALUES))
    x = mapped(function, WITH_NAN, "f4")
    assert is_translated(x)
    with pytest.raises(ValueError, match="must not contain infs or NaNs"):
        x.compute()


def test_a_line_through_places_that_coincide_is_numpys_and_warns():
    def fitted(places):
        arrays = (da.from_array(x, chunks=(2, -1)) for x in (values, places))
        options = {"output_sizes": {"j": 2}, "output_dtypes": float, "vectorize": True}
        x = da.apply_gufunc(functions.line_of, "(i),(i)->(j)", *arrays, **options)
        assert is_translated(x), remarks(x)
        return x.compute()

    values = np.array([[1, 2, 6.0], [0, 0, 4], [3, 0, 5], [1, 7, 2], [1, 7, 2]])
    places = np.array([[0.1] * 3, [1, 2, np.nan], [-2, 9, -2], [1e200, 2e200, 0], [1, 2, 4]])
    with warnings.catch_warnings(record=True) as seen:
        warnings.simplefilter("always", np.exceptions.RankWarning)
        fitted(np.arange(15.0).reshape(5, 3))
        assert not seen
        made = fitted(places)
        assert {one.category for one in seen} == {np.exceptions.RankWarning}
        assert_allclose(made, list(map(functions.line_of, values, places)), 1e-13)
    with pytest.raises(np.linalg.LinAlgError):
        fitted(places * 0)


def test_steps_of_a_stencil_leave_no_call_in_the_plan():
    x, expected = da.from_array(VALUES, chunks=(5, 4)), VALUES
    for _ in range(3):
        x = x.map_overlap(functions.diffused, depth=1, boundary="nearest", dtype=float)
        expected = functions.diffused(np.pad(expected, 1, "edge"))[1:-1, 1:-1]
    check(x, expected)
    assert not re.search(r"%\d+ +call", x.explain())


def test_the_plan_does_not_grow_with_the_number_of_chunks():
    def size(count):
        x = da.ones((4 * count + 1, 8), chunks=4).cumsum(1).rechunk(4)
        return x.map_blocks(lambda block: block - block.mean()).explain().count("\n")

    assert size(3) == size(300)


@pytest.mark.parametrize("source", [da.ones, da.indices, da.random.default_rng(0).random])
def test_generated_arrays_are_inputs_and_constants_are_results(source):
    x = source((6, 4), chunks=2)[...].reshape(-1, 4).rechunk(2).astype(float)
    function = functions.MOVING[1]
    check(x.map_blocks(function), by_chunks(function, x.chunks, x.compute()))
    check(
        x.map_blocks(lambda block: np.full(block.shape, 3.0))[1:].T, np.full((4, len(x) - 1), 3.0)
    )


def test_blockwise_passes_lists_of_chunks_and_new_axes():
    x, y = da.from_array(VALUES, chunks=(5, 4)), da.from_array(VALUES.T, chunks=(4, 6))

    def products(left, right):
        return sum(a @ b for a, b in zip(left, right, strict=True))

    check(da.blockwise(products, "ik", x, "ij", y, "jk", dtype=float), VALUES @ VALUES.T)
    check(da.blockwise(lambda a: a.T, "ji", x, "ij", dtype=float), VALUES.T)
    pairs = da.blockwise(lambda a: np.stack([a, -a], -1), "ijk", x, "ij", new_axes={"k": 2})
    check(pairs, np.stack([VALUES, -VALUES], -1))


@pytest.mark.parametrize("vectorize", [False, True])
def test_a_gufunc_may_have_several_results(vectorize):
    def summary(line, weights):
        return (line * weights).sum(-1), np.argmax(line, axis=-1), np.diff(line)

    x = da.from_array(VALUES, chunks=(5, -1))
    options = {"output_sizes": {"j": 12}, "output_dtypes": [float, int, float]}
    made = da.apply_gufunc(summary, "(i),(i)->(),(),(j)", x, x[0], vectorize=vectorize, **options)
    for one, expected in zip(made, summary(VALUES, VALUES[0]), strict=True):
        check(one, expected)
        check(pickle.loads(pickle.dumps(one)), expected)


@pytest.mark.parametrize("is_on", [True, False])
def test_a_gufunc_receives_none_as_an_array(is_on):
    def mean(weights, line, other):
        is_none = type(other) is np.ndarray and other.shape == () and (weights == None).all()  # noqa: E711
        return line.mean(-1) * is_none

    x = da.from_array(VALUES, chunks=(5, -1))
    with tessera.config.set({"optimization.translate": is_on}):
        made = da.apply_gufunc(mean, "(),(i),()->()", None, x, None)
        assert is_translated(made) == is_on, remarks(made)
        assert_allclose(made.compute(), VALUES.mean(-1))


@pytest.mark.parametrize("is_on", [True, False])
def test_the_small_arguments_of_a_gufunc_are_known_and_private(is_on):
    def fitted(line, places, degree):
        places -= 6
        return np.interp(places / 2, places, line) - np.polyfit(places, line, degree)[..., 0]

    x, places = da.from_array(VALUES[:3], chunks=(1, -1)), np.arange(13.0)
    expected = [fitted(line, places.copy(), 2) for line in VALUES[:3]]
    with tessera.config.set({"optimization.translate": is_on}):
        arguments = "(i),(i),()->(i)", x, places, 2
        made = da.apply_gufunc(lambda x, *rest: fitted(x[0], *rest)[None], *arguments)
        places[:] = 0
        assert is_translated(made) == is_on, remarks(made)
        assert_allclose(made.compute(), expected)


def test_a_custom_reduction_is_translated_at_each_level():
    def squares(block, axis, keepdims):
        return np.sum(block**2, axis=axis, keepdims=keepdims)

    x = da.from_array(VALUES, chunks=(3, 4))
    check(da.reduction(x, squares, np.sum, 0, dtype=float, split_every=2), (VALUES**2).sum(0))


def test_the_chunks_may_change_their_sizes():
    x = da.from_array(VALUES[:12, :12], chunks=(4, 6))
    halved = x.map_blocks(lambda b: b.reshape(2, 2, 3, 2).mean((1, 3)), chunks=(2, 3), dtype=float)
    check(halved, VALUES[:12, :12].reshape(6, 2, 6, 2).mean((1, 3)))


def test_what_a_function_reads_is_read_at_each_compute(monkeypatch):
    model, table = functions.Model(1), np.ones(13)
    x = mapped(lambda block: block * SCALE + model.slope + table + SETTINGS["shift"][0])
    check(x, VALUES * 2 + 3)
    changes = [
        lambda: monkeypatch.setitem(globals(), "SCALE", 5),
        lambda: setattr(model, "slope", 2),
        lambda: table.fill(2),
        lambda: monkeypatch.setitem(SETTINGS, "shift", [2]),
    ]
    for count, change in enumerate(changes):
        change()
        check(x, VALUES * 5 + 3 + count)


LINE = collections.namedtuple("Line", "slope offset")(2, 1)


def by_record(block):
    return block[np.s_[::-1]] * LINE.slope + LINE.offset


@pytest.mark.parametrize(
    "function", [functions.MODEL, functions.by_masks, functions.FILTERS[0], by_record]
)
def test_a_function_that_is_seen_again_is_not_followed_again(function, monkeypatch):
    from tessera.array._translate import tracing

    expected = by_chunks(function, ((7, 7), (13,)), VALUES)
    check(mapped(function), expected)
    monkeypatch.delattr(tracing, "Traces")
    check(mapped(function), expected)


def test_a_compute_widens_a_dtype_without_calling_the_function(anywhere, monkeypatch):
    from tessera.array._functions import execution

    def on_one_branch(block):
        return block.astype("f8") if block.max() > 99 else block

    x, thirds = da.from_array(WITH_NAN, 7), WITH_NAN * np.float64(1 / 3)
    assert x.map_blocks(on_one_branch, dtype="f4").compute().dtype == "f4"
    y = x.map_blocks(lambda block: block * np.float64(1 / 3), dtype="f4")
    assert "widens the dtype tries again" in remarks(y)[0]
    monkeypatch.delattr(execution, "_run")
    assert_array_equal((y + 1).compute(), thirds + 1, strict=True)
    assert y.dtype == "f4"


def test_a_loop_widens_the_dtypes_of_its_steps(anywhere):
    def step(block):
        return block * np.float64(0.3) + 1

    x, values = da.from_array(VALUES, 7), VALUES
    for _ in range(6):
        new = x.map_blocks(step, dtype="f4")
        assert float(abs(new - x).max()) == abs(step(values) - values).max()
        x, values = new, step(values)
    assert_array_equal(x.compute(), values, strict=True)


def test_the_conjugate_of_a_real_array_is_that_array():
    def doubled(block):
        same = block.conj()
        same *= 2
        return block

    check(mapped(doubled), 2 * VALUES)


@pytest.mark.sample(4)
@pytest.mark.parametrize("mode", ["reflect", "mirror", "wrap"])
@pytest.mark.parametrize("name", ["gaussian_filter", "uniform_filter", "maximum_filter"])
def test_filters_of_lines_may_be_longer_than_a_chunk(name, mode):
    def filtered(block):
        return getattr(functions.ndimage, name)(block, 13, mode=mode)

    x = da.from_array(VALUES, chunks=((1, 2, 11), (3, 10)))
    check(x.map_blocks(filtered, dtype=float), by_chunks(filtered, x.chunks, VALUES))


SEEN = []
SHARED = np.zeros(13)
LOCAL, LAZY = threading.local(), types.ModuleType("lazy")
LAZY.__getattr__ = lambda name: 2


def appends(block):
    SEEN.append(block.shape)
    return block


def accumulates(block):
    np.add(SHARED, block[0], out=SHARED)
    return block


def writes_through_a_reshape(block):
    block.reshape(-1)[0] = 1
    return block


def raises_for_values(block):
    if block.max() > 100:
        raise ValueError("too large")
    return block


def drops_a_lookup(block):
    _ = functions.EDGES[(block > 0) * block.astype(int)]
    return block


def counts_lines(block):
    found = []
    return np.apply_along_axis(lambda line: (found.append(0), line + len(found))[1], 1, block)


@pytest.mark.parametrize(
    ("function", "reason"),
    [
        (appends, r"test_translation.py:\d+ changes a list that it did not create"),
        (accumulates, "writes to an array that it did not create"),
        (writes_through_a_reshape, "another that may share its memory"),
        (raises_for_values, "may raise ValueError"),
        (drops_a_lookup, "may raise an exception in a value that it drops"),
        (counts_lines, "changes a list"),
        (lambda block: block + 0 * np.random.rand(), "calls .*rand, which is not translated"),
        (lambda block: block + 0 * random.random(), "which is not translated"),
        (lambda block: block + np.argsort(block) * 0, "stable"),
        (lambda block: block + np.sqrt((block > 0).astype("i1")), "float16"),
        (lambda block, block_id=None: block + block_id[0] * 0, "block_id"),
        (lambda block: block + 0 * hasattr(LOCAL, "gain"), "reads the attribute gain"),
        (lambda block: block * getattr(LAZY, "gain", 1), "reads the attribute gain"),
        (lambda block: block * ("numpy" in sys.modules), "asks which modules are loaded"),
        (eval("lambda block: block"), "source is not available"),
    ],
)
def test_a_function_that_cannot_be_translated_runs_and_is_explained(function, reason):
    x = mapped(function)
    assert re.search(f"runs in Python, because .*{reason}", remarks(x)[0])
    if "block_id" not in reason:
        assert_allclose(x.compute(), by_chunks(function, x.chunks, VALUES))


def test_an_attempt_to_translate_has_no_effects():
    x, before = mapped(appends), len(SEEN)
    x.explain()
    assert len(SEEN) == before
    x.compute()
    assert len(SEEN) == before + 2


def test_the_loaded_code_counts_and_not_an_edited_file():
    function = loaded("def function(block):\n    return block + 1\n", "<edited>")
    loaded("def function(block):\n    return block - 9\n", "<edited>")
    assert "differs from the loaded code" in remarks(mapped(function))[0]
    assert_array_equal(mapped(function).compute(), VALUES + 1)


@pytest.mark.parametrize(
    ("function", "dtype", "error"),
    [
        (lambda block: 2 ** block.astype(int), int, ValueError),
        (lambda block: functions.WEIGHTS[block.astype(int)], float, IndexError),
        (lambda block: block + block[block > 99].max(), float, ValueError),
        (lambda block: np.ravel_multi_index([block.astype(int)], [9]), int, ValueError),
        (lambda block: block + math.sqrt(block.min()), float, ValueError),
        (lambda block: block + math.exp(block.max() * 999), float, OverflowError),
        (lambda block: block + (float(block.max()) * 1e200) ** 2, float, OverflowError),
        (lambda block: block + 1 / len(block[block > 99]), float, ZeroDivisionError),
        (lambda block: block + np.average(block, weights=block * 0), float, ZeroDivisionError),
        (lambda block: block + np.nanargmax(block * np.nan), float, ValueError),
        (lambda block: block + np.percentile(block[block > 99], 5), float, IndexError),
        (lambda block: block + np.polyfit(*[block[block > 99]] * 2, 1)[0], float, TypeError),
        (lambda block: block + block[block > 99][0], float, IndexError),
        (lambda block: block + (block.any() and block[block > 99].min()) * 1.0, float, ValueError),
        (lambda block: np.choose(block.astype(int), [1, 2]), int, ValueError),
    ],
)
def test_exceptions_that_depend_on_the_elements_are_still_raised(function, dtype, error):
    x = mapped(function, dtype=dtype)
    assert is_translated(x)
    with pytest.raises(error):
        x.compute()


def test_a_caller_who_asks_for_floating_point_errors_gets_them():
    x = mapped(lambda block: np.log(-abs(block)))
    assert is_translated(x)
    with np.errstate(invalid="raise"), pytest.raises(FloatingPointError):
        x.compute()
    with warnings.catch_warnings(action="error"), pytest.raises(RuntimeWarning):
        x.compute()
    with pytest.warns(RuntimeWarning, match="invalid value"):
        x.compute()


def test_a_caller_who_asks_for_the_errors_of_special_functions_gets_them():
    x = mapped(lambda block: functions.special.gamma(block * 0))
    assert is_translated(x)
    with functions.special.errstate(singular="raise"):
        assert "scipy.special.errstate" in remarks(x)[0]


def test_settings_turn_translation_off():
    x = mapped(functions.scaled)
    assert "call " not in x.explain()
    assert "call " in x.explain(optimize_graph=False)
    with tessera.config.set({"optimization.translate": False}):
        assert "optimization.translate is off" in remarks(x)[0]
    with (
        tessera.config.set({"optimization.translate": "no"}),
        pytest.raises(ValueError, match="check"),
    ):
        x.compute()


def test_the_checking_mode_finds_a_wrong_translation(monkeypatch):
    from tessera.array._translate import arithmetic

    x = da.from_array(VALUES, chunks=5)
    with tessera.config.set({"optimization.translate": "check"}):
        smooth = x.map_overlap(functions.diffused, depth=1, boundary="nearest", dtype=float)
        check(smooth, functions.diffused(np.pad(VALUES, 1, "edge"))[1:-1, 1:-1])
        monkeypatch.setitem(
            arithmetic._core.ELEMENTWISE, "tanh", arithmetic._core.ELEMENTWISE["sin"]
        )
        with pytest.raises(AssertionError, match="the translation of lambda gives"):
            x.map_blocks(lambda block: np.tanh(block) + 77).compute()


def test_a_cluster_without_pickle_runs_a_translated_function_with_the_same_bits(cluster):
    def build():
        x = da.from_array(VALUES, chunks=(5, 4)).map_blocks(lambda b: np.exp(b) * SCALE - b.mean())
        return x.map_overlap(functions.diffused, depth=1, boundary="none", dtype=float)

    expected = build().compute()
    with Client(cluster, timeout=PATIENCE, allow_pickle=False):
        assert_array_equal(build().compute(), expected)
        assert "another value on the workers" in remarks(mapped(lambda b: b + SHARED))[0]


@pytest.mark.thorough
def test_workers_without_pickle_know_the_task_that_warns_of_a_fit(tmp_path):
    def fitted(block):
        return block + np.polyfit(block[0], block[1], 1)[0]

    with Daemons(tmp_path) as daemons:
        daemons.scheduler("--no-dashboard")
        daemons.worker("--python-module", functions.__file__)
        with Client(daemons.file, timeout=PATIENCE, allow_pickle=False):
            check(mapped(fitted), by_chunks(fitted, ((7, 7), (13,)), VALUES))


def test_the_report_names_the_line_and_the_construct():
    program = (
        "import numpy as np, dask.array as da\n"
        "def noisy(block):\n"
        "    return block + np.random.rand()\n"
        "da.ones(4, chunks=2).map_blocks(noisy).map_blocks(lambda block: block + 1).compute()\n"
    )
    command = [sys.executable, "-m", "tessera", "--report", "-c", program]
    report = subprocess.run(command, capture_output=True, text=True, check=True, timeout=PATIENCE)
    assert re.search(r"noisy runs in Python, because <string>:3 calls .*rand", report.stderr)
    assert "lambda runs in Python" not in report.stderr
