# SPDX-License-Identifier: Apache-2.0
"""NetCDF-3 in any file object. SciPy's reader would load all variables when it opens one."""

from __future__ import annotations

import math
from typing import Any

import numpy as np

from tessera.array._ops.io.files import File

TYPES = ("i1", "S1", ">i2", ">i4", ">f4", ">f8", "u1", ">u2", ">u4", ">i8", ">u8")
DIMENSIONS, VARIABLES, ATTRIBUTES = 10, 11, 12
HEADER_BYTES_MAX = 2**26
GAP_BYTES_MAX = 2**16  # of unwanted bytes that one read may take in any case


class Variable:
    """A variable that can be sliced."""

    reader = "Python's NetCDF-3 reader"

    def __init__(self, file: File, dtype: np.dtype[Any], shape: list[int], offset: int) -> None:
        self.file, self.dtype, self.shape, self.offset = file, dtype, tuple(shape), offset
        self.path = file.path
        self.strides = [dtype.itemsize * math.prod(shape[a + 1 :]) for a in range(len(shape))]

    def _read(self, ranges: list[range]) -> Any:
        shape = tuple(map(len, ranges))
        if 0 in shape:
            return np.empty(shape, self.dtype)
        pairs = list(zip(ranges, self.strides, strict=True))
        start = sum(one[0] * stride for one, stride in pairs)
        count = sum(one[-1] * stride for one, stride in pairs) - start + self.dtype.itemsize
        if count > 4 * self.dtype.itemsize * math.prod(shape) + GAP_BYTES_MAX:
            axis = next(a for a, size in enumerate(shape) if size > 1)
            halves = ranges[axis][: shape[axis] // 2], ranges[axis][shape[axis] // 2 :]
            parts = [self._read([*ranges[:axis], one, *ranges[axis + 1 :]]) for one in halves]
            return np.concatenate(parts, axis)
        data = self.file.read(self.offset + start, count)
        if len(data) < count:
            raise ValueError("the NetCDF file is truncated")
        strides = [one.step * stride for one, stride in pairs]
        return np.ndarray(shape, self.dtype, data, strides=strides).copy()

    def __getitem__(self, key: tuple[slice, ...]) -> Any:
        return self._read([range(size)[part] for size, part in zip(self.shape, key, strict=True)])


class _Header:
    """Reads the items of a header in order."""

    def __init__(self, file: File) -> None:
        self._file, self._data, self._at = file, b"", 0
        version = self.take(4)[3]
        self.require(version in (1, 2, 5))
        self.count_width, self.offset_width = 8 if version == 5 else 4, 4 if version == 1 else 8

    def require(self, holds: bool) -> None:
        if not holds:
            raise ValueError(f"the NetCDF header is damaged near byte {self._at}")

    def take(self, count: int) -> bytes:
        start, end = self._at, self._at + count + -count % 4
        self.require(end <= HEADER_BYTES_MAX)
        if end > len(self._data):
            self._data += self._file.read(len(self._data), max(end, GAP_BYTES_MAX))
        self.require(end <= len(self._data))
        self._at = end
        return self._data[start : start + count]

    def number(self, width: int = 0) -> int:
        return int.from_bytes(self.take(width or self.count_width))

    def name(self) -> str:
        return self.take(self.number()).decode(errors="replace")

    def items(self, tag: int) -> range:
        found, count = self.number(4), self.number()
        self.require(found == tag or found == count == 0)
        return range(count)

    def dtype(self) -> np.dtype[Any]:
        number = self.number(4)
        self.require(1 <= number <= len(TYPES))
        return np.dtype(TYPES[number - 1])

    def attributes(self) -> dict[str, Any]:
        found: dict[str, Any] = {}
        for _ in self.items(ATTRIBUTES):
            name, dtype = self.name(), self.dtype()
            data = self.take(self.number() * dtype.itemsize)
            if dtype.kind != "S":
                values = np.frombuffer(data, dtype).astype(dtype.newbyteorder("="))
                found[name] = values[0] if values.size == 1 else values
            elif name == "_FillValue":
                found[name] = np.bytes_(data)
            else:
                found[name] = data.decode(errors="replace").replace("\0", "")
        return found


def _place_records(file: File, header: _Header, records: list[Variable], count: int) -> None:
    """Variables along the unlimited dimension take turns, one record of each."""
    sizes = [one.strides[0] for one in records]
    stride = sizes[0] if len(sizes) == 1 else sum(size + -size % 4 for size in sizes)
    if records and count == 256**header.count_width - 1:  # it was written as a stream
        count = max(0, file.size() - records[0].offset) // stride
    for one in records:
        one.shape, one.strides[0] = (count, *one.shape[1:]), stride


def described(file: File) -> dict[str, dict[str, Any]]:
    """Return the descriptions of the root, whose name is empty, and of each variable."""
    header = _Header(file)
    record_count = header.number()
    dimensions = [(header.name(), header.number()) for _ in header.items(DIMENSIONS)]
    attrs = header.attributes()
    found: dict[str, dict[str, Any]] = {}
    for _ in header.items(VARIABLES):
        name, axes = header.name(), [header.number() for _ in range(header.number())]
        header.require(all(axis < len(dimensions) for axis in axes))
        shape = [dimensions[axis][1] for axis in axes]
        header.require(all(shape[1:]))
        own, dtype, _ = header.attributes(), header.dtype(), header.number()
        found[name] = {
            "attrs": own,
            "dimensions": tuple(dimensions[axis][0] for axis in axes),
            "unlimited": int(0 in shape),
            "source": Variable(file, dtype, shape, header.number(header.offset_width)),
        }
    records = [one["source"] for one in found.values() if one["unlimited"]]
    _place_records(file, header, records, record_count)
    for one in (told["source"] for told in found.values()):
        spans = (max(size, 1) * step for size, step in zip(one.shape, one.strides, strict=True))
        header.require(one.offset + max(spans, default=0) < 2**62)
    return found | {"": {"attrs": attrs, "members": tuple(found)}}
