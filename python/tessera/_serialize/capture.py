# SPDX-License-Identifier: Apache-2.0
"""Digests of everything that a function or another object holds.

Equal digests mean equal contents. A search that cannot see everything raises `UnknownError`, so it
never passes a change off as none.
"""

import abc
import marshal
import os
import types
from collections.abc import Iterable
from typing import Any

import numpy as np

from tessera._serialize import tokens
from tessera._serialize.bytecode import usage_of
from tessera._serialize.contents import Contents, OpaqueError, contents_of
from tessera._serialize.identity import digest
from tessera._util.libraries import is_library_function, package_of
from tessera._util.nested import SCALARS

# The tokens that these packages define are incomplete, or last only as long as the process.
PARTIAL_TOKENS = (*tokens.PARTIAL_TOKENS, "dask", "tessera")
DYNAMIC = ("eval", "exec", "globals")  # with these, a function may use any variable


class UnknownError(Exception):
    """Part of the state cannot be examined. The message completes "it depends on"."""


def check_static(function: types.FunctionType) -> None:
    """Raise `UnknownError` if the code of a function does not show which variables it reads."""
    for name in usage_of(function.__code__).globals:
        if name in DYNAMIC and name not in function.__globals__:
            raise UnknownError(f"the function {function.__qualname__}, which calls {name}()")


def own_token_rule(kind: type) -> Any:
    """Return the function by which a program says what identifies the objects of a class, or None."""
    rules = getattr(kind, "__dask_tokenize__", None), tokens.normalize_token.dispatch(kind)
    return next((x for x in rules if x is not None and package_of(x) not in PARTIAL_TOKENS), None)


class Capture(abc.ABC):
    """Computes digests of objects, which must not change meanwhile.

    `texts` collects the strings inside them, any of which may name a file.
    """

    def __init__(self) -> None:
        self.texts: set[str] = set()
        self._known: dict[int, tuple[Any, str]] = {}
        self._depths: dict[int, int] = {}  # of the objects that are being examined

    def digest_of(self, value: Any) -> str:
        """Return the digest of any value, or raise `UnknownError`."""
        try:
            return digest(repr(self._reduced(value)).encode())
        except RecursionError:
            raise UnknownError("objects that are nested too deeply") from None
        except OpaqueError as error:
            raise UnknownError(str(error)) from error

    @abc.abstractmethod
    def elements(self, array: np.ndarray[Any, Any]) -> Any:
        """Return plain data that stands for the elements of an array without objects."""

    def contents(self, value: Any) -> Contents:
        """Take an object apart. Subclasses add the rules for lazy arrays and tasks."""
        kind = type(value)
        if issubclass(kind, np.ndarray):
            return self._of_array(value)
        if issubclass(kind, (np.dtype, memoryview)):
            return Contents(tokens.normalize_token(value))
        if kind is np.str_:
            return Contents(parts=[str(value)])
        if kind is types.FunctionType and not is_library_function(value):
            check_static(value)
        if (rule := own_token_rule(kind)) is not None:
            return Contents(parts=(kind, rule(value)))
        return contents_of(value)

    def note_texts_in(self, array: np.ndarray[Any, Any]) -> None:
        if array.dtype.kind in "SU":
            self.texts.update(map(os.fsdecode, array.ravel().tolist()))

    def _of_array(self, array: Any) -> Contents:
        plain, details = np.asarray(array), tokens.details_of(array)
        if plain.dtype.hasobject:
            return Contents(plain.shape, (plain.ravel().tolist(), details))
        self.note_texts_in(plain)
        return Contents((repr(plain.dtype), plain.shape, self.elements(plain)), details)

    def _reduced(self, value: Any) -> Any:
        kind, key = type(value), id(value)
        if kind is str:
            self.texts.add(value)
        if kind in tokens.PLAIN:
            return tokens.normalize_token(value)
        if key in self._depths:
            return "cycle", len(self._depths) - self._depths[key]
        if key not in self._known:
            self._depths[key] = len(self._depths)
            try:
                label, parts = self.contents(value)
                reduced = self._unordered(parts) if kind in (set, frozenset) else self._each(parts)
            finally:
                del self._depths[key]
            self._known[key] = value, digest(repr((kind.__qualname__, label, reduced)).encode())
        return (self._known[key][1],)

    def _unordered(self, values: Iterable[Any]) -> list[str]:
        return sorted(repr(self._reduced(value)) for value in values)

    def _each(self, values: Any) -> Any:
        kinds = set(map(type, values))
        if not kinds <= SCALARS:
            return [self._reduced(value) for value in values]
        if str in kinds:
            self.texts.update(value for value in values if type(value) is str)
        # Later formats of marshal depend on reference counts.
        return digest(marshal.dumps(list(values), 2))
