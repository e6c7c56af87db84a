# SPDX-License-Identifier: Apache-2.0
"""Each construct that keeps a function in Python is named in its plan, and so is a translation."""

import inspect
import re

import pytest
import tessera.array as da
from tessera.diagnostics import profile
from test_translation import VALUES, loaded, remarks


@pytest.mark.parametrize(
    ("body", "reason"),
    [
        ("import json", "imports json inside the function"),
        ("from daemons import PATIENCE", "imports daemons inside the function"),
        ("import absent_library", "imports absent_library, which is not installed here"),
        ("x = x + np.cov(x[:1, :1])", "calls numpy.cov, which has a side effect"),
        ("global y", "has the construct `global y`"),
        ("yield", "runs a generator function"),
        ("y += 1", "reads y before it is assigned"),
        ("x = missing", "reads missing, which is not defined"),
        ("x.shape = -1", "assigns to `x.shape`"),
        ("a, b = x.shape[:1]", "unpacks the wrong number of values"),
        ("assert x.max() < 99", "has an assertion that may fail"),
        ("print(1)", "has a side effect: it calls print"),
        ("with np.errstate(all='raise'): pass", "asks for exceptions at floating-point errors"),
        ("with x: pass", "enters `x`"),
        ("function(x)", "nests more than 24 calls"),
        ("while True: pass", "takes more than 20000 steps"),
        ("while x.max() > 0: x = x - 1", "branches on the elements too often"),
        ("for _ in range(601): x = x + 1", "makes more than 600 operations"),
        ("x = x + np.arange(10**10)[1]", "computes too much"),
        ("x = x + np.eye(10**5)[0, 0]", "computes too much"),
        ("x = x + len([0] * 10**10)", "computes too much"),
        ("x = x + (9**9**9 > 0)", "computes too much"),
        ("x = x.copy(order='Z')", "has an order other than"),
        ("x = np.zeros(x.shape, order='K')", "has an order other than"),
        ("x = np.add(x, 1, order='Z')", "has an order other than"),
        ("x = np.ones(x.shape, device='gpu')", "asks for another kind of array"),
        ("x = x.ravel('F')", "reshapes in another order"),
        ("x = x + x.strides[0]", "uses the attribute strides"),
        ("x = x + x.flags.c_contiguous", "depends on the layout"),
        ("if x: pass", "takes the truth of a whole array"),
        ("x = x[: x.argmax()]", "needs a number that depends on the elements"),
        ("x = x + int(x.max())", "converts an element to int"),
        ("x = x + float(x.max()) ** 0.5", "computes with Python numbers"),
        ("x = x + x[x > 0][1]", "indexes an array that a mask has selected"),
        ("x = x + x[x > 0].shape[0]", "needs the length of an array"),
        ("x = x[x > 0] + x[x < 0]", "combines an array that a mask has selected"),
        ("x = x + x[x[:, 0] > 0].sum()", "whole rows that a mask has selected"),
        ("x = x + x[x[:, 0] > 0, [2]].sum()", "by a mask and by another array"),
        ("x = x + np.median(x, overwrite_input=True)", "median with the keyword overwrite_input="),
        ("row = x[x[:, 0].argmax()]; row += 1", "another that may share its memory"),
        ("x[3, :7] = x[:, 1]", "assigns a line to another that overlaps it"),
        ("x[x.argmax(0)] = 0", "assigns to positions that depend on the elements"),
        ("np.broadcast_to(x, x.shape)[0] = 1", "writes to a read-only array"),
        ("x = np.exp(x, where=x > 0)", "leaves elements undefined"),
        ("x = np.modf(x)[0]", "calls the ufunc modf"),
        ("x = (x * 1j).astype(float)", "discards imaginary parts"),
        ("x = np.pad(x, 1, 'mean')[1:-1, 1:-1]", "pads in a mode"),
        ("x = np.searchsorted([2, 1], x)", "a table that is not sorted"),
        ("x = np.searchsorted(x[0], x)", "a table that depends on the elements"),
        ("x = x + np.bincount(x.argmax(0))[0]", "bincount, whose length depends"),
        ("x = x + np.histogram(x)[0][0]", "bins depend on the elements"),
        ("x = x + np.einsum('ii', x[:2, :2])", "takes a diagonal in einsum"),
        ("x = x + np.convolve(x[0], x[1])[0]", "weights that may not be finite"),
        ("x = x + np.polyfit(x[0], x[1], 6)[0]", "a degree outside 1 to 5"),
        ("x = x + np.polyfit(np.ones(13), x[1], 1)[0]", "poorly conditioned"),
        (
            "x = x if x.max() > 0 else x > 0; x = x + 0 * np.sum(2 ** x.astype(int))",
            "may also raise",
        ),
        ("x = x[1:]", "returns the shape"),
        ("x = x * 1j", "returns complex128 where float64 is declared"),
        ("x = None", "returns None"),
    ],
)
def test_each_obstacle_is_named(body, reason):
    function = loaded(f"def function(x):\n    {body}\n    return x\n", f"<{body}>")
    x = da.from_array(VALUES, chunks=(7, -1)).map_blocks(function, meta=VALUES[:0, :0])
    assert re.search(f"runs in Python, because .*{reason}", remarks(x)[0])


def test_a_refusal_inside_a_library_names_the_line_of_the_user():
    def function(block):
        return block + len(inspect.stack())

    x = da.from_array(VALUES, chunks=(7, -1)).map_blocks(function, meta=VALUES[:0, :0])
    line = function.__code__.co_firstlineno + 1
    assert f"because {__file__}:{line} calls inspect.stack, which " in remarks(x)[0]


def test_a_profile_names_each_translated_function():
    def doubled(block):
        return 2 * block

    def twice(block):
        return 2 * block

    x = da.from_array(VALUES, chunks=(7, -1))
    for function in doubled, twice, doubled:
        y = x.map_blocks(function)
        assert "is translated" in remarks(y)[0]
        y.compute()
        site = f"{__file__}:{function.__code__.co_firstlineno} in {function.__name__}"
        assert profile().rows[-1].site == site
    da.apply_gufunc(twice, "(i)->(i)", x, output_dtypes=x.dtype).compute()
    assert "twice" in profile().rows[-1].site
    (x + 1).compute()
    assert re.fullmatch(rf"{re.escape(__file__)}:\d+", profile().rows[-1].site)
