# SPDX-License-Identifier: Apache-2.0
"""mpi4py.MPI without an MPI library. Importing it makes this process a rank of its launch."""

from __future__ import annotations

import os as _os
import threading as _threading
import time as _time
from typing import Any as _Any

import tessera as _tessera
from tessera.mpi import (
    _buffers,
    _communicators,
    _constants,
    _datatypes,
    _errors,
    _groups,
    _operations,
    _pickling,
    _requests,
    _world,
)
from tessera.mpi import rc as _rc
from tessera.mpi._constants import *  # noqa: F403

Exception = _errors.Error
Datatype = _datatypes.Datatype
Op = _operations.Op
Status, Request, Prequest = _requests.Status, _requests.Request, _requests.Prequest
Group = _groups.Group
Comm, Intracomm, Cartcomm = _communicators.Comm, _communicators.Intracomm, _communicators.Cartcomm
Pickle, pickle = _pickling.Pickle, _pickling.pickle

COMM_WORLD = _communicators.COMM_WORLD
COMM_SELF = _communicators.COMM_SELF
COMM_NULL = _communicators.COMM_NULL
REQUEST_NULL = _requests.REQUEST_NULL
GROUP_EMPTY = Group()
INFO_NULL = _communicators.INFO_NULL
ERRORS_RETURN = _communicators.ERRORS_RETURN
IN_PLACE = _buffers.IN_PLACE

Compute_dims = _communicators.Compute_dims
Get_error_string = _errors.error_string
Wtime = _time.perf_counter

globals().update(_datatypes.BY_NAME)
globals().update({op._name: op for op in _operations.PREDEFINED})
_typedict = _datatypes.BY_CODE  # private in mpi4py too, but many programs use it


def Init() -> None:
    _world.WORLD.join()


def Init_thread(required: int = _constants.THREAD_MULTIPLE) -> int:
    Init()
    return Query_thread()


def Finalize() -> None:
    """Waits until the messages of this rank are delivered, and leaves the launch."""
    _world.WORLD.finalize()


def Is_initialized() -> bool:
    return _world.WORLD.is_initialized


def Is_finalized() -> bool:
    return _world.WORLD.is_finalized


def Query_thread() -> int:
    return _constants.THREAD_MULTIPLE


def Is_thread_main() -> bool:
    return _threading.current_thread() is _threading.main_thread()


def Get_processor_name() -> str:
    return _os.uname().nodename


def Wtick() -> float:
    return _time.get_clock_info("perf_counter").resolution


def Get_version() -> tuple[int, int]:
    return _constants.VERSION, _constants.SUBVERSION


def Get_library_version() -> str:
    return f"Tessera {_tessera.__version__}"


def get_vendor() -> tuple[str, tuple[int, ...]]:
    return "Tessera", tuple(map(int, _tessera.__version__.split(".")[:3]))


def Get_error_class(errorcode: int) -> int:
    return errorcode


_attached: list[_Any] = []


def Attach_buffer(buf: _Any) -> None:
    """Buffered sends allocate their own memory, so the buffer is only kept for Detach_buffer()."""
    _attached[:] = [buf]


def Detach_buffer() -> _Any:
    return _attached.pop() if _attached else None


def __getattr__(name: str) -> _Any:
    raise _errors.unsupported(f"MPI.{name}")


if _rc.initialize:
    Init()
