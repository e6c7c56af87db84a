# SPDX-License-Identifier: Apache-2.0
"""A naive reader and writer of rectilinear Zarr arrays, for releases of zarr-python without them.

zarr-python codes each object as an array of a single chunk. If it knows rectilinear grids, it also
confirms everything that is read or written here.
"""

import itertools
import json
from pathlib import Path

import numpy as np
import zarr
from numpy.testing import assert_array_equal
from zarr.core.buffer.cpu import Buffer

HAS_ZARR = "rectilinear_chunks" in zarr.config.get("array")
BYTES = {"name": "bytes", "configuration": {"endian": "little"}}


def grid(axes):
    return {"name": "rectilinear", "configuration": {"kind": "inline", "chunk_shapes": axes}}


def document_of(path):
    return json.loads(Path(path, "zarr.json").read_text())


def axes_of(path):
    return document_of(path)["chunk_grid"]["configuration"]["chunk_shapes"]


def _spans(axis, length):
    items = [[axis, length]] if isinstance(axis, int) else axis
    sizes = [n for one in items for n in ([one] if isinstance(one, int) else [one[0]] * one[1])]
    assert sum(sizes) >= length
    bounds = itertools.pairwise([0, *itertools.accumulate(sizes)])
    return [slice(start, stop) for start, stop in bounds if start < length]


def _objects(path, a):
    """Yield the file of each object, its stored shape, and its part of `a`."""
    for cell in itertools.product(*map(enumerate, map(_spans, axes_of(path), a.shape))):
        place, box = zip(*cell, strict=True)
        yield Path(path, "c", *map(str, place)), [one.stop - one.start for one in box], a[box]


def _single(document, shape, stored=None):
    """Return an array of one object, and a function that returns its bytes."""
    regular = {"name": "regular", "configuration": {"chunk_shape": shape}}
    text = json.dumps(document | {"shape": shape, "chunk_grid": regular}).encode()
    key, wrap = "c" + "/0" * len(shape), Buffer.from_bytes
    store = {"zarr.json": wrap(text)} | ({key: wrap(stored)} if stored else {})
    return zarr.open_array(store, zarr_format=3), lambda: key in store and store[key].to_bytes()


def _confirmed(path, a):
    if HAS_ZARR:
        with zarr.config.set({"array.rectilinear_chunks": True}):
            assert_array_equal(zarr.open_array(path)[...], a, strict=True)
    return a


def read(path):
    document = document_of(path)
    a = np.zeros(document["shape"], document["data_type"])
    for file, shape, part in _objects(path, a):
        if not file.exists():
            continue
        if document["codecs"] == [BYTES]:
            chunk = np.fromfile(file, a.dtype).reshape(shape)
        else:
            chunk = _single(document, shape, file.read_bytes())[0]
        part[...] = chunk[tuple(map(slice, part.shape))]
    return _confirmed(path, a)


def write(path, a, axes, codecs=(BYTES,), **fields):
    document = fields | {
        "zarr_format": 3,
        "node_type": "array",
        "shape": a.shape,
        "data_type": a.dtype.name,
        "chunk_grid": grid(axes),
        "chunk_key_encoding": {"name": "default"},
        "fill_value": {"b": False, "c": [0, 0]}.get(a.dtype.kind, 0),
        "codecs": list(codecs),
    }
    Path(path).mkdir(parents=True)
    Path(path, "zarr.json").write_text(json.dumps(document))
    for file, shape, part in _objects(path, a):
        chunk = np.zeros(shape, a.dtype)
        chunk[tuple(map(slice, part.shape))] = part
        stored = chunk.any() and chunk.tobytes()
        if document["codecs"] != [BYTES]:
            single, encoded = _single(document, shape)
            single[...] = chunk
            stored = encoded()
        if stored:
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_bytes(stored)
    _confirmed(path, a)
