# SPDX-License-Identifier: Apache-2.0
"""Lend the process or the memory of a program, such as an MPI rank, to a cluster.

Dask has no equivalent of this module.
"""

import math
import os
from collections.abc import Callable, Iterable
from types import SimpleNamespace
from typing import Any

import numpy as np

from tessera import _core
from tessera._serialize import registry as _registry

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
    """Run a worker for arrays in this process, until a condition is true.

    An exception from `until`, or Ctrl-C, stops the worker immediately.

    Parameters
    ----------
    scheduler : str or path, optional
        The scheduler's address or connection file. By default it is found as `tessera-worker` finds
        it, for example through `TESSERA_SCHEDULER`.
    until : callable, optional
        A function that is called about 100 times per second. Once it returns true, the worker hands
        its chunks to other workers and `run` returns. By default this never happens.
    name : str, optional
        The name of the worker.
    host : str, optional
        The address at which other workers reach this one.
    nthreads : int, default 0
        The number of threads. 0 selects the default of `tessera-worker`.
    memory_limit : int, default 0
        The worker's memory in bytes, in addition to what the program itself uses. 0 selects the
        default.
    spill_dir : str or path, optional
        The directory for chunks that do not fit in memory.
    spill_limit : int, optional
        The maximum number of bytes to spill. 0 turns spilling off.
    death_timeout : float, default 0
        The seconds to wait for a scheduler that does not answer. 0 means no limit.
    allow_paths : list of str or path, optional
        The directories that the worker may access, as with `--allow-path`.
    allow_urls : list of str, optional
        The URL prefixes that the worker may access, as with `--allow-url`.
    python_modules : list of str or path, optional
        Python modules to load, whose functions the worker may apply to chunks.
    """
    if any(isinstance(given, str) for given in (allow_paths, allow_urls, python_modules)):
        raise TypeError("run: allow_paths, allow_urls and python_modules must be lists")
    for module in python_modules:
        _registry.load(os.fspath(module))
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
    """Create a NumPy array of zeros in memory that local workers can read directly.

    If you pass the array to `from_array` with `copy=False`, workers on this host read it without a
    copy. A forked child process must not access it.

    Parameters
    ----------
    shape : int or tuple of int
        The shape.
    dtype : dtype, default float
        The dtype.

    Returns
    -------
    numpy.ndarray
        A writable array of zeros.
    """
    like = np.broadcast_to(np.zeros((), dtype), shape)
    owner, address = _core.shared_new(like.nbytes)
    face = {"version": 3, "shape": (like.nbytes,), "typestr": "|u1", "data": (address, False)}
    memory = np.asarray(SimpleNamespace(owner=owner, __array_interface__=face))
    return memory.view(like.dtype).reshape(like.shape)
