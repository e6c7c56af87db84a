# SPDX-License-Identifier: Apache-2.0
"""A program for Dask's scheduler of processes. It prints the same under `python -m tessera`."""

import dataclasses
import operator
import os
import sys
import threading
import warnings

import dask
import dask.array as da
import dask.bag as db
import dask.multiprocessing
import numpy as np

EFFECTS = []


class Complaint(Exception):
    pass


@dataclasses.dataclass
class Point:
    x: int


def complain():
    raise Complaint("no", 3)


def mark():
    os.environ["MARK"] = "set"


def nested():
    inner = dask.delayed(os.getppid)().compute(scheduler="processes")
    return inner == os.getpid(), int(da.arange(5, chunks=2).sum().compute())


def main():
    parent = os.getpid()

    def is_child(*unused):
        EFFECTS.append(1)
        return os.getpid() != parent

    call = dask.delayed(is_child)()
    ours = dask.base.get_scheduler(scheduler="processes")
    for scheduler in ("processes", "multiprocessing", dask.multiprocessing.get, ours):
        print(call.compute(scheduler=scheduler))
    graph = {
        "a": (is_child,),
        "b": (operator.not_, "a"),
        "lock": (threading.Lock,),
        "c": (is_child, "lock"),
    }
    print(list(dask.multiprocessing.get(graph, ["a", "b", "c"], num_workers=1)), EFFECTS)
    with dask.config.set(scheduler="processes"):
        words = db.from_sequence(["a", "b", "c", "a"] * 5, npartitions=4)
        groups = words.groupby(str.upper, shuffle="tasks").starmap(lambda k, v: (k, len(v)))
        x = da.ones(4, chunks=2).map_blocks(lambda b: b * is_child(), meta=np.ones(0))
        groups, *rest = dask.compute(groups, words.map(is_child).all(), dask.delayed(Point)(1))
        print(sorted(groups), rest, type(rest[1]) is Point)
        print(x.persist().compute(scheduler="sync"), dask.delayed(nested)().compute())
        marked = dask.delayed(os.getenv)("MARK")
        print(marked.compute(initializer=mark), os.getenv("MARK"))
        try:
            dask.delayed(complain)().compute()
        except Complaint as error:
            print(error.args)
        dask.delayed(print)("in a child", flush=True).compute()


if __name__ == "__main__":
    warnings.simplefilter("error", UserWarning)
    sys.stdout.reconfigure(line_buffering=True)
    main()
