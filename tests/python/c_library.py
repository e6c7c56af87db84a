# SPDX-License-Identifier: Apache-2.0
"""Calls of the C library through ctypes, for the functions that the package does not bind."""

import ctypes
import os
import pathlib
from ctypes import c_char_p, c_int, c_int64, c_void_p

import numpy as np

LIBRARY = ctypes.CDLL(pathlib.Path(os.environ["TESSERA_BIN"]).parent / "lib" / "libtessera.so")
DTYPES = ["V", "?", "i1", "i2", "i4", "i8", "u1", "u2", "u4", "u8", "f4", "f8"]
DTYPES += ["V"] * (32 - len(DTYPES)) + ["c8", "c16", "f2"]


class Shape(ctypes.Structure):
    _fields_ = (("ndim", c_int), ("size", c_int64 * 16))


class Chunks(ctypes.Structure):
    _fields_ = (("ndim", c_int), ("steps_and_lists", c_int64 * 48))


class Handle(c_void_p):
    """A pointer that ctypes does not convert to an int."""


class LibraryError(Exception):
    pass


AUTO = Chunks(-1)


def _argument(x):
    if isinstance(x, np.ndarray):
        return c_void_p(x.ctypes.data)
    return x.encode() if isinstance(x, str) else c_int64(x) if isinstance(x, int) else x


def call(name, *arguments, result=Handle):
    function = LIBRARY[f"tess_{name}"]
    function.restype = result
    return function(*map(_argument, arguments))


def text(name, *arguments):
    return call(name, *arguments, result=c_char_p).decode()


class Session:
    def __init__(self, where="embedded"):
        self._as_parameter_ = call("session_open", where)
        self.lent = []

    def close(self):
        call("session_close", self, result=None)

    def check(self, name, *arguments):
        if status := call(name, *arguments, result=c_int):
            raise LibraryError(f"{text('status_name', status)} {text('session_error', self)}")

    def array(self, values):
        self.lent.append(x := np.array(values))
        shape = Shape(x.ndim, x.shape)
        return call("from_memory", self, x, DTYPES.index(x.dtype), shape, None, AUTO)

    def compute(self, name, *arguments):
        """Return the values of the array that a function returns."""
        self.check("array_status", x := call(name, *arguments))
        shape = call("array_shape", x, result=Shape)
        out = np.empty(shape.size[: shape.ndim], DTYPES[call("array_dtype", x, result=c_int)])
        self.check("compute", x, out, out.nbytes)
        return out
