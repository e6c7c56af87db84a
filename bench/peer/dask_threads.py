# SPDX-License-Identifier: Apache-2.0
#
# Dask arrays on Dask's threads.

from peer import SIZE, THREADS, need, scratch_file, serve_job, side, timed

np = need("numpy")
dask, da = need("dask", "dask.array")
dask.config.set(scheduler="threads", num_workers=THREADS)

VECTOR_CHUNK = 1000000
CUTS = 8
RECHUNK_CUTS = 32
SHORT = 4


def of_vectors(build):
    def prepare():
        generator = np.random.default_rng(1)
        a = da.from_array(generator.random(SIZE), chunks=VECTOR_CHUNK)
        b = da.from_array(generator.random(SIZE), chunks=VECTOR_CHUNK)
        return lambda: timed(lambda: build(a, b).compute())

    return prepare


def of_matrix(build, shape=None):
    def prepare():
        x = np.random.default_rng(1).random(SIZE).reshape(shape or (side(), -1))
        y = da.from_array(x, chunks="auto")
        return lambda: timed(lambda: build(y).compute())

    return prepare


def of_square(build, columns=False):
    def prepare():
        x = np.random.default_rng(1).random((SIZE, SIZE))
        chunks = (SIZE, SIZE // RECHUNK_CUTS) if columns else (SIZE // CUTS, SIZE // CUTS)
        y = da.from_array(x, chunks=chunks)
        return lambda: timed(lambda: build(y).compute())

    return prepare


def product(dtype):
    def prepare():
        chunks = (2000, 2000)
        generator = np.random.default_rng(1)
        a = da.from_array(generator.random((SIZE, SIZE)).astype(dtype), chunks=chunks)
        b = da.from_array(generator.random((SIZE, SIZE)).astype(dtype), chunks=chunks)
        return lambda: 2.0 * SIZE**3 / timed(lambda: (a @ b).compute())

    return prepare


def of_normal(build, by_generator=False):
    def prepare():
        source = da.random.default_rng(1) if by_generator else da.random
        return lambda: timed(lambda: build(source.normal(
            size=(SIZE, SIZE), chunks=(SIZE // 10, SIZE // 10))).compute())

    return prepare


def centred_std(x):
    return (x - x.mean(axis=0)).std(axis=0)


class Mapped:
    """A mapped file that Dask slices. An array of NumPy's it would copy as a whole first."""

    def __init__(self, array):
        self.array, self.shape, self.dtype, self.ndim = array, array.shape, array.dtype, array.ndim

    def __getitem__(self, index):
        return self.array[index]


def npy_sum(chunks):
    path = scratch_file()
    np.save(path, np.random.default_rng(1).random((SIZE, SIZE)))

    def work():
        mapped = Mapped(np.load(path, mmap_mode="r"))
        return da.from_array(mapped, chunks, name=False, meta=np.empty((0, 0))).sum(axis=1).compute()

    return lambda: timed(work)


serve_job({
    "normal_mean": of_normal(lambda x: x.mean(axis=0)),
    "generator_mean": of_normal(lambda x: x.mean(axis=0), True),
    "normal_std": of_normal(lambda x: x.std()),
    "generator_std": of_normal(lambda x: x.std(), True),
    "normal_centred_std": of_normal(centred_std),
    "generator_centred_std": of_normal(centred_std, True),
    "sum_linear": of_vectors(lambda a, b: (2 * a + 3 * b).sum()),
    "mean_waves": of_vectors(lambda a, b: (da.sin(a)**2 + da.cos(b)**2).mean()),
    "sum_down": of_matrix(lambda x: x.sum(axis=0)),
    "sum_across": of_matrix(lambda x: x.sum(axis=1)),
    "sum_short_rows": of_matrix(lambda x: x.sum(axis=1), (-1, SHORT)),
    "sum_short_columns": of_matrix(lambda x: x.sum(axis=0), (SHORT, -1)),
    "var_down": of_matrix(lambda x: x.var(axis=0)),
    "min_all": of_matrix(lambda x: x.min()),
    "argmin_all": of_matrix(lambda x: x.argmin()),
    "matmul_f64": product(np.float64),
    "matmul_f32": product(np.float32),
    "transpose_add": of_square(lambda x: (x + x.T).mean(axis=1)),
    "rechunk_sum": of_square(lambda x: x.rechunk((SIZE // RECHUNK_CUTS, SIZE)).sum(axis=1), True),
    "strided_sum": of_square(lambda x: x[::2, ::3].sum(axis=1)),
    "npy_sum": lambda: npy_sum("auto"),
    "npy_sum_square": lambda: npy_sum(SIZE // CUTS),
})
