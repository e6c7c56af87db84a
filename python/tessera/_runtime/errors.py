# SPDX-License-Identifier: Apache-2.0
"""The exceptions that the statuses of the C library are in Python."""

from __future__ import annotations

import errno
import functools
import itertools
import os
import re
import sys
from typing import TYPE_CHECKING

import numpy as np

from tessera._runtime import exceptions, stored
from tessera._runtime.tickets import WorkerLostError
from tessera._util.warnings import PACKAGE

if TYPE_CHECKING:
    from collections.abc import Iterator
    from traceback import FrameSummary


class SizeError(ValueError, OverflowError):
    """A size or a number that is too large."""


class DeclinedError(Exception):
    """A call that may be valid, but that Tessera does not implement.

    Only such calls go to Dask or NumPy. Invalid ones, and those past a limit, raise other errors.
    """


class DeclinedTypeError(DeclinedError, TypeError):
    """The operation is not implemented for this dtype, or this type of chunks or argument."""


class DeclinedValueError(DeclinedError, ValueError):
    """The operation is not implemented for these chunks, or this value of an argument."""


class FormatError(ValueError):
    """Stored data that the native reader refuses."""

    has_other_reader = False  # another library will read it in the next plan


class VirtualSourceError(FormatError):
    """A source of a virtual dataset cannot be read. Other libraries would return fill values."""


class UnsupportedError(FormatError):
    """A store that is not damaged, but has a codec or a feature that the native reader lacks."""


class MissingStoreError(FileNotFoundError, ValueError):
    """There is no store in a directory or at an address."""


class MissingConnectionFileError(FileNotFoundError, ConnectionError):
    """No scheduler has written the connection file."""


class UndeclaredError(Exception):
    """A function on chunks returned something other than was declared for it."""

    function: str | int | None = None  # its key, or the token of its handle
    part = 0  # the number of the result in the engine
    found: str | None = None  # the dtype of the chunk, if only that is wrong
    is_mixed = True  # other chunks may have had the declared dtype


class UndeclaredValueError(UndeclaredError, ValueError):
    """The chunk has another shape, or values that its dtype cannot express."""


class UndeclaredMaskError(UndeclaredError, TypeError):
    """The chunk is a masked array."""

    is_clear = False  # nothing in it is masked
    is_absent = False  # it is plain after all, where the compute has assumed a masked array
    fill_value: complex | None = None  # the chunk's, unless that is the default


class UndeclaredFillError(UndeclaredError, ValueError):
    """The masked chunk has another fill value."""

    fill_value: complex | None = None  # the chunk's, unless that is the default


class UndeclaredTypeError(UndeclaredError, TypeError):
    """The chunk is no dense array, such as a sparse matrix, a quantity with units or a dict."""


# RuntimeError stands for all others.
ERRORS: dict[str, type[Exception]] = {
    "TESS_EINVAL": ValueError,
    "TESS_ESHAPE": ValueError,
    "TESS_EAXIS": np.exceptions.AxisError,
    "TESS_EDTYPE": TypeError,
    "TESS_ECHUNKS": ValueError,
    "TESS_EINDEX": IndexError,
    "TESS_EOVERFLOW": SizeError,
    "TESS_EBUFFER": ValueError,
    "TESS_ENOMEM": MemoryError,
    "TESS_EMEMLIMIT": MemoryError,
    "TESS_EIO": OSError,
    "TESS_EFORMAT": FormatError,
    "TESS_ESESSION": ValueError,
    "TESS_ECONNECT": ConnectionError,
    "TESS_EVERSION": ConnectionError,
    "TESS_EPROTOCOL": ConnectionError,
    "TESS_EWORKERS": TimeoutError,
    "TESS_ETIMEOUT": TimeoutError,
    "TESS_EACCESS": PermissionError,
}

# Narrower exceptions, which the library tells apart only by words in the message.
NARROWER: tuple[tuple[str, str, type[Exception]], ...] = (
    ("TESS_EIO", ": No such file or directory", FileNotFoundError),
    ("TESS_EIO", f": {os.strerror(errno.ENOENT)}", FileNotFoundError),
    ("TESS_EIO", ": a symbolic link is broken", FileNotFoundError),
    ("TESS_EIO", "the array is gone", FileNotFoundError),
    ("TESS_EIO", "the file is gone", FileNotFoundError),
    ("TESS_EIO", "answered 404 NoSuchBucket", FileNotFoundError),
    ("TESS_EINVAL", ": no zarr.json, .zarray or .zgroup", MissingStoreError),
    ("TESS_EINVAL", "that does not fit the declared", TypeError),
    ("TESS_EINVAL", "numpy.errstate asks for an error", FloatingPointError),
    ("TESS_EDTYPE", "not defined for complex", DeclinedTypeError),
    ("TESS_EDTYPE", " has values that do not fit ", SizeError),
    ("TESS_ECONNECT", "has written this connection file", MissingConnectionFileError),
    ("TESS_ELOST", " were lost while they ran it", WorkerLostError),
    ("TESS_ELOST", ": the function crashed worker ", WorkerLostError),
    ("TESS_EFORMAT", ": its source ", VirtualSourceError),
    ("TESS_EFORMAT", " not supported", UnsupportedError),
    ("TESS_EFORMAT", "the array is gone", UnsupportedError),
    ("TESS_EFORMAT", "the server redirects to another page", UnsupportedError),
)

NO_PYTHON_ON_WORKERS = (
    "the workers run no Python functions or readers; start them with --allow-pickle, which is "
    "allow_pickle=True in a LocalCluster, or with --python-module"
)
NOT_ON_WORKERS = (
    "a lambda, a local function or an object of this process (such as an open file) cannot run on "
    "a cluster that does not allow pickle. Start the workers with tessera-worker --allow-pickle, "
    "and the client without allow_pickle=False. Or define the function at the top of a file, pass "
    "it plain data, and start them with tessera-worker --python-module FILE. A store that "
    "is read through zarr-python, fsspec or h5py, as explain() shows, needs --allow-pickle too"
)
KEPT_MAX = 64  # a compute tells of one failure, though all its threads may have had one
RAISED = r"(exception #(\d+) )?raised (?:([\w.]+)\.)?(\w+): "
TRACE_MARK = "\n\nOn the worker:\n"
WORKER_MARK = " [worker "  # in the scheduler's remark

# A message of the library has 1023 bytes. The rest is for the place of the call and for a remark.
REPORT_BYTES_MAX = 800
DETAILS_BYTES_MAX = 400
FRAMES_MAX = 16

_numbers = itertools.count(1)
_kept: dict[int, BaseException] = {}


def _summary(error: BaseException, with_module: bool = False) -> str:
    """An exception of a function on chunks in a line."""
    kind = type(error)
    module = f"{kind.__module__}." if with_module and kind.__module__ != "builtins" else ""
    return f"raised {module}{kind.__name__}: {error}"


def _place(error: BaseException) -> str:
    """The last place of an exception outside Tessera, as it follows the summary."""
    import traceback

    frames = reversed(traceback.extract_tb(error.__traceback__))
    places = (f" ({x.filename}:{x.lineno})" for x in frames if not x.filename.startswith(PACKAGE))
    return next(places, "")


def _brief(frame: FrameSummary) -> str:
    """A line of a traceback, with the end of the file's path and without the source text."""
    parts = frame.filename.split("/")
    path = "/".join(["...", *parts[-2:]]) if len(parts) > 3 else frame.filename
    return f'  File "{path}", line {frame.lineno}, in {frame.name}\n'


def _traceback(lines: list[str], end: str) -> str:
    return f"{TRACE_MARK}Traceback (most recent call last):\n{''.join(lines)}{end}\n"


def _traces(error: BaseException) -> Iterator[str]:
    """The texts that can say where an exception came from, each shorter than the one before.

    The source text and the directories are left out first, and then the place that repeats a frame.
    The outermost frame is the user's function, so the frames below it are left out before it is.
    """
    import traceback

    frames = traceback.extract_tb(error.__traceback__)
    own = list(itertools.dropwhile(lambda frame: frame.filename.startswith(PACKAGE), frames))
    if not own:
        return
    last = traceback.format_exception_only(type(error), error)[0][:120].rstrip("\n")
    yield _place(error) + _traceback(traceback.format_list(own), last)
    outermost, *inner = map(_brief, own)
    name = type(error).__name__
    yield _place(error) + _traceback([outermost, *inner], name)
    for skipped in range(max(0, len(own) - FRAMES_MAX), len(own)):
        gap = ["  ...\n"] if skipped else []
        yield _traceback([outermost, *gap, *inner[skipped:]], name)


def _clean(text: str) -> str:
    return text.replace("\f", " ").replace("\0", " ").encode(errors="replace").decode()


def report(error: BaseException, with_module: bool = False) -> str:
    """The text that a worker sends: the summary, a traceback, and what rebuilds the exception."""
    head = _clean(_summary(error, with_module))
    capacity = REPORT_BYTES_MAX - len(head.encode())
    details = exceptions.describe(error, min(capacity, DETAILS_BYTES_MAX)).decode()
    if len(error.args) == 1 and not vars(error) and '..."' in details:
        details = ""  # they have only a shortened message
    traces = map(_clean, _traces(error))
    fitting = (trace for trace in traces if len(trace.encode()) <= capacity - len(details))
    return head + next(fitting, _clean(_place(error))) + details


def keep(error: BaseException) -> str:
    """A message for the library, by which exception_of() finds the exception itself again."""
    import traceback

    traceback.clear_frames(error.__traceback__)  # they hold chunks
    number = next(_numbers)
    _kept[number] = error
    _kept.pop(number - KEPT_MAX, None)
    return f"exception #{number} {_summary(error)}{_place(error)}"


def _origin(message: str) -> str:
    """Return the note that names the operation and the chunk, but not the exception again."""
    return f"Raised in {re.split(RAISED, message)[0].removesuffix(': ')}"


def _of_library(status: str, message: str) -> Exception:
    if status == "TESS_ECANCELLED":
        from tessera._runtime.cancellation import JobCancelledError

        return JobCancelledError(message)
    narrower = (kind for of, words, kind in NARROWER if of == status and words in message)
    message = message.replace("set the mode TESS_STORE_REPLACE", "pass overwrite=True")
    error = next(narrower, ERRORS.get(status, RuntimeError))(message)
    if isinstance(error, FileNotFoundError):
        error.errno = errno.ENOENT
    return error


def _is_printable(error: BaseException) -> bool:
    try:
        str(error), repr(error)
    except Exception:  # it lacks the attributes that its constructor would have set
        return False
    return True


def _with_plain_text(kind: type[BaseException], message: str) -> BaseException:
    names = {"__module__": kind.__module__, "__qualname__": kind.__qualname__}
    methods = {"__str__": BaseException.__str__, "__repr__": BaseException.__repr__}
    return kind.__new__(type(kind.__name__, (kind,), names | methods), message)


def _of_message(status: str, message: str) -> BaseException:
    if '"python.local"' in message and "there is no function" in message:
        error: BaseException = ValueError(NOT_ON_WORKERS)
        error.add_note(message)
        return error
    if 'there is no function "python"' in message:
        message = message.partition(": register it")[0] + f": {NO_PYTHON_ON_WORKERS}"
    raised = re.search(RAISED, message)
    if raised is None and ": the matrix is " in message:
        return np.linalg.LinAlgError(message)
    if raised is None:
        return _of_library(status, message)
    if (own := _kept.pop(int(raised[2] or 0), None)) is not None:
        own.add_note(_origin(message))
        return own
    kind = getattr(sys.modules.get(raised[3] or "builtins"), raised[4], None)
    kind = kind or {one.__name__: one for one in UndeclaredError.__subclasses__()}.get(raised[4])
    is_usual = isinstance(kind, type) and issubclass(kind, Exception)
    if kind is None or not is_usual or issubclass(kind, (UnicodeError, ExceptionGroup)):
        kind = RuntimeError
    try:
        error = kind(message)
    except Exception:  # its constructor takes other arguments
        error = kind.__new__(kind, message)
    return error if _is_printable(error) else _with_plain_text(kind, message)


def exception_of(status: str, message: str) -> BaseException:
    """What is raised for a status of the library, given by its name."""
    text, mark, details = message.partition(exceptions.MARK)
    details, remark = exceptions.split_remark(details)
    head, _, trace = text.partition(TRACE_MARK)
    if trace and not mark:
        trace, _, remark = trace.rpartition("\n")
    error: BaseException | None = exceptions.rebuild(mark + details) if mark else None
    if error is None:
        error = _of_message(status, head + remark)
    else:  # the head may have what the rest lacks: the function's line, or an unshortened message
        is_told = trace and str(error) in head
        origin = _origin(head) if is_told else head.replace(f": {error}", "", 1)
        error.add_note(origin + "".join(remark.partition(WORKER_MARK)[1:]))
    if trace:
        frames = re.split(r"\n(?! )", trace)[0]  # without the exception, which follows them
        error.add_note(f"\nOn the worker:\n{frames}")
    return error


# Users may have pickled a JobCancelledError while it was here.
globals()["__getattr__"] = functools.partial(stored.attribute, __name__)
