# SPDX-License-Identifier: Apache-2.0
"""Turns attributes into labels, which have to be equal, and numbers, which may be rounded."""

import datetime
import re
import time
from collections.abc import Iterable, Iterator, Mapping
from typing import Any

import numpy as np

from tessera._verify import text
from tessera._verify.recording import ATTRIBUTE, ATTRIBUTES_OF
from tessera._verify.summaries import Part, Source, shortened, source_of

MARKERS = ("_FillValue", "missing_value")
EXACT = ("units", "calendar", "scale_factor", "add_offset", "_Unsigned", *MARKERS)
# With these, the libraries of the formats describe dimensions and themselves.
INTERNAL = re.compile("_ARRAY_DIMENSIONS|(DIMENSION|REFERENCE)_LIST|_NCProperties|_Netcdf4.*")
OF_THE_RUN = "(of the run)"
DAY_SECONDS = 86_400
CLOCK = r"\d\d:?\d\d(?::?\d\d(?:[.,]\d+)?)?"
UNIQUE = re.compile(r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}|(?<= at )0x[0-9a-f]+")
EPOCH = re.compile(r"(?<![\d.])(\d{10})(?:\d{3}){0,3}(?:\.\d+)?(?!\d)")
LABEL_CHARACTERS = 200


def _without_the_run(value: str) -> str:
    """Replace what differs between any two runs: the present time, UUIDs and addresses."""
    now = time.time()
    for seconds in now, now - DAY_SECONDS, now + DAY_SECONDS:  # in any time zone
        day = datetime.datetime.fromtimestamp(seconds, datetime.UTC)
        if str(day.year) in value:
            forms = (
                rf"{day:%Y[-:/]?%m[-:/]?%d}(?:[T _-]?{CLOCK})?",
                rf"{day:%d[./-]%m[./-]%Y|%m/%d/%Y}(?:,? {CLOCK})?",
                rf"{day:%a %b} +0?{day.day} {CLOCK} (?:\w+ )?{day.year}",
                rf"(?:{day:%a}, )?0?{day.day} {day:%b}\w* {day.year}(?:,? {CLOCK})?",
            )
            value = re.sub(rf"(?<!\d)(?:{'|'.join(forms)})(?!\d)", OF_THE_RUN, value)
    value = EPOCH.sub(lambda x: OF_THE_RUN if 0 <= now - int(x[1]) < DAY_SECONDS else x[0], value)
    return UNIQUE.sub(OF_THE_RUN, value)


def _text_of(value: Any) -> str:
    """Return all of a value as text. NumPy's own text leaves out elements and digits."""
    if isinstance(value, (np.ndarray, np.generic)) and value.dtype.kind not in "mM":
        value = value.tolist()
    if isinstance(value, Mapping):
        return f"{{{', '.join(sorted(f'{key}: {_text_of(x)}' for key, x in value.items()))}}}"
    if isinstance(value, (set, frozenset)):
        return f"{{{', '.join(sorted(map(_text_of, value)))}}}"
    if isinstance(value, (list, tuple, np.ndarray)) and np.iterable(value):
        return f"[{', '.join(map(_text_of, value))}]"
    return value.decode(errors="backslashreplace") if isinstance(value, bytes) else str(value)


def _divided(attributes: Mapping[Any, Any]) -> Iterator[tuple[Any, str, list[str]]]:
    """Yield the name, the text and the numbers of each attribute that may have rounded ones."""
    for name, value in attributes.items():
        if name not in (*EXACT, "coordinates") and not INTERNAL.fullmatch(str(name)):
            yield name, *text.split(_without_the_run(_text_of(value)))


def labels_of(attributes: Mapping[Any, Any], dimensions: Iterable[Any] | None) -> dict[str, str]:
    """Return the metadata of a variable that has to be equal."""
    labels = {name: str(attributes[name]) for name in EXACT if name in attributes}
    for name, rest, _ in _divided(attributes):
        labels[f"{ATTRIBUTE}{name}"] = shortened(rest, LABEL_CHARACTERS)
    if "coordinates" in attributes:
        labels["coordinates"] = " ".join(sorted(str(attributes["coordinates"]).split()))
    return labels if dimensions is None else labels | {"dims": str(tuple(map(str, dimensions)))}


def number_parts(name: str, attributes: Mapping[Any, Any]) -> Iterator[Part]:
    """Yield the numbers that `labels_of` leaves out."""
    for key, _, numbers in _divided(attributes):
        if numbers:
            dtype = getattr(attributes[key], "dtype", None)
            dtype = dtype if isinstance(dtype, np.dtype) and dtype.kind == "f" else float
            values = np.array(numbers, float).astype(dtype)
            yield f"{name}{ATTRIBUTES_OF}[{key!r}]", source_of(values.squeeze())


def group_parts(name: str, attributes: Mapping[Any, Any]) -> Iterator[Part]:
    """Yield the attributes of a dataset or a group, as those of an empty array."""
    labels = labels_of(attributes, None)
    yield name + ATTRIBUTES_OF, Source((0,), np.dtype(bool), np.zeros, labels=labels)
    yield from number_parts(name, attributes)
