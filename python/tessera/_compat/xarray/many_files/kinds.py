# SPDX-License-Identifier: Apache-2.0
"""Which files xarray decodes in the same way, and how their attributes differ."""

from collections.abc import Hashable, Mapping
from typing import Any

import numpy as np

from tessera._compat.xarray.unchanged import CODING
from tessera._runtime.fast_paths import require
from tessera.array._ops.io.fallback import attributes_of
from tessera.array._ops.io.headers import Header

# The attributes that xarray interprets on opening.
INTERPRETED = frozenset(
    (
        *CODING,
        "units",
        "coordinates",
        "least_significant_digit",
        "bounds",
        "grid_mapping",
        "climatology",
        "cell_measures",
        "formula_terms",
        "geometry",
        "node_coordinates",
        "node_count",
        "part_node_count",
        "interior_ring",
    )
)


def are_identical(first: Any, second: Any) -> bool:
    """Whether two attributes or encodings have the same types and values."""
    if type(first) is not type(second):
        return False
    if isinstance(first, dict):
        return list(first) == list(second) and all(
            are_identical(value, second[key]) for key, value in first.items()
        )
    if isinstance(first, (np.ndarray, np.generic, float)):
        a, b = np.asarray(first), np.asarray(second)
        has_nan = a.dtype.kind in "fcmM"
        return a.dtype == b.dtype and np.array_equal(a, b, equal_nan=has_nan)
    return bool(first == second)


def is_parameter(name: str, value: Any) -> bool:
    """Whether an attribute is an argument of a decoder, rather than the choice of one."""
    if name == "units":
        return isinstance(value, str) and "since" in value
    return name in ("scale_factor", "add_offset") and isinstance(value, (int, float))


def _kind_of(header: Header) -> Hashable:
    is_readable = None not in header.attr_dtypes.values() and None not in header.dimensions
    if not is_readable or 0 in header.shape:
        return None
    interpreted = tuple(
        (name, header.attr_dtypes.get(name), None if is_parameter(name, value) else repr(value))
        for name, value in header.attrs.items()
        if name in INTERPRETED
    )
    # The last axis of characters gives the width of the strings.
    width = header.shape[-1:] if header.refusal else None
    storage = header.format, header.codecs, header.deflate_level, header.chunks is None
    return (
        header.name,
        header.dimensions,
        header.unlimited,
        header.dtype,
        width,
        storage,
        interpreted,
    )


class Kinds:
    """Numbers the kinds of groups and variables."""

    def __init__(self) -> None:
        self._numbers: dict[Hashable, int | None] = {None: None}
        self._known: dict[Header, int | None] = {}

    def _number(self, header: Header) -> int | None:
        if header not in self._known:
            self._known[header] = self._numbers.setdefault(_kind_of(header), len(self._numbers))
        return self._known[header]

    def of_file(self, group: Header | None, members: Mapping[str, Header]) -> Hashable:
        """Return a key that is equal for files of one kind, or None if only xarray can tell."""
        if group is None:
            return None
        numbers = tuple(map(self._number, (group, *members.values())))
        return None if None in numbers else numbers


class Attributes:
    """Gives the attributes that xarray would show, from those that it shows for one `header`."""

    def __init__(self, header: Header, shown: Mapping[str, Any]) -> None:
        require(shown.keys() <= header.attrs.keys(), "xarray shows attributes that are not stored")
        self._header, self._shown, self._typed = header, shown, attributes_of(header)
        self._known: dict[Header, dict[str, Any]] = {}

    def _convert(self, header: Header) -> dict[str, Any]:
        made = {}
        for name, value in attributes_of(header).items():
            own = self._typed.get(name)
            is_same = own is not None and are_identical(own, value)
            if own is not None and name not in self._shown:  # a decoder has taken it
                is_known = is_same or is_parameter(name, header.attrs[name])
                require(is_known, f"the files differ in the attribute {name!r}")
            elif is_same:
                made[name] = self._shown[name]
            else:
                # The engines differ from the library in text that is not valid UTF-8.
                is_plain = own is None or are_identical(own, self._shown[name])
                require(is_plain, f"xarray converts the attribute {name!r}")
                require(str(value).isascii(), f"the attribute {name!r} differs, and is not ASCII")
                made[name] = value
        return made

    def of(self, header: Header) -> dict[str, Any]:
        if header not in self._known:
            self._known[header] = self._convert(header)
        return {
            name: value.copy() if isinstance(value, (list, np.ndarray)) else value
            for name, value in self._known[header].items()
        }
