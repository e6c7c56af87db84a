# SPDX-License-Identifier: Apache-2.0
"""Writes random functions of two chunks, whose statements keep the shape of the first one.

All values stay small multiples of a power of two. Their sums are therefore exact in any order, and
a translation must give the very same elements. Only a statistic in the last line may be rounded.
The result also depends on the dtypes of the variables, and on the globals that `OUTSIDE` defines.
"""

import random

VALUES = [
    *("{a} + {b}", "{a} - {b}", "{a} * {k}", "{a} / 2", "{a} // 2", "{a} % 3", "-{a}", "abs({a})"),
    *("np.minimum({a}, {b})", "np.where({a} > {k}, {b}, {k})", "np.clip({a}, -3, 4)"),
    *("({a} > {b}) * {k}", "np.sign({a}) * {b}", "{a}.astype({dtype})", "np.floor({a} * 0.5)"),
    *("{a}", "{a}.copy()", "np.asarray({a})", "{a}[::-1]", "{a}[:, ::-1]", "{a}.T.T"),
    *("np.zeros_like({a})", "np.full({a}.shape, {k})", "{a} + len({b})", "{a} + {b}[{end}]"),
    *("np.roll({a}, {k}, {axis})", "{a} + {b}[:, {end}, None]", "np.sort({a}, {axis})"),
    "{a} - {b}.{fold}(axis={axis}, keepdims=True)",
    "{a} + {b}.{fold}()",
    "np.cumsum({a} > 0, axis={axis})",
    "np.pad({a}, 1, '{mode}')[{window}, {window2}]",
    "np.diff({a}, axis={axis}, prepend=0)",
    "{a} + np.arange({a}.shape[1])",
    "{a}.ravel()[::-1].reshape({a}.shape)",
    "np.concatenate([{a}[1:], {b}[:1]])",
    "{a} if {b}[{end}, 0] > 0 else {a}[::-1]",
    "np.searchsorted([-2, 0, 0.5, 3], {a})",
    "np.stack([{a}, {b}, {a}[::-1]], {axis}).{fold}({axis}) * 1",
    "np.array([row - row.{fold}() for row in {a}])",
    "np.apply_along_axis(np.convolve, {axis}, {a}, [{k}], 'same')",
    "np.einsum('ij,j->ij', {a}, {b}[{end}] > 0)",
    "np.choose({a} > 0, [{b}, {k}])",
    "{dtype2}({a})",
    "{a} + {summary}",
    "{a} - {summary}",
    "np.vectorize(lambda v: {number})({a}) * 1",
    "np.vectorize(lambda v, w: ({number}) + w)({a}, {b})",
    "np.vectorize(lambda v: {number}, [float])({a})",
    "{a} + is_symmetric(scipy.fft.{transform}({b} * 0.7, {length}, {axis}), {axis})",
    "{a} + {outside}",
    "helper({a}) * {outside}",
]
NUMBERS = ["2.5 * v", "abs(v) * 0.5", "v > 0", "v * np.float32(2)", "float(v)", "v / 2"]
# These make a selection of the selection `s`.
SELECTIONS = [
    *("{dtype2}({s})", "{a}.dtype.type({s})", "{s}.astype({dtype})", "np.array({s}, {dtype})"),
    *("np.asarray({s}, {dtype})", "{s}.astype({a}.dtype, copy=False)", "{s}.copy()", "{s}.real"),
    *("({s} * {k})", "(+{s})", "np.clip({s}, -2, 3)", "{s}.clip(max=2)", "np.round({s})"),
    *("np.nan_to_num({s})", "np.where({s} > 1, {s}, {k})", "{s}[{s} < 3]", "{s}.conj()"),
    *("np.full_like({s}, {k})", "np.ones_like({s})", "np.searchsorted([0, 2], {s})"),
    *("np.interp({s}, [0, 4], [1, 3])", "np.atleast_1d({s})", "(np.logical_not({s}) * 2)"),
]
SUMMARIES = [
    *("{s}.sum()", "len({s})", "np.count_nonzero({s})", "{s}.max(initial=-9)", "{s}.all()"),
    *("np.nansum({s})", "np.histogram({s}, [-9, 1, 9])[0][{end}]", "np.add.reduce({s})"),
]
STATISTICS = [
    *("np.{nan}var({s}, ddof={ddof})", "np.{nan}std({s}, ddof={ddof})", "np.{nan}mean({s})"),
    *("np.{nan}median({s})", "np.{nan}var(np.where({s} > 2, {odd}, {s}), ddof={ddof})"),
    "np.{nan}std({a}, {axis}, ddof={ddof}, keepdims=True, where={b} > 0)",
    "np.{nan}var(np.where({b} > 0, {odd}, {a}), {axis}, ddof={ddof}, keepdims=True)",
    "np.{nan}quantile(np.where({b} > 1, {odd}, {a}), {share}, {axis}, keepdims=True)",
]
READS = [
    *("helper.weight", "helper.options['shift']", "len(helper.__name__)", "bound.weight"),
    *("getattr(helper, 'extra', 0)", "model.weight", "model.helper.weight", "table[0]"),
    *("(plain is PLAIN[0])", "WEIGHTS[plain]", "len(helper.__doc__)"),
]
# `configure(n)` replaces the globals by similar objects. The earlier ones stay alive and unchanged.
OUTSIDE = """
import functools, types, scipy.fft

def is_symmetric(spectrum, axis):
    return (spectrum == np.roll(np.flip(spectrum, axis), 1, axis).conj()).all()

def new_function():
    return lambda block: block + 1

PLAIN, earlier, table = [new_function(), new_function()], [], np.zeros(2)
WEIGHTS, model = {PLAIN[0]: 1, PLAIN[1]: 2}, types.SimpleNamespace()

def configure(n):
    global helper, bound, plain
    helper, bound, plain = new_function(), functools.partial(np.add, 1), PLAIN[n]
    helper.weight = bound.weight = model.weight = table[0] = n + 1
    helper.options, model.helper = {"shift": n}, helper
    helper.__name__ = helper.__doc__ = "f" * (n + 1)
    vars(helper).update({"extra": 2} if n else {})
    earlier.append((helper, bound))
"""
STATEMENTS = [
    *("{a}[{part}] = {b}[{part}]", "{a}[{part}] = {k}", "{a}[:, {part}] += {k}", "{a} *= {k}"),
    *("{a}[1:] = {b}[:-1]", "{a}[1:-1, 1:-1] = {b}[2:, :-2] - {b}[:-2, 1:-1]", "{a}[{end}] = 1"),
    *("{a}[{b} > {k}] = {k}", "{a}[{b} < 1] -= 1", "{a}.T[{part}] = 2", "np.abs({a}, out={a})"),
    "for i in range(len(x)): {a}[i] = {b}[i] + {b}[i, {end}]",
    "for i in range(1, x.shape[1]): {a}[{part}, i] = {b}[{part}, i - 1]",
    "for i, row in enumerate({b}): {a}[-1 - i, ::-1] = row",
    "{a}[{b} > {k}] = {whole_selection}",
    "s = {s}; t = np.asarray(s); t *= 2; {a} = {a} + s.sum()",
]


def _selection(rng, words, steps):
    text = "{a}[{b} > {k}]".format(**words)
    for _ in range(rng.randint(0, 2)):
        text = rng.choice(steps).format(**words | {"s": text})
    return text


def _words(rng, names):
    words = {
        "a": rng.choice(names[-3:]),
        "b": rng.choice(names),
        "k": rng.choice([-1, 1, 2]),
        "axis": rng.choice([0, 1, -1]),
        "end": rng.choice([0, -1]),
        "dtype": rng.choice(["float", "np.float32", "int", "np.int16"]),
        "dtype2": rng.choice(["np.float64", "np.float32", "np.int64", "np.int16"]),
        "fold": rng.choice(["min", "max", "sum", "argmax", "any"]),
        "mode": rng.choice(["constant", "edge", "wrap", "symmetric"]),
        "part": rng.choice(["1:", ":-1", "::2", "1:-1", "::-2", "-1:"]),
        "window": rng.choice(["1:-1", "2:", ":-2"]),
        "window2": rng.choice(["1:-1", "2:", ":-2"]),
        "number": rng.choice(NUMBERS),
        "outside": rng.choice(READS),
        "transform": rng.choice(["fft", "ifft"]),
        "length": rng.choice([None, 15, 32]),
        "nan": rng.choice(["", "nan"]),
        "ddof": rng.choice([0, 1, 2, 3]),
        "odd": rng.choice(["np.nan", "np.inf", "-np.inf"]),
        "share": rng.choice([0, 0.0, 0.25, 0.5, 0.9, 1.0]),
    }
    words["s"] = _selection(rng, words, SELECTIONS)
    words["whole_selection"] = _selection(rng, words, [x for x in SELECTIONS if "{s}[" not in x])
    return words | {"summary": rng.choice(SUMMARIES).format(**words)}


def source_of(seed):
    """Return the text of a function called `function`, and whether its results are exact."""
    rng, names, lines = random.Random(seed), ["x", "y"], []
    for count in range(rng.randint(2, 7)):
        if rng.random() < 0.3:
            lines.append(rng.choice(STATEMENTS).format(**_words(rng, names)))
        else:
            lines.append(f"v{count} = {rng.choice(VALUES).format(**_words(rng, names))}")
            names.append(f"v{count}")
    terms = [
        f"{name} * {i + 1.0} + {name}.itemsize"
        for i, name in enumerate(names)
        if i == len(names) - 1 or rng.random() < 0.5
    ]
    is_exact = rng.random() < 0.6
    if not is_exact:
        terms.append(rng.choice(STATISTICS).format(**_words(rng, names)))
    lines.append(f"return {' + '.join(terms)}")
    return "def function(x, y):\n" + "".join(f"    {line}\n" for line in lines), is_exact
