# SPDX-License-Identifier: Apache-2.0
#
# The transforms of bench/suite_fft.c by FFTW, on Tessera's input and compared with its result.

from functools import partial

from peer import SIZE, STORE, THREADS, assert_same, need, serve_job, timed

np = need("numpy")

# The elements of a row, their type, and the axes.
JOBS = {
    "lines": (1024, "complex128", (1,)),
    "narrow": (1024, "complex64", (1,)),
    "real": (1000, "float64", (1,)),
    "prime": (1009, "complex128", (1,)),
    "long": (1 << 18, "complex128", (1,)),
    "plane": (2048, "complex128", (0, 1)),
}


def left_by_tessera(name, like):
    return np.fromfile(f"{STORE}/{name}", like.dtype, like.size).reshape(like.shape)


def fftw(n, dtype, axes):
    pyfftw = need("pyfftw")
    x = pyfftw.empty_aligned((SIZE // n, n), dtype)
    kept = n // 2 + 1 if dtype == "float64" else n
    y = pyfftw.empty_aligned((SIZE // n, kept), np.result_type(dtype, 1j))
    plan = pyfftw.FFTW(x, y, axes, flags=["FFTW_MEASURE"], threads=THREADS, planning_timelimit=3)
    x[:] = left_by_tessera("input", x)
    plan.execute()
    assert_same(y, left_by_tessera("result", y))
    return partial(timed, plan.execute)


serve_job({name: partial(fftw, *job) for name, job in JOBS.items()})
