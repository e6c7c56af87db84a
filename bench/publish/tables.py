# SPDX-License-Identifier: Apache-2.0
"""Makes Markdown tables of rows. Each row has the number of its run as `run`."""

import math
import statistics
from collections import Counter

from results import Json, best_peer, peers

SOURCE_SUITES = (
    "expressions",
    "xarray",
    "programs",
    "solvers",
    "functions",
    "workloads",
    "culling",
)
DESCRIBED_ELSEWHERE = ("cluster", "workflows", "jobs", "formats")
SUMMARIZED = {
    "expressions": "Expressions",
    "cluster": "Expressions on two workers",
    "xarray": "xarray analyses",
    "programs": "Numerical programs",
    "solvers": "Solvers",
    "functions": "Translatable functions on chunks",
    "workflows": "Workflows of libraries",
    "jobs": "Jobs from files to files",
    "jobs-client": "The same jobs with a client",
    "formats": "References, GeoTIFF and S3",
    "workloads": "Jobs larger than memory",
    "graphs": "Graphs of Python tasks",
}


def digits(number: float) -> str:
    if number >= 99.95:
        return f"{number:.0f}"
    if number >= 9.995:
        return f"{number:.1f}"
    return f"{number:.2g}" if 0 < number < 0.1 else f"{number:.2f}"


def quantity(value: float, unit: str) -> str:
    if value == 0 and unit == "B":
        return "0 B"
    power = math.floor(math.log10(value / 0.9995) / 3) if value > 0 and unit else 0
    power = min(max(power, -3 if unit.startswith("s") else 0), 3)
    prefix = ("n", "µ", "m", "", "k", "M", "G")[power + 3]
    return f"{digits(value / 1000**power)} {prefix}{unit}".strip()


def note(side: Json, name: str) -> str:
    found = [quantity(n["value"], n["unit"]) for n in side.get("notes", ()) if n["name"] == name]
    return found[0] if found else ""


def moved(row: Json) -> str:
    """Return the bytes that Tessera's workers moved, followed by those of the peers."""
    others = [f"{peer['name']} {text}" for peer in peers(row) if (text := note(peer, "moved"))]
    return "<br>".join(filter(None, [note(row, "moved"), *others]))


def work(row: Json) -> str:
    if row["suite"] in DESCRIBED_ELSEWHERE:
        return ""
    text = row["work"].replace("|", "\\|")
    if row["suite"] in SOURCE_SUITES:
        return f"`{text}`"
    return f"{text}, n = {row['size']:,}" if row["size"] > 1 else text


def ratio(rival: Json) -> str:
    if "ratio" not in rival:
        return rival["why"] if rival["status"] == "slow" else rival["status"]
    if rival["kind"] == "limit":
        return f"{rival['ratio']:.0%}"
    text = f"{digits(rival['ratio'])} ×"
    return f"**{text}**" if rival["kind"] == "peer" and rival["ratio"] < 1 else text


def markdown(lines: list[dict[str, str]]) -> str:
    """Return a table of dictionaries, without the columns that are empty."""
    if not lines:
        return ""
    heads = [head for head in lines[0] if any(line[head] for line in lines)]
    cells = [heads, *([line[head] for head in heads] for line in lines)]
    first, *others = (f"| {' | '.join(line)} |" for line in cells)
    return "\n".join([first, "|---" * len(heads) + "|", *others])


def name_cells(rows: list[Json]) -> list[str]:
    """Return the names of the rows, with their runs if those differ."""
    runs = {row["run"] for row in rows}
    marks = {run: f"<sup>{run}</sup>" if len(runs) > 1 else "" for run in runs}
    return [f"`{row['name']}`{marks[row['run']]}" for row in rows]


def missed_targets(row: Json) -> str:
    """List the missed targets, except those that a bold ratio already shows."""
    shown = {f"≥ 1 × {peer['name']}" for peer in peers(row)}
    missed = [target["text"] for target in row["targets"] if target["met"] is False]
    return "<br>".join(text for text in missed if text not in shown)


def with_ratios(rows: list[Json]) -> str:
    """Return a table with a column for each peer."""
    no_ratios = {peer["name"]: "" for row in rows for peer in peers(row)}
    lines = []
    for name, row in zip(name_cells(rows), rows, strict=True):
        others = [rival for rival in row["rivals"] if rival["kind"] != "peer"]
        line = {
            "Row": name,
            "Work": work(row),
            "Tessera": quantity(row["median"], row["unit"]) if "median" in row else row["why"],
            "First run": note(row, "first"),
            **no_ratios,
            **{peer["name"]: ratio(peer) for peer in peers(row)},
            "Moved": moved(row),
            "Also compared with": "<br>".join(f"{one['name']} {ratio(one)}" for one in others),
            "Missed targets": missed_targets(row),
        }
        lines.append(line)
    return markdown(lines)


def spread(rows: list[Json], peer: str) -> str:
    """Return the median, the lowest and the highest ratio of the rows that a peer finished."""
    found = [one for row in rows for one in peers(row) if one["name"] == peer]
    ratios = [one["ratio"] for one in found if "ratio" in one]
    if not ratios:
        return ""
    median = f"{digits(statistics.median(ratios))} ×"
    if len(ratios) == 1:
        return median
    return f"{median} ({digits(min(ratios))} to {digits(max(ratios))})"


def falls_short(row: Json) -> bool:
    """Tell whether Tessera failed, was slower than a peer, or missed a target."""
    peer = best_peer(row)
    is_slower = peer is not None and peer["ratio"] < 1
    return "median" not in row or is_slower or bool(missed_targets(row))


def by_topic(rows: list[Json]) -> str:
    """Return a line for each topic of a long suite, and then the rows that fall short."""
    names = dict.fromkeys(peer["name"] for row in rows for peer in peers(row))
    topics: dict[str, list[Json]] = {}
    for row in rows:
        topics.setdefault(row.get("topic", ""), []).append(row)
    lines = [
        {"Topic": topic, "Rows": str(len(own))} | {name: spread(own, name) for name in names}
        for topic, own in topics.items()
    ]
    shortfalls = with_ratios([row for row in rows if falls_short(row)])
    return "\n\n".join(filter(None, [markdown(lines), shortfalls]))


def time_and_memory(side: Json) -> str:
    if side["status"] != "measured":
        return side["why"]
    parts = [quantity(side["median"], "s")]
    if growth := note(side, "growth"):
        parts.append(f"growth {growth}")
    elif peak := side.get("peak_resident_bytes"):
        parts.append(f"{peak / 1e6:,.0f} MB")
    return ", ".join(parts)


def unequal_outputs(row: Json) -> str:
    """Return the sizes that the peers and Tessera wrote, unless they agree to within 1 %."""
    notes = [one for side in (*peers(row), row) for one in side.get("notes", ())]
    sizes = [one["value"] for one in notes if one["name"] == "written"]
    if not sizes or max(sizes) <= 1.01 * min(sizes):
        return ""
    return ", ".join(quantity(size, "B") for size in sizes)


def with_memory(rows: list[Json]) -> str:
    """Return a table of the times and the memory of rows whose only peer is Dask."""
    lines = [
        {
            "Row": name,
            "Work": work(row),
            "Dask": "".join(map(time_and_memory, peers(row))),
            "Tessera": time_and_memory(row),
            "Speed-up": "".join(ratio(peer) for peer in peers(row) if "ratio" in peer),
            "Moved": moved(row),
            "Written by Dask, Tessera": unequal_outputs(row),
            "Missed targets": missed_targets(row),
        }
        for name, row in zip(name_cells(rows), rows, strict=True)
    ]
    return markdown(lines)


def with_traffic(rows: list[Json]) -> str:
    """Return a table with one line for each contestant, and its reads and scratch space."""
    lines = [
        {
            "Row": name if side is row else "",
            "Library": "Tessera" if side is row else side["name"].capitalize(),
            "Time, memory": time_and_memory(side),
            "Reads": note(side, "read"),
            "Scratch": note(side, "scratch"),
            "Moved": note(side, "moved"),
            "Speed-up of Tessera": ratio(side) if "ratio" in side else "",
            "Missed targets": missed_targets(row) if side is row else "",
        }
        for name, row in zip(name_cells(rows), rows, strict=True)
        for side in (row, *peers(row))
    ]
    return markdown(lines)


def summary_group(row: Json) -> str | None:
    if row["name"] == "job-open-files":  # it is not a whole job
        return None
    if row["suite"] == "jobs" and row["name"].endswith("-client"):
        return "jobs-client"
    return row["suite"]


def summary(all_rows: list[Json]) -> str:
    lines = []
    has_several_runs = len({row["run"] for row in all_rows}) > 1
    for group, title in SUMMARIZED.items():
        rows = [row for row in all_rows if summary_group(row) == group]
        best = {row["name"]: peer for row in rows if (peer := best_peer(row))}
        if not best:
            continue
        ratios = {name: peer["ratio"] for name, peer in best.items()}
        worst = min(ratios, key=ratios.__getitem__)
        winners = Counter(peer["name"] for peer in best.values()).most_common()
        runs = sorted({row["run"] for row in rows}) if has_several_runs else []
        line = {
            "Benchmarks": f"{title} ({len(rows)})",
            "Best peer (rows)": ", ".join(f"{name} ({count})" for name, count in winners),
            "Median speed-up": f"{digits(statistics.median(ratios.values()))} ×",
            "Tessera is slower in": f"{sum(one < 1 for one in ratios.values())} of {len(ratios)}",
            "Failed": str(sum(row["status"] == "failed" for row in rows) or ""),
            "Worst case": f"`{worst}` {digits(ratios[worst])} ×",
            "Runs": ", ".join(map(str, runs)),
        }
        lines.append(line)
    return markdown(lines)
