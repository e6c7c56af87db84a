# SPDX-License-Identifier: Apache-2.0
"""Formats the runs of cores.py as text and as Markdown. Times in runs are in nanoseconds."""

import functools
import shutil
import subprocess
from pathlib import Path

HEADING = f"{'job':17}{'library':8}{'cores':>14}{'ms':>9}{'spread':>7}{'CPU ms':>8}{'busy':>6}"


def median_run(runs):
    """Return the run with the median time, so that all figures of a row belong together."""
    return sorted(runs, key=lambda run: run["elapsed"])[len(runs) // 2]


@functools.cache
def locate(file, offset):
    """Name the source line or the function of a return address."""
    words = []
    if shutil.which("addr2line"):
        command = ["addr2line", "-fse", file, hex(offset - 1)]
        words = subprocess.run(command, capture_output=True, text=True, check=False).stdout.split()
    known = [word for word in words[:2] if "?" not in word]
    return known[-1] if known else f"{Path(file).name}+{offset:#x}"


def describe_limits(run):
    """List the shares of the time that the busiest threads and locks take."""
    times = list(run["threads"].items())
    times += [
        (f"lock at {locate(lock['file'], lock['offset'])}", lock["held"]) for lock in run["locks"]
    ]
    largest = [("serial", run["serial"]), *sorted(times, key=lambda pair: -pair[1])[:5]]
    shares = [(name, time / run["elapsed"]) for name, time in largest]
    return ", ".join(f"{name} {share:.0%}" for name, share in shares if share >= 0.05)


def format_row(job, library, cores, kind, runs):
    run = median_run(runs)
    elapsed, times = run["elapsed"], [other["elapsed"] for other in runs]
    return (
        f"{job:17}{library:8}{cores:4} {kind:9}{elapsed / 1e6:9.1f}"
        f"{(max(times) - min(times)) / elapsed:7.0%}{run['cpu'] / 1e6:8.0f}"
        f"{run['cpu'] / elapsed:6.1f}  {describe_limits(run) if 'locks' in run else ''}"
    ).rstrip()


def format_cell(runs):
    run = median_run(runs)
    ms = run["elapsed"] / 1e6
    return f"{ms:,.{int(ms < 100)}f} ({run['cpu'] / run['elapsed']:.1f})"


def format_markdown(results, kind):
    """Make a table of `results[job][library, cores]`, which are lists of runs."""
    columns = next(iter(results.values()))
    titles = [f"{library}, {cores} {kind} core{'s' * (cores > 1)}" for library, cores in columns]
    rows = [["Job", *titles], ["---", *["---:"] * len(titles)]]
    rows += [[f"`{job}`", *map(format_cell, row.values())] for job, row in results.items()]
    caption = f"Median {kind} time in milliseconds, with the mean number of busy cores in brackets."
    return caption + "\n\n" + "".join(f"| {' | '.join(row)} |\n" for row in rows)
