# SPDX-License-Identifier: Apache-2.0
"""The text of the report."""

import linecache
import os
from collections.abc import Iterable, Iterator, Mapping, Sequence

from tessera._timing.ledger import Account, Kind, Ledger, Site

ROWS_MAX, SOURCE_LENGTH_MAX = 10, 76
DECLINED_ROWS_MAX = 30
TITLES = {
    Kind.ENGINE: "Engine",
    Kind.TASKS: "Python tasks",
    Kind.DASK: "Dask's own code",
    Kind.REMOTE_ENGINE: "Cluster: engine programs, including their Python functions",
    Kind.CLUSTER: "Cluster: Python tasks, futures, starting and stopping",
    Kind.TESSERA: "Tessera: building expressions and scheduling tasks",
    Kind.IMPORTS: "Imports",
    Kind.PROGRAM: "Your program and other libraries",
}
REMOTE = (Kind.REMOTE_ENGINE, Kind.CLUSTER)
SLOW = (Kind.TASKS, Kind.DASK, Kind.CLUSTER)

Row = tuple[float | None, Site, str]


def apportioned(values: Sequence[float], total: int) -> list[int]:
    """Return integers in the proportion of `values` whose sum is `total`."""
    exact = [value * total / (sum(values) or 1) for value in values]
    whole = list(map(int, exact))
    for i in sorted(range(len(exact)), key=lambda i: whole[i] - exact[i])[: total - sum(whole)]:
        whole[i] += 1
    return whole


def _summary(ledger: Ledger, has_cluster: bool) -> Iterator[str]:
    seconds = {kind: 0.0 for kind in TITLES if has_cluster or kind not in REMOTE}
    for account, spent in ledger.seconds.items():
        seconds[account.kind] += spent
    values = list(seconds.values())
    total = round(100 * sum(values))
    yield f"Tessera report: {total / 100:.2f} s elapsed"
    rows = zip(seconds, apportioned(values, total), apportioned(values, 100), strict=True)
    for kind, hundredths, percent in rows:
        yield f"{hundredths / 100:9.2f} s {percent:3d} %  {TITLES[kind]}"
    if has_cluster:
        yield "The cluster's rows show how long this process waited. Workers are not measured."


def _place(site: Site) -> str:
    place = f"{os.path.basename(site.path)}:{site.line}" if site.path else "outside the program"
    return f"{place} through {site.library}" if site.library else place


def _table(title: str, unsorted: Iterable[Row], rows_max: int = ROWS_MAX) -> Iterator[str]:
    rows = sorted(unsorted, key=lambda row: -(row[0] or 0))
    if rows:
        yield f"\n{title}"
    for seconds, site, what in rows[:rows_max]:
        spent = "" if seconds is None else f"{seconds:.2f} s"
        yield f"{spent:>11}  {_place(site)}: {what}"
        if source := linecache.getline(site.path, site.line).strip():
            yield f"{'':15}{source[:SOURCE_LENGTH_MAX]}"
    if rest := rows[rows_max:]:
        spent = "" if rest[0][0] is None else f"{sum(row[0] or 0 for row in rest):.2f} s"
        yield f"{spent:>11}  {len(rest)} more"


def _times(what: str, count: int) -> str:
    noun = "runs" if count > 1 else "run"
    return f"{what} ({count:,} {noun})" if count else what


def declined(counts: Mapping[tuple[Site, str], int]) -> Iterator[str]:
    """Yield the table of the fast paths that have left their work to another library."""
    rows = [
        (None, site, reason if count == 1 else f"{reason} ({count:,} times)")
        for (site, reason), count in counts.items()
    ]
    return _table("Fast paths that were not taken:", rows, DECLINED_ROWS_MAX)


def routes(found: Sequence[tuple[Site, str]]) -> Iterator[str]:
    """Yield the table that says who has written the targets of `store` on a cluster."""
    return _table("Writes on the cluster:", [(None, *one) for one in found], len(found))


def lines(
    ledger: Ledger, created: Iterable[Account], obstacles: Iterable[tuple[Site, str]] = ()
) -> Iterator[str]:
    """Yield the lines of the report. `created` has the accounts of all Python tasks."""
    has_cluster = any(account.kind in REMOTE for account in ledger.seconds)
    yield from _summary(ledger, has_cluster)
    slow = [
        (ledger.seconds.get(one, 0.0), one.site, _times(one.what, ledger.counts[one]))
        for one in {**ledger.seconds, **ledger.counts}
        if one.kind in SLOW
    ]
    yield from _table("Time outside the engine, by the line that caused it:", slow)
    reasons = [(None, site, remark) for site, remark in obstacles]
    yield from _table("Functions on chunks that were not translated:", reasons, len(reasons))
    forced = [(sum(v), site, _times("compute", len(v))) for site, v in ledger.forced.items()]
    yield from _table("Computes to find an unknown size (included in the times above):", forced)
    if has_cluster:
        unseen = [(None, one.site, one.what) for one in created if one not in ledger.counts]
        yield from _table("Python tasks that ran on workers, or were not needed:", unseen)
