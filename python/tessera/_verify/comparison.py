# SPDX-License-Identifier: Apache-2.0
"""Pairs the results of two runs by the lines that made them, and judges each pair."""

import collections
import dataclasses
import enum
import itertools
from collections.abc import Iterator
from typing import Any, NamedTuple

from tessera._verify import differences, known, leftovers
from tessera._verify.differences import Tolerance, Tolerated
from tessera._verify.files import UNKNOWN_FORMAT
from tessera._verify.recording import (
    ATTRIBUTE,
    TRAITS,
    Recording,
    Result,
    Summary,
    is_of_attributes,
    reduce_to,
)
from tessera._verify.summaries import NoSummaryError

CANDIDATES = 64  # how many unordered results are tried as the partner of one
RANDOM = "it depends on random numbers, and Tessera's are not Dask's"
UNSEEDED = "the runs have drawn other random numbers, in tasks or without a seed"
REREAD = "it may depend on the random numbers of an earlier result"
OLD_FORMAT = "an earlier release has divided this file otherwise; record it again"
AFTER_FLOAT32 = "an earlier float32 array may explain so small a difference"
AMPLIFIED = "a factorization can amplify rounding errors to this size"
AMPLIFICATION_MAX = 100

Pair = tuple[Result | None, Result | None]  # of Dask and of Tessera


class Verdict(enum.IntEnum):
    """A result has the highest verdict of its parts."""

    EQUAL = enum.auto()
    NOT_COMPARED = enum.auto()
    DIFFERENT = enum.auto()


class Finding(NamedTuple):
    """The verdict on one result, with a line of text for each part that is not equal."""

    result: Result
    verdict: Verdict
    remarks: list[str]
    tolerated: Tolerated = Tolerated()
    follows_random: bool = False
    known: tuple[str, ...] = ()  # the known differences that are likely causes


class _Remark(NamedTuple):
    verdict: Verdict
    text: str = ""
    tolerated: Tolerated = Tolerated()
    known: tuple[str, ...] = ()


def _chance_reason(dask: Result) -> str:
    """Return why a difference of this result need not be an error, if there is a reason."""
    return REREAD if dask.may_be_random else UNSEEDED if dask.follows_unseeded else ""


def _compare_values(theirs: Summary, ours: Summary, dask: Result, tolerance: Tolerance) -> _Remark:
    if dask.is_random:
        return _Remark(Verdict.NOT_COMPARED, RANDOM)
    try:
        found = differences.of_values(theirs, ours, tolerance, dask.has_float32_input)
    except NoSummaryError as reason:
        return _Remark(Verdict.NOT_COMPARED, str(reason))
    if not (text := found.text):
        return _Remark(Verdict.EQUAL, tolerated=found.tolerated)
    if UNKNOWN_FORMAT in theirs.labels:
        return _Remark(Verdict.NOT_COMPARED, "the bytes differ, and the format is unknown")
    if doubt := _chance_reason(dask):
        return _Remark(Verdict.NOT_COMPARED, f"{doubt}; {text}")
    if found.doubt:
        return _Remark(Verdict.NOT_COMPARED, f"{text}; {found.doubt}")
    if dask.follows_float32 and not differences.of_values(theirs, ours, tolerance, True).is_certain:
        return _Remark(Verdict.NOT_COMPARED, f"{AFTER_FLOAT32}; {text}")
    if dask.has_factorized_input:
        wider = tolerance._replace(factor=AMPLIFICATION_MAX)
        if not differences.of_values(theirs, ours, wider, dask.has_float32_input).is_certain:
            return _Remark(Verdict.NOT_COMPARED, f"{AMPLIFIED}; {text}")
    return _Remark(Verdict.DIFFERENT, text)


def _with_traits_of_part(name: str, dask: Result, tessera: Result) -> Result:
    """Return Dask's result with the traits of one of its parts."""
    ends = [i for i, character in enumerate(name) if character in "[./"]
    starts = [name[:i] for i in (*ends, len(name)) if name[:i] in dask.part_traits]
    if starts:
        # A file has the traits of all writes to it. In a value, a coordinate has only its own.
        traits = {x for start in starts[0 if dask.file else -1 :] for x in dask.part_traits[start]}
        flags: dict[str, Any] = {trait: trait in traits for trait in TRAITS}
        dask = dataclasses.replace(dask, **flags, known=sorted(traits - set(TRAITS)))
    if dask.draws and dask.draws != tessera.draws:
        dask = dataclasses.replace(dask, follows_unseeded=True)
    return dask


def _compare_contents(name: str, dask: Result, tessera: Result, tolerance: Tolerance) -> _Remark:
    is_by_chance = dask.is_random or bool(_chance_reason(dask))
    if name not in dask.parts or name not in tessera.parts:
        if "..." in dask.omitted or "..." in tessera.omitted:
            return _Remark(Verdict.NOT_COMPARED)
        text = f"only {'Dask' if name in dask.parts else 'Tessera'} has this"
        return _Remark(Verdict.NOT_COMPARED if is_by_chance else Verdict.DIFFERENT, text)
    theirs, ours = dask.parts[name], tessera.parts[name]
    if is_of_attributes(name) and theirs == ours:
        return _Remark(Verdict.EQUAL)
    text = differences.of_types(theirs, ours)
    if not text:
        remark = _compare_values(theirs, ours, dask, tolerance)
        shift = remark.verdict is Verdict.EQUAL and differences.of_index(name, theirs, ours)
        return _Remark(Verdict.DIFFERENT, shift) if shift else remark
    # The dtype of a string depends on its length, and an attribute may describe the values.
    if is_by_chance and (theirs.dtype[:2] == "<U" or text.startswith(ATTRIBUTE)):
        return _Remark(Verdict.NOT_COMPARED, text)
    if differences.have_same_elements(theirs, ours) and all(theirs.shape) and not dask.is_random:
        text += f"; {_compare_values(theirs, ours, dask, tolerance).text or 'the values are equal'}"
    return _Remark(Verdict.DIFFERENT, text)


def _compare_part(name: str, dask: Result, tessera: Result, tolerance: Tolerance) -> _Remark:
    theirs, ours = dask.parts.get(name), tessera.parts.get(name)
    if theirs and ours and (doubt := leftovers.of_chunks(theirs, ours, tessera.is_region)):
        return _Remark(Verdict.NOT_COMPARED, doubt)
    with_traits = _with_traits_of_part(name, dask, tessera)
    remark = _compare_contents(name, with_traits, tessera, tolerance)
    if remark.verdict is Verdict.EQUAL and ours and not is_of_attributes(name):
        doubt = leftovers.of_equal(ours, dask, tessera)
        return _Remark(Verdict.NOT_COMPARED, doubt) if doubt else remark
    if remark.verdict is not Verdict.DIFFERENT:
        return remark
    if doubt := leftovers.of_different(theirs, ours, dask, tessera):
        return _Remark(Verdict.NOT_COMPARED, f"{remark.text}; {doubt}")
    if dask.file and not dask.draws and not (theirs and ours and theirs.shape == ours.shape):
        return _Remark(Verdict.NOT_COMPARED, f"{remark.text}; {OLD_FORMAT}")
    return remark._replace(known=tuple(with_traits.known))


def _remarks(dask: Result, tessera: Result, tolerance: Tolerance) -> Iterator[tuple[str, _Remark]]:
    if dask.raised != tessera.raised:
        theirs, ours = (f"raised {x.raised}" if x.raised else "succeeded" for x in (dask, tessera))
        yield "", _Remark(Verdict.DIFFERENT, f"the call {theirs} with Dask and {ours} with Tessera")
        return
    omitted = dask.omitted | tessera.omitted
    for name in dask.parts | tessera.parts:
        if name not in omitted:
            yield name, _compare_part(name, dask, tessera, tolerance)
    for name, reason in omitted.items():
        yield name.strip("."), _Remark(Verdict.NOT_COMPARED, reason)


def _judge(dask: Result | None, tessera: Result | None, tolerance: Tolerance) -> Finding:
    if dask is None or tessera is None:
        only = dask or tessera
        assert only is not None
        text = f"only the run on {'Dask' if dask else 'Tessera'} has this result"
        return Finding(only, Verdict.NOT_COMPARED, [text])
    remarks = list(_remarks(dask, tessera, tolerance))
    verdict = max((x.verdict for _, x in remarks), default=Verdict.EQUAL)
    texts = [
        f"{name.strip().removeprefix('/')}: {x.text}" if name else x.text
        for name, x in remarks
        if x.text and x.verdict == verdict
    ]
    tolerated = Tolerated(
        max((x.tolerated.relative for _, x in remarks), default=0.0),
        max((x.tolerated.absolute for _, x in remarks), default=0.0),
    )
    causes = tuple(x for x in known.BY_NAME if any(x in remark.known for _, remark in remarks))
    return Finding(tessera, verdict, texts, tolerated, dask.follows_random, causes)


def _sort_key(result: Result) -> Any:
    """Return a key by which results that are nearly equal come close to each other."""
    return [
        (name, x.dtype, x.shape, x.limits, x.values or [], x.digests)
        for name, x in sorted(result.parts.items())
    ]


def _in_any_order(dask: list[Result], tessera: list[Result], tolerance: Tolerance) -> list[Finding]:
    """Pair the results that are equal, and then the rest."""
    findings: list[Finding] = []
    misses = 0
    remaining = sorted(dask, key=_sort_key)
    for ours in sorted(tessera, key=_sort_key):
        for i, theirs in enumerate(remaining[: CANDIDATES + misses]):
            if (finding := _judge(theirs, ours, tolerance)).verdict is Verdict.EQUAL:
                findings.append(finding)
                del remaining[i]
                break
        else:
            misses += 1
            if misses > CANDIDATES:
                break
    paired = {finding.result.number for finding in findings}
    rest = sorted((x for x in tessera if x.number not in paired), key=_sort_key)
    return findings + [_judge(*pair, tolerance) for pair in itertools.zip_longest(remaining, rest)]


def _by_site(recording: Recording, shared_files: set[str]) -> dict[Any, list[Result]]:
    """Files are paired by their names if both runs have those, unless timing may decide them."""
    groups = collections.defaultdict(list)
    for result in sorted(recording.results, key=lambda x: x.number):
        is_named = result.file in shared_files and not (result.is_unordered or result.is_region)
        name = result.file if is_named else ""
        groups[result.module, result.line, result.call, name].append(result)
    return groups


def _joined_by_file(pairs: list[Pair]) -> list[Pair]:
    """Pair the files that the runs began at other lines, as when only the first creates a store."""
    lone = {x.file: x for x, ours in pairs if x and x.file and not x.is_region and not ours}
    joined = [
        (lone.pop(ours.file, None) if ours and not theirs else theirs, ours)
        for theirs, ours in pairs
    ]
    taken = {theirs.number for theirs, ours in joined if theirs and ours}
    return [(x, ours) for x, ours in joined if ours or (x and x.number not in taken)]


def _with_removals(findings: list[Finding], dask: Recording, tessera: Recording) -> list[Finding]:
    """A file that both runs have written differs if only one of them has left it."""
    shared = {x.location for x in dask.results} & {x.location for x in tessera.results}
    theirs, ours = set(dask.outcome.removed), set(tessera.outcome.removed)
    disputed = shared & (theirs ^ ours)

    def judged(finding: Finding) -> Finding:
        if (location := finding.result.location) not in disputed:
            return finding
        text = f"only the run on {'Dask' if location in theirs else 'Tessera'} has removed it"
        return finding._replace(verdict=Verdict.DIFFERENT, remarks=[text])

    return list(map(judged, findings))


def compare(dask: Recording, tessera: Recording, tolerance: Tolerance) -> list[Finding]:
    """Return a finding for each result of either run, in the order of the calls."""
    tessera = dataclasses.replace(tessera, results=reduce_to(dask.version, tessera.results))
    shared_files = {x.file for x in dask.results} & {x.file for x in tessera.results}
    all_theirs, all_ours = _by_site(dask, shared_files), _by_site(tessera, shared_files)
    findings: list[Finding] = []
    pairs: list[Pair] = []
    for site in all_theirs | all_ours:
        theirs, ours = all_theirs.get(site, []), all_ours.get(site, [])
        if any(result.is_unordered or not result.line for result in theirs + ours):
            findings += _in_any_order(theirs, ours, tolerance)
        else:
            pairs += itertools.zip_longest(theirs, ours)
    findings += [_judge(*pair, tolerance) for pair in _joined_by_file(pairs)]
    if dask.version > 1:
        findings = _with_removals(findings, dask, tessera)
    return sorted(findings, key=lambda finding: finding.result.number)
