# SPDX-License-Identifier: Apache-2.0
"""What is known about one run of a program, and the file that stores it.

The file has one JSON object on each line: a header, the results, and the outcome of the run.
docs/reference/verification.md describes the format.
"""

import collections
import dataclasses
import json
import os
from dataclasses import dataclass, field
from typing import Any

FORMAT = "tessera recording"
MISSING = "[missing]"  # ends the name of the part that has the gaps of a packed variable
ATTRIBUTE = "the attribute "  # starts the labels of attributes that version 2 lacks
ATTRIBUTES_OF = ".attrs"  # follows the name of their owner in the parts that hold attributes
VERSION = 3  # earlier versions lack the fields that are marked below
LIMITS = ("valid_min", "valid_max", "valid_range")  # version 2 has their first digits as labels
FIRST_LABELS = (  # those of version 1
    *("units", "calendar", "scale_factor", "add_offset", "_FillValue", "missing_value"),
    *("dims", "pandas dtype", "crs", "bounds", "nodata", "unknown format"),
)
# The fields of a result that it inherits from the arrays from which it is computed.
TRAITS = (
    *("is_random", "may_be_random", "follows_unseeded"),
    *("has_float32_input", "has_factorized_input"),
)


class RecordingError(Exception):
    """A file cannot be used as a recording."""


@dataclass
class History:
    """What is known about the origin of a stored array.

    Only a Zarr array in a directory has a `chunk_shape`. Its chunks are numbered in C order, and a
    set of them is a list of ranges. A chunk that neither exists nor was removed is in no set.
    """

    is_reused: bool = False  # its file or folder existed before the run, and was not replaced
    chunk_shape: list[int] | None = None
    chunk_counts: list[int] = field(default_factory=list)  # along each axis of the whole array
    origin: list[int] = field(default_factory=list)  # of the region, unless that has steps
    written: list[list[int]] = field(default_factory=list)  # or removed
    kept: list[list[int]] = field(default_factory=list)
    has_shared_chunks: bool = False  # another write may account for a written chunk


@dataclass
class Summary:
    """A description of one array, whose size does not depend on that of the array."""

    shape: list[int]
    dtype: str
    labels: dict[str, str] = field(default_factory=dict)  # dimensions, units and the like
    values: list[Any] | None = None  # all elements of a small array, instead of the fields below
    digests: str = ""  # for each cell, a hash of what must be exactly equal
    unordered_digest: int = 0  # the same for the whole array, regardless of the order
    sums: dict[str, str] = field(default_factory=dict)  # for each scale, the cells' weighted sums
    totals: dict[str, float] = field(default_factory=dict)  # for each scale, the unweighted sum
    limits: list[float] = field(default_factory=list)  # the smallest and largest finite values
    not_finite: int = 0
    history: History = field(default_factory=History, compare=False)  # since version 2
    # Since version 3. A fingerprint is a hash of the repr, and has to be the same in all versions.
    bands: dict[str, str] | None = field(default=None, repr=False)  # the sums by magnitude
    signs: int = field(default=0, repr=False)  # a hash of the signs of floating-point numbers
    last_digit: float = field(default=0.0, repr=False)  # its unit, if the numbers were text


@dataclass
class Result:
    """What one call returned, or what one file contains."""

    number: int  # its position among the calls of the run
    module: str
    path: str
    line: int
    call: str
    file: str = ""
    parts: dict[str, Summary] = field(default_factory=dict)
    omitted: dict[str, str] = field(default_factory=dict)  # parts without a summary, and why
    raised: str = ""
    is_unordered: bool = False  # its position among the results of its line depends on timing
    # Only a run on Dask fills in the remaining fields.
    is_random: bool = False
    may_be_random: bool = False  # an input may hold the random numbers of an earlier result
    follows_random: bool = False
    follows_unseeded: bool = False  # tasks drew random numbers; in version 1, anything did
    follows_float32: bool = False
    has_float32_input: bool = False
    has_factorized_input: bool = False
    # Since version 2. Only a run on Dask fills in the first three.
    known: list[str] = field(default_factory=list)  # the known differences that it may show
    part_traits: dict[str, list[str]] = field(default_factory=dict)  # by the start of their names
    is_own_input: bool = False  # the program had opened this file before it wrote it
    draws: str = ""  # a hash of the random numbers that the program had drawn before
    location: str = ""  # the file that holds it, relative to the first working directory if inside
    start: str = ""  # a fingerprint of the target before the first write, if it existed
    end: str = ""  # the same after the last write
    writes: int = 0  # a hash of the observed calls that wrote it, regardless of their order
    is_region: bool = False  # it has exactly the elements that one call writes
    has_regions: bool = False  # calls that wrote regions of this file have their own results
    is_around_arrays: bool = False  # it is the whole file of array objects that were targets


@dataclass
class Outcome:
    """How a run ended, and what it cost."""

    seconds: float
    peak_bytes: int
    failure: str = ""
    removed: list[str] = field(default_factory=list)  # locations that are gone; since version 2


@dataclass
class Recording:
    """The results of a run, in any order, and its outcome."""

    results: list[Result]
    outcome: Outcome
    version: int = VERSION
    seed: int = 0  # of the random generators that the program does not seed


def is_of_attributes(name: str) -> bool:
    """Whether a part holds attributes."""
    return name.endswith(ATTRIBUTES_OF) or f"{ATTRIBUTES_OF}[" in name


def _header_of(path: str) -> dict[str, Any] | None:
    with open(path, "rb") as file:
        line = file.readline(1000)
    try:
        header = json.loads(line)
    except ValueError:
        return None
    return header if isinstance(header, dict) and header.get("format") == FORMAT else None


class Writer:
    """Writes a recording while the program runs. It replaces no other kind of file."""

    def __init__(self, path: str, seed: int) -> None:
        try:
            if os.path.exists(path) and os.path.getsize(path) and _header_of(path) is None:
                raise RecordingError(f"{path} exists and is not a recording; choose another name")
            # Without a buffer, a forked process has nothing to write a second time.
            self._file = open(path, "wb", buffering=0)  # noqa: SIM115
        except OSError as error:
            raise RecordingError(f"cannot write {path}: {error.strerror}") from None
        self._write({"format": FORMAT, "version": VERSION, "seed": seed})

    def _write(self, fields: dict[str, Any]) -> None:
        self._file.write(json.dumps(fields).encode() + b"\n")

    def add(self, result: Result) -> None:
        self._write({"result": dataclasses.asdict(result)})

    def close(self, outcome: Outcome) -> None:
        self._write({"outcome": dataclasses.asdict(outcome)})
        self._file.close()


def _summary_from(fields: dict[str, Any]) -> Summary:
    fields = {**fields, "history": History(**fields.get("history", {}))}
    return Summary(**fields)


def _result_from(fields: dict[str, Any]) -> Result:
    parts = {name: _summary_from(summary) for name, summary in fields["parts"].items()}
    fields = {**fields, "parts": parts}
    return Result(**fields)


def _renumber_pages(result: Result) -> None:
    """Version 1 has numbered the pages of a TIFF file in the order 1, 10, 11, 2 and so on."""
    files = collections.defaultdict(list)
    for name, summary in result.parts.items():
        file, _, page = name.rpartition("/")
        if page.isdigit() and "crs" in summary.labels:
            files[file].append(summary)
    for file, pages in files.items():
        numbers = sorted(range(len(pages)), key=lambda number: str(number + 1))
        result.parts |= {f"{file}/{x}": page for x, page in zip(numbers, pages, strict=True)}


def _reduce_to_version_2(result: Result) -> None:
    for name, summary in result.parts.items():
        for key in LIMITS:
            if numbers := result.parts.get(f"{name}{ATTRIBUTES_OF}[{key!r}]"):
                summary.labels[key] = " ".join(f"{x:.5g}" for x in numbers.values or ())
            elif text := summary.labels.get(ATTRIBUTE + key):
                summary.labels[key] = text.strip("[]").replace(",", "")
        summary.labels = {k: x for k, x in summary.labels.items() if not k.startswith(ATTRIBUTE)}
    result.parts = {name: x for name, x in result.parts.items() if not is_of_attributes(name)}


def _reduce_to_version_1(result: Result) -> None:
    result.parts = {name: x for name, x in result.parts.items() if not name.endswith(MISSING)}
    for summary in result.parts.values():
        summary.labels = {key: x for key, x in summary.labels.items() if key in FIRST_LABELS}


def reduce_to(version: int, results: list[Result]) -> list[Result]:
    """Remove from the results of a run what a recording of an earlier version cannot have."""
    for result in results:
        if version <= 2:
            _reduce_to_version_2(result)
        if version == 1:
            _reduce_to_version_1(result)
    return [x for x in results if version > 1 or not x.is_around_arrays]


def load(path: str) -> Recording:
    """Read a recording, or raise RecordingError."""
    try:
        header = _header_of(path)
        if header is None:
            raise RecordingError(f"{path} is not a recording; make one with --record")
        if header.get("version") not in range(1, VERSION + 1):
            raise RecordingError(f"{path} was recorded by a later release of Tessera")
        with open(path, "rb") as file:
            _, *lines = map(json.loads, file)
        results, ending = [_result_from(x["result"]) for x in lines[:-1]], lines[-1]["outcome"]
        for result in results if header["version"] == 1 else ():
            _renumber_pages(result)
        outcome = Outcome(ending["seconds"], ending["peak_bytes"], ending["failure"])
        outcome.removed = ending.get("removed", [])
        return Recording(results, outcome, header["version"], header.get("seed", 0))
    except OSError as error:
        raise RecordingError(f"cannot read {path}: {error.strerror}") from None
    except ValueError, LookupError, TypeError:
        raise RecordingError(f"{path} is incomplete or damaged; record it again") from None
