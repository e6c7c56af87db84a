# SPDX-License-Identifier: Apache-2.0
"""What is known about one run of a program, and the file that stores it.

The file has one JSON object on each line: a header, the results, and the outcome of the run.
docs/reference/verification.md describes the format.
"""

from __future__ import annotations

import dataclasses
import json
import os
from dataclasses import dataclass, field
from typing import Any

FORMAT = "tessera recording"
VERSION = 1
# The fields of a result that it inherits from the arrays from which it is computed.
TRAITS = ("is_random", "may_be_random", "has_float32_input", "has_factorized_input")


class RecordingError(Exception):
    """A file cannot be used as a recording."""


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
    may_be_random: bool = False  # an input was opened after random numbers had been written
    follows_random: bool = False
    follows_unseeded: bool = False
    follows_float32: bool = False
    has_float32_input: bool = False
    has_factorized_input: bool = False


@dataclass
class Outcome:
    """How a run ended, and what it cost."""

    seconds: float
    peak_bytes: int
    failure: str = ""
    other_files: list[str] = field(default_factory=list)  # written, but not summarized


@dataclass
class Recording:
    """The results of a run, in any order, and its outcome."""

    results: list[Result]
    outcome: Outcome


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

    def __init__(self, path: str) -> None:
        try:
            if os.path.exists(path) and os.path.getsize(path) and _header_of(path) is None:
                raise RecordingError(f"{path} exists and is not a recording; choose another name")
            # Without a buffer, a forked process has nothing to write a second time.
            self._file = open(path, "wb", buffering=0)  # noqa: SIM115
        except OSError as error:
            raise RecordingError(f"cannot write {path}: {error.strerror}") from None
        self._write({"format": FORMAT, "version": VERSION})

    def _write(self, fields: dict[str, Any]) -> None:
        self._file.write(json.dumps(fields).encode() + b"\n")

    def add(self, result: Result) -> None:
        self._write({"result": dataclasses.asdict(result)})

    def close(self, outcome: Outcome) -> None:
        self._write({"outcome": dataclasses.asdict(outcome)})
        self._file.close()


def _result_from(fields: dict[str, Any]) -> Result:
    parts = {name: Summary(**summary) for name, summary in fields["parts"].items()}
    return Result(**fields | {"parts": parts})


def load(path: str) -> Recording:
    """Read a recording, or raise RecordingError."""
    try:
        header = _header_of(path)
        if header is None:
            raise RecordingError(f"{path} is not a recording; make one with --record")
        if header.get("version") != VERSION:
            raise RecordingError(f"{path} was recorded by a later release of Tessera")
        with open(path, "rb") as file:
            _, *lines = map(json.loads, file)
        return Recording(
            [_result_from(line["result"]) for line in lines[:-1]], Outcome(**lines[-1]["outcome"])
        )
    except OSError as error:
        raise RecordingError(f"cannot read {path}: {error.strerror}") from None
    except (ValueError, LookupError, TypeError):
        raise RecordingError(f"{path} is incomplete or damaged; record it again") from None
