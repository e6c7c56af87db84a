# SPDX-License-Identifier: Apache-2.0
"""The equivalent of `mpi4py.MPI`. Importing it connects this process to the other ranks.

Methods with upper-case names transfer buffers. A buffer is a contiguous NumPy array or another
object with the buffer protocol, or a list such as `[array, datatype]` or
`[array, count, datatype]`. Methods with lower-case names transfer pickled Python objects; they are
refused on a cluster that runs with `--insecure`.

MPI-IO, windows, `Spawn`, derived datatypes, intercommunicators, graph topologies, matched probes,
info objects and user attributes are not supported. Using them raises an error that is both an
`MPI.Exception` and a NotImplementedError.

Examples
--------
>>> from tessera.mpi import MPI
>>> comm = MPI.COMM_WORLD
>>> comm.rank, comm.size  # without a launcher
(0, 1)
"""

from __future__ import annotations

import os as _os
import threading as _threading
import time as _time
import typing as _typing
from typing import Any as _Any

from tessera._core import version as _version
from tessera.mpi import (
    _attributes,
    _buffers,
    _communicators,
    _constants,
    _datatypes,
    _dimensions,
    _errors,
    _groups,
    _operations,
    _pickling,
    _requests,
    _status,
    _world,
)
from tessera.mpi import rc as _rc
from tessera.mpi._constants import *  # noqa: F403

Exception = _errors.Error
Datatype = _datatypes.Datatype
Op = _operations.Op
Status = _status.Status
Request = _requests.Request
Prequest = _requests.Prequest
Group = _groups.Group
Comm = _communicators.Comm
Intracomm = _communicators.Intracomm
Cartcomm = _communicators.Cartcomm
Pickle = _pickling.Pickle
pickle = _pickling.pickle

COMM_WORLD = _communicators.COMM_WORLD
COMM_SELF = _communicators.COMM_SELF
COMM_NULL = _communicators.COMM_NULL
REQUEST_NULL = _requests.REQUEST_NULL
GROUP_EMPTY = Group()
INFO_NULL = _communicators.INFO_NULL
ERRORS_RETURN = _attributes.ERRORS_RETURN
IN_PLACE = _buffers.IN_PLACE

Compute_dims = _dimensions.Compute_dims
Get_error_string = _errors.error_string
Wtime = _time.perf_counter

SUM = _operations.PREDEFINED["SUM"]
PROD = _operations.PREDEFINED["PROD"]
MAX = _operations.PREDEFINED["MAX"]
MIN = _operations.PREDEFINED["MIN"]
LAND = _operations.PREDEFINED["LAND"]
LOR = _operations.PREDEFINED["LOR"]
LXOR = _operations.PREDEFINED["LXOR"]
BAND = _operations.PREDEFINED["BAND"]
BOR = _operations.PREDEFINED["BOR"]
BXOR = _operations.PREDEFINED["BXOR"]
MINLOC = _operations.PREDEFINED["MINLOC"]
MAXLOC = _operations.PREDEFINED["MAXLOC"]
REPLACE = _operations.PREDEFINED["REPLACE"]
NO_OP = _operations.PREDEFINED["NO_OP"]

C_BOOL = BOOL = _datatypes.BY_NAME["C_BOOL"]
CXX_BOOL = _datatypes.BY_NAME["CXX_BOOL"]
SIGNED_CHAR = _datatypes.BY_NAME["SIGNED_CHAR"]
CHAR = _datatypes.BY_NAME["CHAR"]
CHARACTER = _datatypes.BY_NAME["CHARACTER"]
INT8_T = SINT8_T = _datatypes.BY_NAME["INT8_T"]
INTEGER1 = _datatypes.BY_NAME["INTEGER1"]
LOGICAL1 = _datatypes.BY_NAME["LOGICAL1"]
UNSIGNED_CHAR = _datatypes.BY_NAME["UNSIGNED_CHAR"]
BYTE = _datatypes.BY_NAME["BYTE"]
PACKED = _datatypes.BY_NAME["PACKED"]
UINT8_T = _datatypes.BY_NAME["UINT8_T"]
SHORT = SIGNED_SHORT = _datatypes.BY_NAME["SHORT"]
INT16_T = SINT16_T = _datatypes.BY_NAME["INT16_T"]
INTEGER2 = _datatypes.BY_NAME["INTEGER2"]
LOGICAL2 = _datatypes.BY_NAME["LOGICAL2"]
UNSIGNED_SHORT = _datatypes.BY_NAME["UNSIGNED_SHORT"]
UINT16_T = _datatypes.BY_NAME["UINT16_T"]
INT = SIGNED_INT = _datatypes.BY_NAME["INT"]
INT32_T = SINT32_T = _datatypes.BY_NAME["INT32_T"]
INTEGER = F_INT = _datatypes.BY_NAME["INTEGER"]
INTEGER4 = _datatypes.BY_NAME["INTEGER4"]
LOGICAL = F_BOOL = _datatypes.BY_NAME["LOGICAL"]
LOGICAL4 = _datatypes.BY_NAME["LOGICAL4"]
WCHAR = _datatypes.BY_NAME["WCHAR"]
UNSIGNED = UNSIGNED_INT = _datatypes.BY_NAME["UNSIGNED"]
UINT32_T = _datatypes.BY_NAME["UINT32_T"]
LONG = SIGNED_LONG = _datatypes.BY_NAME["LONG"]
AINT = _datatypes.BY_NAME["AINT"]
UNSIGNED_LONG = _datatypes.BY_NAME["UNSIGNED_LONG"]
LONG_LONG = SIGNED_LONG_LONG = _datatypes.BY_NAME["LONG_LONG"]
INT64_T = SINT64_T = _datatypes.BY_NAME["INT64_T"]
INTEGER8 = _datatypes.BY_NAME["INTEGER8"]
LOGICAL8 = _datatypes.BY_NAME["LOGICAL8"]
OFFSET = _datatypes.BY_NAME["OFFSET"]
COUNT = _datatypes.BY_NAME["COUNT"]
UNSIGNED_LONG_LONG = _datatypes.BY_NAME["UNSIGNED_LONG_LONG"]
UINT64_T = _datatypes.BY_NAME["UINT64_T"]
FLOAT16_T = _datatypes.BY_NAME["FLOAT16_T"]
FLOAT = _datatypes.BY_NAME["FLOAT"]
FLOAT32_T = _datatypes.BY_NAME["FLOAT32_T"]
REAL = F_FLOAT = _datatypes.BY_NAME["REAL"]
REAL4 = _datatypes.BY_NAME["REAL4"]
DOUBLE = _datatypes.BY_NAME["DOUBLE"]
FLOAT64_T = _datatypes.BY_NAME["FLOAT64_T"]
DOUBLE_PRECISION = F_DOUBLE = _datatypes.BY_NAME["DOUBLE_PRECISION"]
REAL8 = _datatypes.BY_NAME["REAL8"]
LONG_DOUBLE = _datatypes.BY_NAME["LONG_DOUBLE"]
C_COMPLEX = C_FLOAT_COMPLEX = _datatypes.BY_NAME["C_COMPLEX"]
CXX_FLOAT_COMPLEX = _datatypes.BY_NAME["CXX_FLOAT_COMPLEX"]
COMPLEX = F_COMPLEX = F_FLOAT_COMPLEX = _datatypes.BY_NAME["COMPLEX"]
COMPLEX8 = _datatypes.BY_NAME["COMPLEX8"]
C_DOUBLE_COMPLEX = _datatypes.BY_NAME["C_DOUBLE_COMPLEX"]
CXX_DOUBLE_COMPLEX = _datatypes.BY_NAME["CXX_DOUBLE_COMPLEX"]
DOUBLE_COMPLEX = F_DOUBLE_COMPLEX = _datatypes.BY_NAME["DOUBLE_COMPLEX"]
COMPLEX16 = _datatypes.BY_NAME["COMPLEX16"]
C_LONG_DOUBLE_COMPLEX = _datatypes.BY_NAME["C_LONG_DOUBLE_COMPLEX"]
CXX_LONG_DOUBLE_COMPLEX = _datatypes.BY_NAME["CXX_LONG_DOUBLE_COMPLEX"]
SHORT_INT = _datatypes.BY_NAME["SHORT_INT"]
TWOINT = INT_INT = _datatypes.BY_NAME["TWOINT"]
LONG_INT = _datatypes.BY_NAME["LONG_INT"]
FLOAT_INT = _datatypes.BY_NAME["FLOAT_INT"]
DOUBLE_INT = _datatypes.BY_NAME["DOUBLE_INT"]
LONG_DOUBLE_INT = _datatypes.BY_NAME["LONG_DOUBLE_INT"]
_typedict = _datatypes.BY_CODE  # private in mpi4py too, but many programs use it


def Init() -> None:
    """Connect this process to the other ranks.

    Importing this module does that, unless `rc.initialize` is false. Unlike in MPI, further calls
    have no effect.
    """
    _world.WORLD.join()


def Init_thread(required: int = _constants.THREAD_MULTIPLE) -> int:
    """Connect this process to the other ranks, as `Init` does.

    Parameters
    ----------
    required : int, default THREAD_MULTIPLE
        The level of thread support that you need. Every level is available.

    Returns
    -------
    int
        Always `THREAD_MULTIPLE`.
    """
    Init()
    return Query_thread()


def Finalize() -> None:
    """Wait until the messages of this rank are delivered, and disconnect.

    Unlike in MPI, this does not wait for the other ranks.
    """
    _world.WORLD.finalize()


def Is_initialized() -> bool:
    """Return whether `Init` has been called.

    Returns
    -------
    bool
        True also after `Finalize`.
    """
    return _world.WORLD.is_initialized


def Is_finalized() -> bool:
    """Return whether `Finalize` has been called.

    Returns
    -------
    bool
        True once it has returned.
    """
    return _world.WORLD.is_finalized


def Query_thread() -> int:
    """Return the level of thread support.

    Returns
    -------
    int
        Always `THREAD_MULTIPLE`: any thread may call MPI.
    """
    return _constants.THREAD_MULTIPLE


def Is_thread_main() -> bool:
    """Return whether the caller is the main thread.

    Returns
    -------
    bool
        True on the main thread of the Python interpreter.
    """
    return _threading.current_thread() is _threading.main_thread()


def Get_processor_name() -> str:
    """Return the name of this machine.

    Returns
    -------
    str
        The host name.
    """
    return _os.uname().nodename


def Wtick() -> float:
    """Return the resolution of `Wtime`.

    Returns
    -------
    float
        The resolution in seconds.
    """
    return _time.get_clock_info("perf_counter").resolution


def Get_version() -> tuple[int, int]:
    """Return the version of the MPI standard that this module reports.

    Returns
    -------
    tuple of int
        `(3, 1)`, although only part of that standard is supported.
    """
    return _constants.VERSION, _constants.SUBVERSION


def Get_library_version() -> str:
    """Return the name and version of the implementation.

    Returns
    -------
    str
        "Tessera" and its version.
    """
    return f"Tessera {_version}"


def get_vendor() -> tuple[str, tuple[int, ...]]:
    """Return the name and version of the implementation.

    Returns
    -------
    tuple
        "Tessera", and its version as a tuple of integers.
    """
    return "Tessera", tuple(map(int, _version.split(".")[:3]))


def Get_error_class(errorcode: int) -> int:
    """Return the class of an error code.

    Parameters
    ----------
    errorcode : int
        The error code.

    Returns
    -------
    int
        The same number, because every code is its own class.
    """
    return errorcode


_attached: list[_Any] = []


def Attach_buffer(buf: _Any) -> None:
    """Store a buffer for `Detach_buffer` to return.

    Unlike in MPI, buffered sends allocate their own memory, so you do not need this function.

    Parameters
    ----------
    buf : buffer
        The buffer. It is not written to.
    """
    _attached[:] = [buf]


def Detach_buffer() -> _Any:
    """Remove the buffer that `Attach_buffer` stored.

    Returns
    -------
    buffer or None
        The buffer, or None if there is none.
    """
    return _attached.pop() if _attached else None


if not _typing.TYPE_CHECKING:

    def __getattr__(name: str) -> _Any:
        raise _errors.unsupported(f"MPI.{name}")


if _rc.initialize:
    Init()
