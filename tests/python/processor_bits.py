# SPDX-License-Identifier: Apache-2.0
"""Checks that two processors compute the same bits, as docs/reference/compatibility.md promises.

    processor_bits.py write FILE        on the first
    processor_bits.py compare FILE      on the second

The file holds the inputs too, because NumPy's own results depend on the processor. Any NaN equals
any other. The other exceptions of that page are left out.
"""

import inspect
import pathlib
import pickle
import sys
import warnings
from functools import partial

import ml_dtypes
import numpy as np
import tessera.array as da

SHAPE, CHUNKS = (24, 105), (13, 70)
DTYPES = [np.dtype(one) for one in [*"?bhilBHILefdFD", ml_dtypes.bfloat16]]
EDGES = [0.0, -0.0, 1, -1, 0.5, -2.5, np.inf, -np.inf, np.nan, 1e-40, 5e-324, 1e308, 2**31, 2**63]
ALONG_AXES = """sum prod mean var std min max argmin argmax nansum nanprod nanmean nanvar nanmin
nanmax median nanmedian cumsum cumprod nancumsum cummax sort argsort gradient"""
OTHERS = {
    "angle": da.angle,
    "sinc": da.sinc,
    "i0": da.i0,
    "round": lambda x: da.round(x, 2),
    "clip": lambda x: da.clip(x, 0, x[::-1]),
    "powers": lambda x: (x**2, x**3, x**0.5, x**-1.5),
    "chain": lambda x: ((x * x[::-1] + x) / 3 - da.sqrt(abs(x)) * 0.1).sum(axis=0),
    "average": lambda x: da.average(x, 0, weights=x[::-1]),
    "quantile": lambda x: da.quantile(x, [0.1, 0.77], axis=1),
    "histogram": lambda x: da.histogram(x, 9, (-3, 3), weights=x)[0],
    "unique": da.unique,
    "interp": lambda x: da.interp(x, [-3, 0.1, 7], [0.3, 5, -1]),
    "moving_mean": lambda x: da.moving_mean(x, 5, axis=1),
    "convolve": lambda x: da.convolve(x.ravel(), [0.1, 0.7, 0.3]),
    "correlate1d": lambda x: da.ndimage.correlate1d(x, [0.1, 0.23, 0.34, 0.23, 0.1]),
    "uniform_filter": lambda x: da.ndimage.uniform_filter(x, 3),
    "median_filter": lambda x: da.ndimage.median_filter(x, 3),
    "fft": lambda x: tuple(da.fft.fft(x, n) for n in (64, 101, 105, 1000)),
    "lfilter": lambda x: da.signal.lfilter([0.3, 0.1], [1.1, -0.7, 0.2], x, axis=0),
    "sosfiltfilt": lambda x: da.signal.sosfiltfilt(np.float32([0.3, 0.1, 0.2, 1, -0.7, 0.2]), x),
    "welch": lambda x: da.signal.welch(x, window=[0.1, 0.7, 0.9, 0.7, 0.1], detrend="linear")[1],
    "rfft2": da.fft.rfft2,
    "irfft": da.fft.irfft,
    "integer product": lambda x: x.astype(int) @ x.astype(int).T,
}
LAWS = {
    (): "exponential gumbel laplace logistic lognormal normal random rayleigh standard_cauchy",
    (0.3,): "gamma geometric logseries poisson power weibull",
    (41,): "chisquare gamma integers pareto poisson standard_t",
    (1.7,): "zipf",
    (0.6, 3.5): "beta f noncentral_chisquare normal uniform vonmises wald",
    (200, 0.3): "binomial negative_binomial",
    (30, 40, 50): "hypergeometric noncentral_f triangular",
    ((0.5, 2, 3),): "dirichlet",
    (90, (0.2, 0.3, 0.5)): "multinomial",
}


def make_inputs():
    """For each dtype, a pair of ordinary arrays, and a pair with edge cases and arbitrary bits."""
    rng = np.random.default_rng(1)
    for dtype in DTYPES:
        real, imaginary = rng.normal(size=(2, 2, *SHAPE)) * np.geomspace(0.3, 30, SHAPE[1])
        ordinary = (real + 1j * imaginary if dtype.kind != "b" else real > 0).astype(dtype)
        yield f"ordinary {dtype}", ordinary
        if dtype.kind != "b":
            wild = np.frombuffer(rng.bytes(ordinary.nbytes), dtype).reshape(2, *SHAPE).copy()
            wild[:, : len(EDGES), : len(EDGES)] = np.array(np.meshgrid(EDGES, EDGES)).astype(dtype)
            yield f"extreme {dtype}", wild


def calls_on(x, y):
    for ufunc in {one for one in vars(np).values() if isinstance(one, np.ufunc)}:
        if ufunc.signature is None and ufunc is not np.isnat:
            yield ufunc.__name__, partial(getattr(da, ufunc.__name__), *(x, y)[: ufunc.nin])
    for name in da.special.__all__:
        function = getattr(da.special, name)
        count = sum(p.default is p.empty for p in inspect.signature(function).parameters.values())
        yield f"special.{name}", partial(function, *(x, y)[:count])
    for name in ALONG_AXES.split():
        for axis in (0, 1, None):
            yield f"{name} along {axis}", partial(getattr(da, name), x, axis=axis)
    for dtype in DTYPES:
        yield f"astype {dtype}", partial(x.astype, dtype)
    for name, function in OTHERS.items():
        yield name, partial(function, x)


def calls(inputs):
    for label, pair in inputs.items():
        for name, call in calls_on(*(da.from_array(one, CHUNKS) for one in pair)):
            yield (name, label), call
    for parameters, names in LAWS.items():
        for name in names.split():
            law = getattr(da.random.default_rng(1), name)
            yield (f"random.{name}", str(parameters)), partial(law, *parameters, size=20_000)
    large = da.random.default_rng(2).normal(size=(1000, 1000), chunks=(600, 1000))
    for axis in (0, 1, None):
        yield (f"large chain along {axis}", ""), partial(da.std, (large * 0.1 + 3) * large, axis)
    yield ("linspace", ""), partial(da.linspace, 0.1, 7.3, 1001)
    yield ("arange", ""), partial(da.arange, 0.1, 7.3, 0.013)


def results_of(call):
    made = call()
    parts = made if isinstance(made, (tuple, list)) else [made]
    return [np.asarray(part) for part in da.compute(*parts)]


def bits_of(result):
    flat = result.flatten().view(result.real.dtype)
    if flat.dtype.kind not in "biu":
        flat[np.isnan(flat)] = np.nan
    return result.dtype, result.shape, flat.tobytes()


def write(path):
    inputs, results, names = dict(make_inputs()), {}, set()
    for key, call in calls(inputs):
        names.add(key[0])
        try:
            results[key] = results_of(call)
        except TypeError, ValueError, ZeroDivisionError:
            continue  # Not every function accepts every input.
    assert not (unused := names - {name for name, _ in results}), f"always failed: {unused}"
    path.write_bytes(pickle.dumps((inputs, results)))


def compare(path):
    inputs, results = pickle.loads(path.read_bytes())
    found = dict(calls(inputs))
    different = 0
    for key, want in sorted(results.items()):
        if list(map(bits_of, results_of(found[key]))) != list(map(bits_of, want)):
            different += 1
            print("different:", *key)
    print(f"{len(results) - different} of {len(results)} results have the same bits")
    sys.exit(different > 0)


if __name__ == "__main__":
    warnings.simplefilter("ignore")
    {"write": write, "compare": compare}[sys.argv[1]](pathlib.Path(sys.argv[2]))
