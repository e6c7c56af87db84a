# SPDX-License-Identifier: Apache-2.0
"""MPI.Exception, and the refusal of the parts of mpi4py that do not exist here."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Any

from tessera.mpi import _constants

_NAMES = {code: name for name, code in vars(_constants).items() if re.match("ERR_|SUCCESS", name)}

_FEATURES = {
    r"MPI\.(File|FILE_|MODE_|SEEK_)": "MPI-IO",
    r"MPI\.(Win|WIN_|LOCK_)": "windows",
    r".*\.Spawn": "starting processes",
    r"Datatype\.(Create_|Resized)": "derived datatypes",
}


def error_string(errorcode: int) -> str:
    """Return the name of an error code.

    Parameters
    ----------
    errorcode : int
        The error code.

    Returns
    -------
    str
        A name such as "MPI_ERR_RANK".
    """
    return f"MPI_{_NAMES.get(errorcode, 'ERR_UNKNOWN')}"


class Error(RuntimeError):
    """An MPI operation has failed.

    Parameters
    ----------
    ierr : int, default SUCCESS
        The error code, such as `ERR_RANK`.
    text : str, optional
        A description of the error.

    Notes
    -----
    If another rank dies, the operations that need it raise this exception with the class
    `ERR_PROC_FAILED`. The remaining ranks can continue to communicate.
    """

    def __init__(self, ierr: int = _constants.SUCCESS, text: str = "") -> None:
        super().__init__(ierr, text)
        self.error_code = self.error_class = ierr
        self.error_string = error_string(ierr) + (f": {text}" if text else "")

    def __str__(self) -> str:
        return self.error_string

    def __int__(self) -> int:
        return self.error_code

    def Get_error_code(self) -> int:
        """Return the error code, which is also the error class.

        Returns
        -------
        int
            One of the `ERR_` constants.
        """
        return self.error_code

    Get_error_class = Get_error_code

    def Get_error_string(self) -> str:
        """Return the message.

        Returns
        -------
        str
            The name of the error code, followed by the description.
        """
        return self.error_string


Error.__name__ = Error.__qualname__ = "Exception"
Error.__module__ = "tessera.mpi.MPI"


class UnsupportedError(Error, NotImplementedError, AttributeError):
    """It is an AttributeError too, so that hasattr() tells what exists."""


def unsupported(name: str) -> UnsupportedError:
    feature = "".join(f" ({text})" for start, text in _FEATURES.items() if re.match(start, name))
    return UnsupportedError(
        _constants.ERR_UNSUPPORTED_OPERATION, f"tessera.mpi does not support {name}{feature}"
    )


class _Refusing(type):
    if not TYPE_CHECKING:

        def __getattr__(cls, name: str) -> Any:
            raise unsupported(f"{cls.__name__}.{name}")


class Handle(metaclass=_Refusing):
    """An object of MPI, which refuses by name the methods that it lacks."""

    if not TYPE_CHECKING:

        def __getattr__(self, name: str) -> Any:
            raise unsupported(f"{type(self).__name__}.{name}")


class Constant(Handle):
    """A predefined object, which is pickled by its name."""

    def __init__(self, name: str) -> None:
        self._name = name

    def __bool__(self) -> bool:
        return not self._name.endswith("_NULL")

    def __repr__(self) -> str:
        return f"MPI.{self._name}"

    def __reduce__(self) -> Any:
        return _predefined, (self._name,)


def _predefined(name: str) -> Any:
    from tessera.mpi import MPI

    return getattr(MPI, name)
