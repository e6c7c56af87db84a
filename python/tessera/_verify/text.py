# SPDX-License-Identifier: Apache-2.0
"""Divides text into the numbers that rounding can change, and the rest, which has to be equal.

Those numbers have a fraction or an exponent. They are found by their form, so no separator or
header has to be known.
"""

import array
import bz2
import gzip
import lzma
import math
import re
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import numpy as np

from tessera._verify.summaries import NoSummaryError, Part, Source, source_of

BYTES_MAX = 2**29  # a text or a table is held in memory
START_BYTES = 2**16
COLUMNS_MAX = 64  # the numbers of longer lines form one array
DIGITS_MIN = 3  # in a shorter number, rounding is no likely cause of another last digit
PLACEHOLDER = "\N{WHITE SQUARE}"
OPENERS: dict[bytes, Callable[..., Any]] = {
    b"\x1f\x8b": gzip.open,
    b"BZh9": bz2.open,
    b"\xfd7zXZ": lzma.open,
}
CONTROL = re.compile(rb"[\x00-\x08\x0e-\x1a]")
EXPONENT = r"[eE](?:-\d{1,3}|\+?[0-2]?\d?\d)"  # with a larger one, a number may overflow
# It does not continue a word, and is not a piece of a version or a date such as 1.2.3.
WITH_POINT = rf"(?:\d+\.\d*|\.\d+)(?:{EXPONENT})?(?!\.?\d)|\d+{EXPONENT}(?![^\Wj]|\.\d)"
WITH_COMMA = rf"(?<!,)\d+,\d+(?:{EXPONENT})?(?= *(?:[;|\t\r\n]|$))"
# The spaces around a number depend on its length if it is padded.
NUMBER, NUMBER_OR_COMMA = (
    re.compile(rf"(?:(?<! ) ++)?([-+]?(?<![\w.])(?>{forms})) *", re.ASCII)
    for forms in (WITH_POINT, f"{WITH_COMMA}|{WITH_POINT}")
)
OTHER_SEPARATOR = re.compile("[;|\t]")


def split(line: str) -> tuple[str, list[str]]:
    """Return a line with a placeholder for each number that may be rounded, and those numbers."""
    pieces = (NUMBER_OR_COMMA if OTHER_SEPARATOR.search(line) else NUMBER).split(line)
    return PLACEHOLDER.join(pieces[::2]), [x.replace(",", ".") for x in pieces[1::2]]


class Column:
    """Numbers that were read from text."""

    def __init__(self) -> None:
        self._values, self._digits = array.array("d"), 0

    def add(self, number: str) -> None:
        self._values.append(float(number))
        if len(number) > self._digits:
            digits = number.lower().partition("e")[0].replace(".", "").lstrip("+-0")
            self._digits = max(self._digits, len(digits))

    def extend(self, other: Column) -> None:
        self._values.extend(other._values)
        self._digits = max(self._digits, other._digits)

    def source(self) -> Source:
        values = np.frombuffer(self._values)
        source, largest = source_of(values), abs(values).max(where=np.isfinite(values), initial=0)
        if largest and self._digits >= DIGITS_MIN:
            source.last_digit = 10.0 ** (math.floor(math.log10(largest)) + 1 - self._digits)
        return source


def _opener(path: Path) -> Callable[..., Any]:
    with open(path, "rb") as file:
        start = file.read(8)
    return next((x for signature, x in OPENERS.items() if start.startswith(signature)), open)


def is_text(path: Path) -> bool:
    """Whether a file, which may be compressed, starts with text and is small enough."""
    try:
        with _opener(path)(path, "rb") as file:
            return path.stat().st_size <= BYTES_MAX and not CONTROL.search(file.read(START_BYTES))
    except OSError, EOFError, lzma.LZMAError:
        return False


def _lines(path: Path) -> Iterator[str]:
    left = BYTES_MAX
    with _opener(path)(path, "rt", encoding="utf-8", errors="surrogateescape", newline="") as file:
        while line := file.readline(left + 1):
            left -= len(line)
            if left < 0:
                raise NoSummaryError("the text is too large to read at once")
            yield line


def text_parts(name: str, path: Path) -> Iterator[Part]:
    """Yield the lines of a file without their numbers, then the first number of each, and so on."""
    lines: list[str] = []
    columns = [Column() for _ in range(COLUMNS_MAX)]
    width = 0
    try:
        for line in _lines(path):
            rest, numbers = split(line)
            lines.append(lines[-1] if lines and rest == lines[-1] else rest)
            width = max(width, len(numbers))
            for i, number in enumerate(numbers):
                columns[i if len(numbers) <= COLUMNS_MAX else 0].add(number)
    except NoSummaryError as reason:
        yield name, reason
        return
    yield f"{name} (lines)", source_of(np.array(lines, object))
    if width > COLUMNS_MAX:
        for column in columns[1:]:
            columns[0].extend(column)
        yield f"{name} (numbers)", columns[0].source()
    else:
        for i, column in enumerate(columns[:width], 1):
            yield f"{name} (number {i} of each line)", column.source()
