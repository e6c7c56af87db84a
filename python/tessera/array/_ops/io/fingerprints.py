# SPDX-License-Identifier: Apache-2.0
"""Fingerprints: hashes by which a later run of a program recognizes the values of an earlier one.

A token may depend on the process, and names a function that can be imported without looking into
it. A fingerprint is the same in every process. It covers the code of the user's functions and
classes, the globals that they use, the versions of installed packages, and the state of the files
that objects have open. What cannot be identified raises `UnidentifiedError`. The files that functions
open by themselves are logged while they run (_runtime/read_logs.py).
"""

import contextlib
import importlib.util
import os
import pathlib
import sys
import types
from collections.abc import Iterable
from typing import Any

import numpy as np

from tessera import _core
from tessera._graph.collections import arrays_of, has_grid
from tessera._graph.expressions import Handle, Source
from tessera._graph.snapshots import Captured
from tessera._graph.task_graph import Awaited, Calls, Deferred
from tessera._runtime.read_logs import file_state
from tessera._runtime.sessions import current
from tessera._serialize import tokens
from tessera._serialize.bytecode import imports_of, usage_of
from tessera._serialize.capture import Capture, UnknownError, own_token_rule
from tessera._serialize.contents import (
    CACHED_FUNCTION,
    Contents,
    ModuleView,
    OpaqueError,
    is_users_module,
)
from tessera._serialize.identity import digest, drawn_seeds
from tessera._serialize.step_hasher import StepHasher
from tessera._util.libraries import (
    is_library_file,
    is_library_function,
    is_library_module,
    package_of,
)
from tessera._util.locations import file_locations, is_zarr_array
from tessera.array._functions.rereading import rereading_of

# What a function reads besides its variables and files, by the names in its code.
OTHER_INPUTS = {
    "environ": "environment variables",
    "environb": "environment variables",
    "getenv": "environment variables",
    "expandvars": "environment variables",
    "argv": "the command line",
    "now": "the clock",
    "today": "the clock",
    "utcnow": "the clock",
}
BUCKETS = ("s3://", "gs://", "gcs://", "az://", "abfs://")


class UnidentifiedError(ValueError):
    """A later run of the program could not tell whether a value has changed."""

    def __init__(self, reason: str) -> None:
        super().__init__(f"to_zarr: the write cannot be made resumable: {reason}")


def _is_chunk(key: str) -> bool:
    return not key.startswith(".") and "/." not in key and not key.endswith("zarr.json")


def _state_of(location: str) -> Any:
    """Return what changes with a local file, or with the chunks in a directory."""
    if not os.path.isabs(location):
        raise UnidentifiedError(f"the state of its source {location} is not known")
    if not os.path.isdir(location):
        return file_state(location)
    walk = os.walk(location, followlinks=True)
    paths = (os.path.join(folder, name) for folder, _, names in walk for name in names)
    return sorted((x, file_state(x)) for x in paths if _is_chunk(os.path.relpath(x, location)))


def _remote_state(store: Any, path: str) -> Any:
    """Return the versions of the chunks below `path` in a store of fsspec."""
    from zarr.core.sync import sync

    root = f"{store.path}/{path}".rstrip("/")
    store.fs.invalidate_cache(root)
    found = sync(store.fs._find(root, detail=True))
    names = ("size", "ETag", "etag", "generation", "mtime")
    versions = {key: [str(info.get(name)) for name in names] for key, info in found.items()}
    if not found or any(version[1:] == ["None"] * 4 for version in versions.values()):
        raise UnidentifiedError(f"the server of its source {root} reports no versions")
    return sorted((key, x) for key, x in versions.items() if _is_chunk(key[len(root) + 1 :]))


def _sources_of(modules: Iterable[str]) -> list[tuple[str, str]]:
    """Return the hashes of the user's modules among these, and of those that they import."""
    found: dict[str, str] = {}
    seen, waiting = set(), list(modules)
    while waiting:
        name = waiting.pop(0)
        parent = name.rpartition(".")[0]
        # Looking for a module imports its package, so those of libraries are not searched.
        if name in seen or (parent in seen and parent not in found):
            continue
        seen.add(name)
        with contextlib.suppress(AttributeError, ImportError, OSError, SyntaxError, ValueError):
            spec = importlib.util.find_spec(name)
            if spec is None or (spec.origin is not None and is_library_file(spec.origin)):
                continue
            source = pathlib.Path(spec.origin).read_bytes() if spec.origin else b""
            found[name] = digest(source)
            waiting += imports_of(compile(source, name, "exec"), spec.parent)
    return sorted(found.items())


def _may_be_modified(name: str, words: Iterable[str]) -> bool:
    """Whether the program may have changed some attributes of a module since it was loaded."""
    if (module := sys.modules.get(name)) is None:
        return False
    values = (vars(module)[word] for word in words if word in vars(module))
    data = [x for x in values if not callable(x) and type(x) is not types.ModuleType]
    if not data or any(type(x) not in tokens.PLAIN for x in data):
        return bool(data)
    # Only code that holds the module, or a package above it, can assign to a constant.
    holders = {id(x) for key, x in list(sys.modules.items()) if f"{name}.".startswith(f"{key}.")}
    others = (x for x in list(sys.modules.values()) if is_users_module(x) and id(x) not in holders)
    return any(id(value) in holders for other in others for value in vars(other).values())


def _check_seeds(x: Any) -> None:
    if drawn_seeds:
        words = np.frombuffer(_core.write_expression(x)[0], np.uint64)
        if np.isin(np.array(drawn_seeds, np.uint64), words).any():
            raise UnidentifiedError("it uses random numbers without a seed; give the generator one")


def _files_of(value: Any) -> list[str]:
    """Return the files that an object of a library reads."""
    kind = type(value)
    if (package_of(kind), kind.__name__) == ("xarray", "CachingFileManager"):
        if not (locations := file_locations(value._args[0])):
            raise OpaqueError(value._args[0])
        return locations
    # Objects of other libraries that are sliced like arrays usually read files.
    is_array = hasattr(kind, "__getitem__") and hasattr(kind, "shape")
    is_foreign = package_of(kind) not in ("builtins", "numpy", "pandas", "tessera", "xarray")
    is_file = package_of(kind) in ("h5py", "netCDF4")
    return file_locations(value) if is_file or (is_array and is_foreign) else []


def _of_zarr(array: Any) -> Contents:
    metadata = array.metadata.to_dict()
    if hasattr(getattr(array.store, "fs", None), "_find"):
        return Contents(_remote_state(array.store, array.path), [metadata])
    return Contents([(x, _state_of(x)) for x in file_locations(array)], [metadata])


def _parts_of_task(value: Any) -> list[Any] | None:
    """Return what identifies a piece of a graph, or None for any other object."""
    if isinstance(value, Awaited):
        raise UnidentifiedError("it reads a future, whose result a later run cannot recognize")
    if isinstance(value, Source):
        source: Any = value
        return [source.task(number) for number in range(int(np.prod(source.layout.counts)))]
    if isinstance(value, Calls):
        return list(value)
    if isinstance(value, Captured):
        return [value.snapshot]
    if isinstance(value, Deferred):
        return [value._call]
    is_read = (package_of(type(value)), type(value).__name__) == ("tessera", "_CheckedRead")
    return [value.getitem] if is_read else None


class Fingerprints(Capture):
    """Finds the fingerprints of values, and remembers them while these cannot change.

    `doubts` says what their functions may read that neither a fingerprint nor a log covers.
    """

    def __init__(self) -> None:
        super().__init__()
        self.has_functions = False
        self.doubts: set[str] = set()

    def of(self, value: Any) -> str:
        """Return the fingerprint of any value."""
        try:
            return self.digest_of(value)
        except UnknownError as error:
            raise UnidentifiedError(
                f"it depends on {error}; define __dask_tokenize__ for the object that holds it"
            ) from error

    def key_of(self, x: Any) -> str:
        """Return the `resume_key` of an expression, which covers what the engine cannot see."""
        _check_seeds(x)
        return StepHasher(lambda _: b"", self._of_lender, lambda *_: b"").digest(x)

    def _of_lender(self, lender: Any) -> bytes:
        if isinstance(lender, Handle):
            kernel = lender.kernel  # type: ignore[attr-defined]
            self.has_functions = self.has_functions or rereading_of(kernel) is None
            return self.of(kernel).encode()
        while isinstance(lender, np.ndarray):  # the engine holds strings as a view of integers
            self.note_texts_in(lender)
            lender = lender.base
        return b""

    def elements(self, array: np.ndarray[Any, Any]) -> Any:
        return tokens.normalize_token(array)

    def contents(self, value: Any) -> Contents:
        if isinstance(value, _core.Array):
            return self._of_lazy_array(value)
        if (parts := _parts_of_task(value)) is not None:
            return Contents(parts=parts)
        if own_token_rule(type(value)) is not None:
            return super().contents(value)
        if is_zarr_array(value):
            return _of_zarr(value)
        found = super().contents(value)
        return found._replace(label=(found.label, self._state_outside(value)))

    def _state_outside(self, value: Any) -> Any:
        """Return the state of the source files and the data files that belong to an object."""
        if type(value) is ModuleView:
            return None if value.name == "__main__" else _sources_of([value.name])
        if type(value) is types.FunctionType and not is_library_function(value):
            return self._imported_by(value)
        if type(value) is CACHED_FUNCTION and not is_library_module(value.__module__):
            self.doubts.add("a function has a cache, which may hide its reads")
        return [(os.path.realpath(x), _state_of(x)) for x in _files_of(value)]

    def _imported_by(self, function: types.FunctionType) -> list[tuple[str, str]]:
        usage, subject = usage_of(function.__code__), f"the function {function.__name__}"
        for name in (usage.words - usage.texts) & OTHER_INPUTS.keys():
            self.doubts.add(f"{subject} reads {OTHER_INPUTS[name]}")
        if any(text.startswith(BUCKETS) for text in usage.texts):
            self.doubts.add(f"{subject} names a bucket")
        package = function.__globals__.get("__package__")
        sources = _sources_of(imports_of(function.__code__, package))
        for name in (name for name, _ in sources if _may_be_modified(name, usage.words)):
            self.doubts.add(f"{subject} imports {name}, whose variables the program may have set")
        return sources

    def _of_lazy_array(self, x: Any) -> Contents:
        if has_grid(x):
            self.has_functions = True
            return Contents(parts=(x.chunks, str(x.dtype), x._backing.blocks()))
        if x._is_pending:
            raise UnidentifiedError("a function uses an array whose size is not known yet")
        parts = [_core.annotated(part) for part in arrays_of(x)]
        found = [_core.fingerprint(current(), part, self.key_of(part)) for part in parts]
        return Contents((str(x.dtype), found))
