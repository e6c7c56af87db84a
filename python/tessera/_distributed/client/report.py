# SPDX-License-Identifier: Apache-2.0
"""An HTML report of what a cluster did."""

import contextlib
import os
import pathlib
from collections.abc import Iterator
from typing import Any

from tessera._distributed.calls.current_client import get_client
from tessera._distributed.client.administration import Administration, _table
from tessera._util.warnings import warn_unknown


def _report(before: dict[str, Any], after: dict[str, Any]) -> str:
    old = {job["id"] for job in before["finished"]}
    counts = {row["name"]: row for row in before["functions"]}
    functions = [
        row
        | {k: row[k] - counts.get(row["name"], {k: 0})[k] for k in ("done", "failed", "retried")}
        for row in after["functions"]
    ]
    jobs = ("operation", "site", "status", "seconds", "tasks_done", "peak_bytes_measured")
    sections = {
        "Latest computes": _table([job for job in after["finished"] if job["id"] not in old], jobs),
        "Calls": _table(
            [row for row in functions if row["done"] or row["failed"]],
            ("name", "done", "failed", "retried"),
        ),
        "Workers": _table(after["workers"], ("name", "threads", "tasks_done", "fetched_bytes")),
    }
    seconds, tasks = (after[name] - before[name] for name in ("seconds", "tasks_done"))
    body = "".join(f"<h2>{title}</h2>{table}" for title, table in sections.items())
    return (
        '<!DOCTYPE html><meta charset="utf-8"><title>Performance report</title>'
        f"<h1>Performance report</h1><p>{seconds:.3f} s, {tasks} tasks of arrays</p>{body}\n"
    )


@contextlib.contextmanager
def performance_report(
    filename: str | os.PathLike[str] = "dask-report.html", **options: Any
) -> Iterator[None]:
    """Write an HTML report of what the cluster does during a `with` block.

    Parameters
    ----------
    filename : str or path, default "dask-report.html"
        The file to write when the block ends.
    **options
        Dask's `stacklevel` and `mode` are ignored. Other keywords cause a warning.

    Yields
    ------
    None
        The report covers the block.

    Notes
    -----
    The report has tables of computations, calls and workers, instead of Dask's plots.
    """
    warn_unknown("performance_report", options, ("stacklevel", "mode"))
    client = get_client()
    before = Administration.scheduler_info(client)
    try:
        yield
    finally:
        page = _report(before, Administration.scheduler_info(client))
        pathlib.Path(filename).expanduser().write_text(page, encoding="utf-8")
