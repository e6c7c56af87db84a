# SPDX-License-Identifier: Apache-2.0
"""A user's program, which test_types.py runs and gives to mypy and pyright.

The checkers must report each line that ends in `# wrong`, and no other.
"""

from typing import Any, assert_type

import numpy as np
import tessera
import tessera.array as da
from tessera.array import Array
from tessera.array.core import normalize_chunks
from tessera.array.core import rechunk as core_rechunk
from tessera.array.lib.stride_tricks import sliding_window_view
from tessera.celery import Celery, Task, chord, shared_task, signals
from tessera.celery.result import AsyncResult
from tessera.delayed import Delayed
from tessera.distributed import Client, Future, LocalCluster, Lock, as_completed, wait
from tessera.mpi import MPI


def operators(x: Array, y: Array) -> None:
    assert_type(2 * x, Array)
    assert_type(x @ y, Array)
    assert_type(-x, Array)
    assert_type(abs(x) ** 0.5, Array)
    assert_type(1 - x / 3 + 2 // (1 + x) % 2, Array)
    assert_type(x + np.ones(4), Array)
    assert_type(x == y, Array)
    assert_type(~(x > 0) & (x != y) | (1 < x), Array)  # noqa: SIM300
    assert_type(x[x > 0], Array)
    assert_type(divmod(x, 2), tuple[Array, Array])
    x[1:, None] += 1
    x *= 2
    print(sum([x, y]), pow(x, 2))
    print(
        np.asarray(x).sum(), np.sin(x), np.mean(x), float(x[0, 0]), len(x), [row.ndim for row in x]
    )


def methods(x: Array) -> None:
    assert_type(x.mean(), Array)
    assert_type(x.T, Array)
    assert_type(x.rechunk(5), Array)
    assert_type(x.sum(axis=(0, 1), dtype="f4", keepdims=True, split_every={0: 2}), Array)
    assert_type(x.std(0, ddof=1).max(split_every=4), Array)
    assert_type(x.argmax(axis=np.int64(0)), Array)
    assert_type(x.astype(np.float32).reshape(2, -1).ravel().cumsum(axis=0), Array)
    assert_type(x.clip(0, 1).round(2).conj().flatten().topk(2), Array)
    assert_type(x.map_blocks(np.add, 1, dtype=float), Array)
    assert_type(x.map_overlap(lambda block: block, depth={0: 1}, boundary="reflect"), Array)
    assert_type(x.blocks[0, 0].persist(), Array)
    assert_type(x.vindex[[0], [1]], Array)
    assert_type(x.nonzero(), tuple[Array, ...])
    assert_type(x.shape, tuple[int, ...])
    assert_type(x.name, str)
    x.store(np.empty(x.shape), lock=False)
    print(x.compute(scheduler="threads").tolist(), x.to_delayed().ravel())


def functions(x: Array) -> None:
    assert_type(da.sin(x), Array)
    assert_type(da.arctan2(x, 1, out=x.copy(), where=x > 0, dtype=float), Array)
    assert_type(da.add.reduce(x), Array)
    assert_type(da.multiply.outer(x, x), Array)
    assert_type(da.modf(x), tuple[Array, Array])
    assert_type(da.sum(x), Array)
    assert_type(da.nanmean(x, axis=[0], split_every=2, out=None), Array)
    assert_type(da.amax(x), Array)
    assert_type(da.cumsum(x, axis=0, method="blelloch"), Array)
    assert_type(da.percentile(x, [50]), Array)
    assert_type(da.sort(x), Array)
    assert_type(da.diag(x), Array)
    assert_type(da.where(x > 0, x, 0), Array)
    assert_type(da.where(x > 0), tuple[Array, ...])
    assert_type(da.unique(x), Array)
    assert_type(da.average(x, axis=0), Array)
    assert_type(da.atleast_2d(x), Array)
    assert_type(da.gradient(x, axis=0), Array)
    assert_type(da.concatenate([x, np.ones((1, 4))]), Array)
    assert_type(da.moveaxis(x, [0], [1]), Array)
    assert_type(sliding_window_view(x, 2, axis=0), Array)
    assert_type(core_rechunk(x), Array)
    assert_type(da.linalg.inv(x + da.eye(4)), Array)
    assert_type(da.fft.fft(x), Array)
    assert_type(da.random.normal(0, 1, size=(4, 4), chunks=2), Array)
    assert_type(da.random.default_rng(1).random(4), Array)
    values, counts = da.unique(x, return_counts=True)
    rows, columns = da.gradient(x)
    q, r = da.linalg.qr(x)
    print(tessera.compute(values + counts, rows * columns, q @ r), da.stats.skew(x))
    assert_type(da.ma.filled(x), Array)
    assert_type(da.ma.masked_less(x, 0).count(), Array)
    x = da.ma.masked_less(x, 0)
    print(2 * da.ma.masked_invalid(x).filled(0), (da.ma.masked_less(x, 1) + 1).mean())


def creation() -> None:
    by_axis = {0: "auto", 1: -1}
    listed = [(1, 3), 2]
    assert_type(da.ones(3), Array)
    assert_type(da.zeros((4, 4), chunks=(2, "auto"), dtype=da.float32), Array)
    assert_type(da.zeros([4, 4], chunks=((1, 3), (4,)), dtype="int8"), Array)
    assert_type(da.full((4, 4), da.nan, chunks=by_axis), Array)
    assert_type(da.empty((4, 4), chunks=listed), Array)
    assert_type(da.ones(1e3, chunks=1e2), Array)
    assert_type(da.from_array(np.ones((4, 4)), chunks=np.array([2, 2]), name=False), Array)
    assert_type(da.asarray([1], chunks="1MiB"), Array)
    assert_type(da.ones_like(a=np.ones(3), chunks=None), Array)
    assert_type(da.arange(np.datetime64("2020-01-01"), np.datetime64("2020-01-05")), Array)
    assert_type(da.linspace(start=0, stop=np.float32(1), num=3), Array)
    assert_type(da.from_delayed(tessera.delayed(np.ones)(2), (np.nan,), float), Array)
    assert_type(normalize_chunks(2, (4,)), tuple[tuple[int, ...], ...])
    assert_type(da.linspace(0, 1, retstep=True), Any)


def submodules() -> None:
    x = assert_type(da.random.normal(size=(4, 4), chunks=2), Array)
    assert_type(da.random.standard_normal((4, 4), 2), Array)
    assert_type(da.random.default_rng(0).integers(0, 5, size=3), Array)
    u, s, vh = da.linalg.svd(x)
    assert_type((u, s, vh), tuple[Array, Array, Array])
    assert_type(da.linalg.svd(x, compute_uv=False), Array)
    assert_type(da.linalg.qr(x).R, Array)
    assert_type(da.linalg.qr(x, "r"), Array)
    assert_type(da.fft.rfft(x, axis=0), Array)
    assert_type(da.ndimage.gaussian_filter(x, 1, mode="wrap"), Array)


def delayed_calls() -> None:
    @tessera.delayed(nout=2)
    def twice(n: int) -> tuple[int, int]:
        return n, n

    a, b = twice(1)
    total = assert_type(2 * a + tessera.delayed(abs)(-b), Delayed)
    with tessera.config.set(scheduler="sync"):
        assert tessera.compute(total, sum([a, b])) == (3, 2)


def messages_between_ranks(comm: MPI.Comm, op: MPI.Op) -> None:
    data, status = np.zeros(3), MPI.Status()
    comm.Allreduce(MPI.IN_PLACE, [data, MPI.DOUBLE], op=op)
    requests: list[MPI.Request] = [comm.Isend(np.ones(3), 0), comm.Irecv(data, MPI.ANY_SOURCE)]
    MPI.Request.Waitall(requests, [status])
    assert sum(comm.gather(comm.rank)) == 0
    grid = comm.Create_cart(MPI.Compute_dims(comm.size, 2), periods=[True, False])
    assert_type(grid.coords[0] + grid.dim, int)


# The next three functions are only checked. Other tests run such programs.
def futures() -> None:
    with LocalCluster(n_workers=2) as cluster, Client(cluster) as client, Lock("results"):
        future = assert_type(client.submit(pow, 2, 3, retries=1), Future)
        squares = client.map(pow, range(3), [2] * 3)
        client.cluster.scale(3)
        client.wait_for_workers(3, timeout="3s")
        print(sum(client.gather(squares)) + future.result(timeout=3), wait(squares).done)
        for done, value in as_completed(squares, with_results=True):
            print(done.key, value)


async def awaited_futures() -> None:
    async with Client(asynchronous=True) as client:
        print(await client.gather(client.map(abs, [1])), await client.submit(abs, 1))


def celery_tasks(app: Celery) -> None:
    class Stored(Task):
        table = "results"

    @app.task
    def add(x: int, y: int) -> int:
        return x + y

    @app.task(bind=True, base=Stored, max_retries=2)
    def flaky(self: Stored) -> None:
        raise self.retry(countdown=self.request.retries)

    @shared_task
    def total(numbers: list[int]) -> int:
        return sum(numbers)

    app.conf.task_always_eager = True
    signals.task_prerun.connect(print)
    result = assert_type(add.delay(1, 2), AsyncResult)
    print(result.get(timeout=1), result.status.lower(), flaky.table.upper())
    chord(add.s(n, n) | add.s(1) for n in range(3))(total.s()).get()
    app.control.revoke(result.id)


def mistakes_outside_arrays(client: Client, app: Celery, task: Task) -> None:
    da.random.default_rng().nromal()  # wrong
    da.fft.rftt(da.ones(4))  # wrong
    client.sumbit(abs, 1)  # wrong
    client.gather([], error="skip")  # wrong
    app.send_tasks("add")  # wrong
    task.dealy()  # wrong
    task.delay().gte()  # wrong
    signals.task_started.connect(print)  # wrong
    MPI.COMM_WROLD.Barrier()  # wrong
    MPI.COMM_WORLD.Sned(b"", 0)  # wrong


def mistakes(x: Array) -> None:
    da.onse(3)  # wrong
    x.maen()  # wrong
    tessera.compte(x)  # wrong
    da.ma.masked_les(x, 0)  # wrong
    da.core.rechunks(x)  # wrong
    da.linalg.invert(x)  # wrong
    da.random.normall()  # wrong
    da.sin(x).compte()  # wrong
    da.sin(x, x, x)  # wrong
    da.hypot(x)  # wrong
    da.subtract.reduce(x)  # wrong
    da.sum(x, axes=0)  # wrong
    x.mean(axis="time")  # wrong
    x.swapaxes(0)  # wrong


if __name__ == "__main__":
    operators(da.ones((4, 4), chunks=2), da.ones((4, 4)))
    methods(da.ones((4, 4), chunks=2))
    functions(da.ones((4, 4), chunks=2))
    creation()
    submodules()
    delayed_calls()
    messages_between_ranks(MPI.COMM_WORLD, MPI.SUM)
