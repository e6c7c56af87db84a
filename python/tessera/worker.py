# SPDX-License-Identifier: Apache-2.0
"""What a program, such as one of mpi4py, can lend to a cluster: its process and its memory."""

from __future__ import annotations

import math
import os
from collections.abc import Callable, Iterable
from types import SimpleNamespace
from typing import Any

import numpy as np

from tessera import _core, _modules

__all__ = ["run", "shared_zeros"]

_GO_ON, _LEAVE = 0, 1  # of tess_worker_wish


def run(
    scheduler: str | os.PathLike[str] | None = None,
    *,
    until: Callable[[], object] = lambda: False,
    name: str | None = None,
    host: str | None = None,
    nthreads: int = 0,
    memory_limit: int = 0,
    spill_dir: str | os.PathLike[str] = "",
    spill_limit: int | None = None,
    death_timeout: float = 0,
    allow_paths: Iterable[str | os.PathLike[str]] = (),
    allow_urls: Iterable[str] = (),
    python_modules: Iterable[str | os.PathLike[str]] = (),
) -> None:
    """Makes this process a worker of arrays. `until` is called about a hundred times a second; once
    it is true, the worker hands its chunks to others and this returns. An exception ends it at once.

    The rest are the flags of tessera-worker, in bytes and seconds. The memory limit is beside what
    the program takes itself.
    """
    if any(isinstance(given, str) for given in (allow_paths, allow_urls, python_modules)):
        raise TypeError("run: allow_paths, allow_urls and python_modules are lists")
    for module in python_modules:
        _modules.load(os.fspath(module))
    _core.worker_run(
        lambda: _LEAVE if until() else _GO_ON,
        None if scheduler is None else os.fspath(scheduler),
        name,
        host,
        nthreads,
        memory_limit,
        os.fsencode(spill_dir),
        0 if spill_limit is None else spill_limit or -1,
        math.ceil(death_timeout * 1000),
        tuple(map(os.fsencode, allow_paths)),
        tuple(map(os.fsencode, allow_urls)),
    )


def shared_zeros(shape: int | tuple[int, ...], dtype: Any = float) -> Any:
    """As numpy.zeros(), in memory that the workers of this host read without a copy when it is given
    to from_array(). A forked child must not touch it."""
    like = np.broadcast_to(np.zeros((), dtype), shape)
    owner, address = _core.shared_new(like.nbytes)
    face = {"version": 3, "shape": (like.nbytes,), "typestr": "|u1", "data": (address, False)}
    memory = np.asarray(SimpleNamespace(owner=owner, __array_interface__=face))
    return memory.view(like.dtype).reshape(like.shape)
