# SPDX-License-Identifier: Apache-2.0
"""The text and the exit status of `--verify`."""

import linecache
from collections.abc import Iterator

from tessera._verify import known
from tessera._verify.comparison import Finding, Verdict
from tessera._verify.recording import Outcome, Result

EQUAL, DIFFERENT, INCONCLUSIVE = 0, 1, 3
PLACES_MAX = 10  # that are described in full
REMARKS_MAX = 5
AFTER_RANDOM = "The program has drawn random numbers before this line, which may be the cause."
TOLERATED = "Largest tolerated difference (in a large array, the root mean square of a region):"


def counted(count: int, noun: str) -> str:
    """Return a number with a noun in the singular or the plural."""
    return f"{count:,} {noun}{'' if count == 1 else 's'}"


def status(findings: list[Finding], dask: Outcome, tessera: Outcome) -> int:
    """Return EQUAL only if both runs have succeeded and all their results were compared."""
    verdicts = {finding.verdict for finding in findings}
    if Verdict.DIFFERENT in verdicts or dask.failure != tessera.failure:
        return DIFFERENT
    return EQUAL if verdicts == {Verdict.EQUAL} and not dask.failure else INCONCLUSIVE


def _place(result: Result) -> str:
    call = f"{result.call} of {result.file}" if result.file else result.call
    return f"{result.path}:{result.line} ({call})" if result.line else f"{call}"


def _details(findings: list[Finding], verdict: Verdict) -> Iterator[str]:
    """Describe the first result with this verdict at each line, and briefly at the later lines."""
    by_site: dict[tuple[str, int, str], list[Finding]] = {}
    for finding in findings:
        if finding.verdict is verdict:
            result = finding.result
            key = result.path or result.file, result.line, result.call
            by_site.setdefault(key, []).append(finding)
    for first, *later in list(by_site.values())[:PLACES_MAX]:
        more = f", and {counted(len(later), 'more result')} of this line" if later else ""
        yield f"  {_place(first.result)}{more}"
        if source := linecache.getline(first.result.path, first.result.line).strip():
            yield f"      {source}"
        yield from (f"    - {remark}" for remark in first.remarks[:REMARKS_MAX])
        if len(first.remarks) > REMARKS_MAX:
            yield f"    - and {counted(len(first.remarks) - REMARKS_MAX, 'more part')}"
        for name in dict.fromkeys(name for x in (first, *later) for name in x.known):
            yield f"    Likely cause ({name}): {known.BY_NAME[name].text}"
        if verdict is Verdict.DIFFERENT and first.follows_random:
            yield f"    {AFTER_RANDOM}"
    for first, *_ in list(by_site.values())[PLACES_MAX:]:
        yield f"  {_place(first.result)}: {next(iter(first.remarks), '')}"


def _tolerated(findings: list[Finding]) -> Iterator[str]:
    """Describe the largest relative and the largest absolute difference of the equal results."""
    equal = [finding for finding in findings if finding.verdict is Verdict.EQUAL]
    for kind in ("relative", "absolute"):
        sizes = [getattr(finding.tolerated, kind) for finding in equal]
        if largest := max(sizes, default=0):
            yield f"  {largest:.1g} ({kind}) at {_place(equal[sizes.index(largest)].result)}"


def _headline(findings: list[Finding]) -> str:
    if not findings:
        return "nothing was compared, because the program has computed and written no result"
    words = {
        Verdict.DIFFERENT: "different",
        Verdict.NOT_COMPARED: "not compared",
        Verdict.EQUAL: "equal",
    }
    counts = {word: sum(x.verdict is verdict for x in findings) for verdict, word in words.items()}
    shares = ", ".join(f"{count:,} {word}" for word, count in counts.items() if count)
    return f"{counted(len(findings), 'result')}: {shares}"


def lines(findings: list[Finding], dask: Outcome, tessera: Outcome) -> Iterator[str]:
    """Yield the lines of the report."""
    ending = ", but the program has failed" if dask.failure or tessera.failure else ""
    yield f"Tessera verification: {_headline(findings)}{ending}"
    outcomes = {"Dask": dask, "Tessera": tessera}
    for name, outcome in outcomes.items():
        if outcome.failure:
            yield f"The run on {name} ended with {outcome.failure}."
    titles = {
        Verdict.DIFFERENT: "Different, from the first:",
        Verdict.NOT_COMPARED: "Not compared:",
    }
    for verdict, title in titles.items():
        if details := list(_details(findings, verdict)):
            yield from ("", title, *details)
    if tolerated := list(_tolerated(findings)):
        yield from ("", TOLERATED, *tolerated)
    yield from ("", f"{'':8}{'Time':>12}{'Peak memory':>14}")
    for name, outcome in outcomes.items():
        yield f"{name:8}{outcome.seconds:>10.2f} s{outcome.peak_bytes / 1e6:>11,.0f} MB"
