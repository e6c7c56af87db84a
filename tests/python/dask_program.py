# SPDX-License-Identifier: Apache-2.0
"""A program that mixes Dask's own modules with those that Tessera takes, and prints its results.

dask_program.py LOG [client]
"""

import contextlib
import operator
import os
import pathlib
import sys
import time

import dask
import dask.array as da
import dask.array.optimization
import dask.bag as db
import numpy as np
from dask.callbacks import Callback
from dask.delayed import Delayed, unpack_collections
from dask.graph_manipulation import bind, checkpoint, wait_on
from dask.highlevelgraph import HighLevelGraph

LOG = pathlib.Path(sys.argv[1])


def logged(value, path=str(LOG)):
    with open(path, "a") as file:
        file.write("x")
    return value


def length_of_log(block, path=str(LOG)):
    return block + (os.path.getsize(path) if os.path.exists(path) else 0)


def runs():
    count = len(LOG.read_text()) if LOG.exists() else 0
    LOG.unlink(missing_ok=True)
    return count


class Wrapper:
    """It passes Dask's protocol on to an array, as a quantity does."""

    def __init__(self, array):
        self.array = array

    def __getattr__(self, name):
        if not name.startswith("__dask_"):
            raise AttributeError(name)
        return getattr(self.array, name)

    def __dask_graph__(self):
        return self.array.__dask_graph__()

    def __dask_postcompute__(self):
        finalize, arguments = self.array.__dask_postcompute__()
        return lambda results: ("wrapped", finalize(results, *arguments).tolist()), ()

    def __dask_postpersist__(self):
        rebuild, arguments = self.array.__dask_postpersist__()
        return lambda graph: Wrapper(rebuild(graph, *arguments)), ()


def bags():
    numbers = db.from_sequence(range(10), npartitions=3).map(logged)
    print(dask.compute(numbers.sum(), {"max": numbers.max()}, da.ones(3).sum()), runs())
    print(dask.delayed(sorted)(numbers, reverse=True).compute(), runs())
    kept = numbers.persist()
    print(kept.sum().compute(), kept.filter(lambda n: n > 7).compute(), runs())
    parts = [dask.delayed(list)(range(n)) for n in (1, 3)]
    print(db.from_delayed(parts).compute(), dask.compute(*kept.to_delayed()))


def graphs():
    x = da.arange(24.0, chunks=8).reshape(6, 4).rechunk((2, 3))
    x = x.map_blocks(logged, dtype=float, meta=np.empty((0, 0)))
    print([[key[1:] for key in row] for row in x.__dask_keys__()], len(x.sum().__dask_keys__()))
    layer = {("y", i): (np.sum, (x.name, 2 - i, 0), 1) for i in range(2)}
    y = da.Array(HighLevelGraph.from_collections("y", layer, [x]), "y", ((2, 2),), float)
    print(runs(), (y + 1).compute(), runs(), isinstance(x.dask, HighLevelGraph))
    print(dask.get(dict(x.dask), (x.name, 1, 1)).tolist(), runs())
    print(da.Array(x.dask, x.name, x.chunks, x.dtype).sum().compute(), runs())
    print(checkpoint(x).compute(), runs(), wait_on(x).sum().compute())
    print(dask.compute(Wrapper(x[0])), dask.compute(*dask.persist(Wrapper(x[0]))))
    runs()

    late = da.zeros(2, chunks=1).map_blocks(length_of_log, dtype=float, meta=np.empty(0))
    print(bind(late, dask.delayed(logged)(dask.delayed(time.sleep)(0.2))).compute(), runs())

    shared = dask.delayed(logged)(5)
    layer = {"z": (operator.add, shared.key, 1)}
    z = Delayed("z", HighLevelGraph.from_collections("z", layer, [shared]))
    print(dask.compute(z, shared), runs(), len(unpack_collections([shared, z])[1]))


def other_names():
    points = da.arange(12.0, chunks=4).reshape(6, 2)
    counts, _ = da.histogramdd(points, bins=(2, 2), range=((0, 12), (0, 12)))
    print(isinstance(counts, da.Array), counts.compute().tolist())
    print(da.core.broadcast_chunks(((2, 2),), ((1,), (1,))), da.chunk.sum(np.ones(3), axis=0))
    dask.config.update_defaults({"mine": {"a": 1, "b": 2}})
    with dask.config.set({"mine.b": 3}):
        print(dask.config.get("mine"), dask.config.get("optimization.fuse.ave-width"))
    print(hasattr(da, "absent"), hasattr(dask, "absent"))


def callbacks():
    events = []
    hooks = {name: lambda *args, name=name: events.append(name) for name in ("pretask", "finish")}
    with Callback(**hooks):
        print(dask.delayed(abs)(dask.delayed(abs)(-1)).compute(), events)
        events.clear()
        print(da.ones(3).sum().compute(), events[0], events[-1])
    chosen = dask.base.get_scheduler(collections=[da.ones(1)])
    print(chosen is dask.threaded.get is not dask.multiprocessing.get, dask.base.get_scheduler())


if __name__ == "__main__":
    with contextlib.ExitStack() as stack:
        if "client" in sys.argv:
            from dask.distributed import Client

            stack.enter_context(Client(n_workers=2, dashboard_address=None, timeout=120))
        else:
            callbacks()
            stack.enter_context(dask.config.set(scheduler="threads"))
        bags()
        graphs()
        other_names()
