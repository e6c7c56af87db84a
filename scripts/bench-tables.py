#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Writes the published run, its tables and its chart. bench-tables.sh describes the arguments."""

import json
import math
import os
import re
import statistics
import sys
import textwrap
from pathlib import Path

TOP = Path(__file__).resolve().parent.parent
RESULTS = TOP / "bench/results/run.json"
# Each of these suites is published as a run of its own, so that it can be measured alone.
SEPARATE = {suite: RESULTS.with_stem(suite)
            for suite in ("solvers", "functions", "workloads", "workflows", "jobs", "formats", "graphs")}
SOURCE_SUITES = ("expressions", "cluster", "xarray", "programs", "solvers", "functions", "workloads")
HEADLINES = ("python-main-rng", "python-cluster-rng", "program-heat", "program-runge-kutta",
             "python-chunks", "python-map", "python-tasks")
SWEEPS = {
    "Core expressions": lambda row: row["suite"] == "expressions" and row.get("core"),
    "Other expressions": lambda row: row["suite"] == "expressions" and not row.get("core"),
    "Core expressions on two workers": lambda row: row["suite"] == "cluster",
    "xarray jobs": lambda row: row["suite"] == "xarray",
    "Whole programs": lambda row: row["suite"] == "programs",
    "Solvers": lambda row: row["suite"] == "solvers",
    "Functions on chunks": lambda row: row["suite"] == "functions",
    "Workflows of libraries": lambda row: row["suite"] == "workflows",
    "Jobs from files to files": lambda row: (row["suite"] == "jobs" and row["work"].endswith("threads")
                                             and row["name"] != "job-open-files"),
    "The same jobs with a client": lambda row: row["suite"] == "jobs" and row["work"].endswith("workers"),
    "References and GeoTIFF": lambda row: row["suite"] == "formats",
    "Jobs larger than memory": lambda row: row["suite"] == "workloads",
    "Graphs of Python tasks": lambda row: row["suite"] == "graphs",
}
COLOURS = {"dask-threads": "#e69f00", "numpy": "#0072b2", "dask-distributed": "#d55e00",
           "frisky": "#009e73", "dask-flox": "#cc79a7", "others": "#666666"}


def compact(value, key=None):
    """Round numbers, and leave out file names and what nothing reads."""
    if isinstance(value, dict):
        return {k: compact(v, k) for k, v in value.items() if k != "noise"}
    if isinstance(value, list):
        return [compact(item) for item in value]
    if key == "command":
        return re.sub(r" --(json|csv|html|table|baseline)[ =].*?(?= --|$)", "", value)
    if key == "why":
        return re.sub(r"(?<!\w)/[\w./+-]+", "FILE", value)
    return float(f"{value:.4g}") if isinstance(value, float) else value


def read(path):
    return compact(json.loads(Path(path).read_bytes()))


def parts_for(path, documents):
    """Return the documents that have rows of the run in `path`, with only those rows."""
    parts = (document | {"benches": [row for row in document["benches"]
                                     if SEPARATE.get(row["suite"], RESULTS) == path]}
             for document in documents)
    return [part for part in parts if part["benches"]]


def join(parts):
    parts = sorted(parts, key=lambda part: part["started"])
    versions = {name: text for part in parts for name, text in part["versions"].items()}
    for part in parts:
        if part["quick"]:
            raise ValueError("a run with --quick is not a measurement")
        if part["machine"] != parts[0]["machine"]:
            raise ValueError("the documents are from different machines")
        if part["started"][:10] != parts[0]["started"][:10]:
            raise ValueError("the documents are from different days")
        if not part["versions"].items() <= versions.items():
            raise ValueError("the documents are from different versions")
    rows = {row["name"]: row for part in parts for row in part["benches"]}
    command = "; ".join(dict.fromkeys(part["command"] for part in parts))
    return parts[0] | {"command": command, "versions": versions, "benches": list(rows.values())}


def renewed(path, documents):
    """Return the run for `path` from the documents, or else the published one, or None."""
    if not (parts := parts_for(path, documents)):
        return join([read(path)]) if path.exists() else None
    run = join(parts)
    if commit := os.environ.get("BENCH_COMMIT"):
        run["versions"]["Tessera"] = f"{run['versions'].get('Tessera', '')} at commit {commit}".strip()
    return run


def as_lines(run):
    """Return the document as JSON with one line for each row."""
    head = json.dumps({k: v for k, v in run.items() if k != "benches"}, ensure_ascii=False)
    rows = (json.dumps(row, ensure_ascii=False, separators=(",", ":")) for row in run["benches"])
    return head[:-1] + ', "benches": [\n' + ",\n".join(rows) + "\n]}\n"


def digits(number):
    return f"{number:.{0 if number >= 99.95 else 1 if number >= 9.995 else 2}f}"


def quantity(value, unit):
    power = math.floor(math.log10(value / 0.9995) / 3) if value > 0 and unit else 0
    power = min(max(power, -3 if unit.startswith("s") else 0), 3)
    prefix = ("n", "µ", "m", "", "k", "M", "G")[power + 3]
    return f"{digits(value / 1000**power)} {prefix}{unit}".strip()


def own(row):
    return quantity(row["median"], row["unit"]) if "median" in row else row["status"]


def note(side, name):
    found = [quantity(n["value"], n["unit"]) for n in side.get("notes", ()) if n["name"] == name]
    return found[0] if found else ""


def work(row):
    text = row["work"].replace("|", "\\|")
    if row["suite"] in SOURCE_SUITES:
        return f"`{text}`"
    return f"{text}, n = {row['size']:,}" if row["size"] > 1 else text


def peers(row):
    return [rival for rival in row["rivals"] if rival["kind"] == "peer"]


def ratio(rival):
    if "ratio" not in rival:
        return rival["why"] if rival["status"] == "slow" else rival["status"]
    if rival["kind"] == "limit":
        return f"{rival['ratio']:.0%}"
    text = f"{digits(rival['ratio'])} ×"
    return f"**{text}**" if rival["kind"] == "peer" and rival["ratio"] < 1 else text


def markdown(lines):
    """Return a table of dictionaries, without the columns that are empty."""
    heads = [head for head in lines[0] if any(line[head] for line in lines)]
    cells = [heads, ["---"] * len(heads), *([line[head] for head in heads] for line in lines)]
    return "\n".join(f"| {' | '.join(line)} |" for line in cells)


def table(rows):
    names = dict.fromkeys(peer["name"] for row in rows for peer in peers(row))
    shown_by_ratios = {f"≥ 1 × {name}" for name in names}
    verdicts = {True: "met", False: "**missed**", None: "not judged"}

    def line(row):
        others = [f"{r['name']} {ratio(r)}" for r in row["rivals"] if r["kind"] != "peer"]
        targets = [f"{target['text']}: {verdicts[target['met']]}"
                   for target in row["targets"] if target["text"] not in shown_by_ratios]
        return ({"Row": f"`{row['name']}`", "Work": work(row), "Tessera": own(row)}
                | {"First run": note(row, "first")} | dict.fromkeys(names, "")
                | {peer["name"]: ratio(peer) for peer in peers(row)}
                | {"Also compared with": "<br>".join(others), "Targets": "<br>".join(targets)})

    return markdown([line(row) for row in rows])


def tables(run):
    topics = {}
    for row in run["benches"]:
        if row["suite"] == "xarray":  # has its own table, with memory
            continue
        title = row["topic"] if row["suite"] == "expressions" else f"Suite `{row['suite']}`"
        topics.setdefault(title, []).append(row)
    order = sorted(topics, key=lambda title: topics[title][0]["suite"] not in SOURCE_SUITES[:4])
    return "\n\n".join(f"### {title}\n\n{table(topics[title])}" for title in order)


def over_better_peer(row):
    """Return the lowest ratio among the peers that ran and that the row's targets name, if any."""
    named = {target["text"].split()[-1] for target in row["targets"]}
    held = [peer for peer in peers(row) if peer["name"] in named] or peers(row)
    return min((peer["ratio"] for peer in held if "ratio" in peer), default=None)


def summary(all_rows):
    lines = []
    for title, is_in in SWEEPS.items():
        rows = [row for row in all_rows if is_in(row)]
        ratios = {row["name"]: found for row in rows if (found := over_better_peer(row))}
        dask = [peer["ratio"] for row in rows for peer in peers(row)
                if peer["name"].startswith("dask") and "ratio" in peer]
        if not ratios:
            continue
        worst = min(ratios, key=ratios.get)
        failed = sum(row["status"] != "measured" for row in rows)
        lines.append({
            "Benchmarks": f"{title} ({len(rows)})",
            "Slower than the better peer": f"{sum(r < 1 for r in ratios.values())} of {len(ratios)}",
            "Failed": str(failed or ""),
            "Median speed-up over the better peer": f"{digits(statistics.median(ratios.values()))} ×",
            "Speed-up over Dask (geometric mean)":
                f"{digits(statistics.geometric_mean(dask))} ×" if dask else "",
            "Worst case": f"`{worst}` {digits(ratios[worst])} ×",
        })
    return markdown(lines) if lines else ""


def headlines(run):
    def beside(row):
        return "<br>".join(f"{peer['name']} {quantity(peer['median'], row['unit'])}: {ratio(peer)}"
                           for peer in peers(row) if "ratio" in peer)

    lines = [{"Work": work(row), "Tessera": own(row), "Peer": beside(row)}
             for name in HEADLINES for row in run["benches"] if row["name"] == name]
    return markdown(lines) if lines else ""


def time_and_memory(side):
    if side["status"] != "measured":
        return side["why"]
    time, peak = own(side | {"unit": "s"}), side.get("peak_resident_bytes")
    if growth := note(side, "growth"):
        return f"{time}, growth {growth}"
    written = f", wrote {size}" if (size := note(side, "written")) else ""
    return time + (f", {peak / 1e6:,.0f} MB" if peak else "") + written


def beside_dask(run, suite):
    """Return a table of the times and the memory of a suite whose only peer is Dask."""
    lines = [{"Row": f"`{row['name']}`",
              "Work": "" if suite in ("workflows", "jobs", "formats") else work(row),
              "Dask": "".join(map(time_and_memory, peers(row))), "Tessera": time_and_memory(row),
              "Speed-up": "".join(ratio(peer) for peer in peers(row) if "ratio" in peer)}
             for row in run["benches"] if row["suite"] == suite]
    return markdown(lines) if lines else ""


def chart(rows):
    """Return an SVG with one bar for each ratio against a peer."""
    bars = sorted((peer["ratio"], peer["name"], row["name"])
                  for row in rows for peer in peers(row) if peer.get("ratio"))
    powers = [math.log10(bar[0]) for bar in bars]
    low, high = math.floor(min([-1, *powers])), math.ceil(max([1, *powers]))
    left, top, width, height = 80, 60, 800, 340
    step = width / max(len(bars), 1)

    def y(power):
        return round(top + height * (high - power) / (high - low), 1)

    def rect(x, y, w, h, colour):
        return f'<rect x="{x:.2f}" y="{y}" width="{w:.2f}" height="{h:.1f}" fill="{colour}"/>'

    def text(x, y, words, anchor="start"):
        return f'<text x="{x}" y="{y}" text-anchor="{anchor}">{words}</text>'

    behind = sum(power < 0 for power in powers)
    parts = [rect(0, 0, 900, 440, "#ffffff"), text(left, 20, (
        f"Tessera's speed as a multiple of a peer's: {len(bars)} ratios, of which {behind} are below 1"))]
    for i, (name, colour) in enumerate(COLOURS.items()):
        parts += [rect(left + 135 * i, 33, 10, 10, colour), text(left + 135 * i + 15, 43, name)]
    for power in range(low, high + 1):
        parts += [rect(left, y(power), width, 1, "#dddddd" if power else "#000000"),
                  text(left - 6, y(power) + 4, f"{10**power:g} ×", "end")]
    for i, (power, (_, peer, _)) in enumerate(zip(powers, bars, strict=True)):
        colour = COLOURS.get(peer, COLOURS["others"])
        parts.append(rect(left + i * step, y(max(power, 0)), step, abs(y(power) - y(0)), colour))
    if bars:
        for (value, peer, name), x, anchor in ((bars[0], left, "start"), (bars[-1], left + width, "end")):
            parts.append(text(x, 425, f"{name}: {digits(value)} × {peer}", anchor))
    return ('<svg xmlns="http://www.w3.org/2000/svg" width="900" height="440" viewBox="0 0 900 440" '
            'font-family="sans-serif" font-size="13">\n' + "\n".join(parts) + "\n</svg>\n")


def filled(page, **blocks):
    """Return the text of a page with each block between the marks of its name."""
    text = (TOP / page).read_text("utf-8")
    for name, paragraphs in blocks.items():
        begin, end = f"<!-- {name}: begin -->\n", f"<!-- {name}: end -->"
        if text.count(begin) != 1 or text.count(end) != 1:
            raise ValueError(f"{page} does not have one pair of marks '{name}'")
        if body := "\n\n".join(filter(None, paragraphs)):
            text = f"{text.partition(begin)[0]}{begin}{body}\n{end}{text.partition(end)[2]}"
    return text


def origin(run):
    machine = "{processor}, {processors} processors, {system}".format(**run["machine"])
    return (f"Tessera {run['versions'].get('Tessera', '')}, measured on {run['started'][:10]}: "
            f"{machine}, {run['versions']['kernels']} kernels.")


def command_and_versions(run):
    versions = "; ".join(f"{name} {text}" for name, text in run["versions"].items())
    return [f"`{run['command']}`", textwrap.fill(f"{versions}.", 120, break_on_hyphens=False)]


def details(suite, run):
    has_one_peer = suite in ("workflows", "jobs", "formats", "graphs")
    rows = beside_dask(run, suite) if has_one_peer else table(run["benches"])
    return [origin(run), summary(run["benches"]), rows, *command_and_versions(run)]


def separate_origins(runs, usual):
    """Return a sentence for each build, machine or day other than the usual one."""
    suites = {}
    for suite, run in runs.items():
        if origin(run) != usual:
            suites.setdefault(origin(run), []).append(suite)
    return [f"The {' and the '.join(names)} are from a separate run of {where}"
            for where, names in suites.items()]


def main(paths):
    documents = list(map(read, paths))
    run = renewed(RESULTS, documents)
    if run is None:
        raise ValueError(f"{RESULTS} is missing")
    others = {suite: found for suite, path in SEPARATE.items() if (found := renewed(path, documents))}
    rows = [row for one in (run, *others.values()) for row in one["benches"]]
    where = origin(run)
    overview = [summary(rows), *separate_origins(others, where)]
    figure = "![All ratios against peers, sorted](reference/ratios.svg)"
    files = {
        RESULTS: as_lines(run),
        "docs/reference/ratios.svg": chart(rows),
        "README.md": filled("README.md", bench=[where, headlines(run), *overview]),
        "docs/reference/xarray.md": filled(
            "docs/reference/xarray.md", xarray=[beside_dask(run, "xarray")]),
        "docs/PERFORMANCE.md": filled("docs/PERFORMANCE.md", summary=[where, *overview, figure]),
        "docs/reference/benchmarks.md": filled(
            "docs/reference/benchmarks.md",
            bench=[tables(run), "### Commands and versions", *command_and_versions(run)],
            profile=[os.environ.get("BENCH_PROFILE") if parts_for(RESULTS, documents) else None],
            **{suite: details(suite, one) for suite, one in others.items()}),
        **{SEPARATE[suite]: as_lines(one) for suite, one in others.items()},
    }
    for name, text in files.items():
        (TOP / name).write_text(text, "utf-8")
    print(overview[0])


if __name__ == "__main__":
    try:
        main(sys.argv[1:])
    except (OSError, ValueError, KeyError) as error:
        sys.exit(f"bench-tables.sh: {type(error).__name__}: {error}")
