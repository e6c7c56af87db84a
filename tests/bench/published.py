# SPDX-License-Identifier: Apache-2.0
#
# Runs scripts/bench-tables.sh in a copy of the pages, on documents that are made here.

import json
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import xml.etree.ElementTree as ET

from reports import bench, document, run, series, write

TOP = pathlib.Path(os.environ["TESSERA_SOURCE"])
PAGES = (
    "README.md",
    "docs/PERFORMANCE.md",
    "docs/reference/benchmarks.md",
    "docs/reference/xarray.md",
)


def expression(name, dask, numpy, held=("dask-threads", "numpy")):
    rivals = [
        {"name": peer, "kind": "peer"}
        | (found if isinstance(found, dict) else series([found]) | {"ratio": found})
        for peer, found in (("dask-threads", dask), ("numpy", numpy))
    ]
    targets = [{"text": f"≥ 1 × {peer}", "found": "", "met": None} for peer in held]
    return bench(
        name,
        [1.0],
        suite="expressions",
        topic="Sums",
        core=True,
        work="a | b",
        rivals=rivals,
        targets=targets,
        notes=[{"name": "first", "value": 0.0015, "unit": "s"}],
    )


def part(*rows, **changes):
    return (
        document(*rows)
        | {
            "versions": {"kernels": "avx2"},
            "command": "tessera-bench run all --json /elsewhere/a.json --peers",
        }
        | changes
    )


def publish(room, *parts):
    paths = [write(room, f"{i}.json", one) for i, one in enumerate(parts)]
    environment = {name: text for name, text in os.environ.items() if name != "TESSERA_BENCH"}
    environment["BENCH_COMMIT"] = "abc1234"
    return subprocess.run(
        ["sh", room / "scripts/bench-tables.sh", *paths],
        env=environment,
        capture_output=True,
        text=True,
        check=False,
    )


def check_one_run_is_published():
    path = TOP / "bench/results/run.json"
    for published in path.parent.iterdir():
        assert published.name in (
            "run.json",
            "solvers.json",
            "functions.json",
            "workflows.json",
            "workloads.json",
            "graphs.json",
            "jobs.json",
            "formats.json",
        )
        run("report", published)
    page = (TOP / "docs/reference/benchmarks.md").read_text("utf-8")
    tables = page.split("<!-- bench: begin -->")[1].split("<!-- bench: end -->")[0]
    names = re.findall(r"^\| `(\S+)` \|", tables, re.MULTILINE)
    assert names and len(names) == len(set(names))
    assert set(names) <= {row["name"] for row in json.loads(path.read_bytes())["benches"]}


def check_tables(room):
    slow = {"status": "slow", "why": "more than 20 s"}
    failed = {"status": "failed", "why": "no file /elsewhere/x.npy"}
    first = part(
        expression("lost", 0.1, 0.1),
        expression("graph", 8.0, 0.01, ["dask-threads"]),
        expression("alone", slow, 3.0),
        expression("unmatched", failed, failed),
    )
    again = part(expression("lost", 2.0, 0.5), started="2026-01-01T01:00:00Z")
    answer = publish(room, again, first)
    assert answer.returncode == 0, answer.stderr
    readme, summary, page, _ = ((room / name).read_text("utf-8") for name in PAGES)
    for text in (readme, summary):
        assert "at commit abc1234, measured on 2026-01-01" in text
        assert "| Core expressions (4) | 1 of 3 | 3.00 × | 4.00 × | `lost` 0.50 × |" in text
    assert "| `lost` | `a \\| b` | 1.00 s | 1.50 ms | 2.00 × | **0.50 ×** |" in page
    assert "| more than 20 s | 3.00 × |" in page
    chart = ET.parse(room / "docs/reference/ratios.svg").getroot()
    assert "5 ratios, of which 2" in "".join(chart.itertext())
    results = room / "bench/results/run.json"
    run("report", results, "--baseline", results)
    assert "/elsewhere" not in results.read_text("utf-8") + page
    assert publish(room).returncode == 0 and (room / PAGES[2]).read_text("utf-8") == page


def beside_dask(suite, name, ratio):
    dask = {"name": "dask-threads", "kind": "peer", "ratio": ratio} | series([ratio])
    return bench(name, [1.0], suite=suite, rivals=[dask])


def check_workflows_are_a_separate_run(room):
    before = (room / "bench/results/run.json").read_bytes()
    rows = [
        beside_dask("workflows", *row) for row in (("slow", 0.5), ("usual", 2.0), ("fast", 27.0))
    ]
    answer = publish(room, part(*rows, started="2026-02-03T00:00:00Z"))
    assert answer.returncode == 0, answer.stderr
    assert (room / "bench/results/run.json").read_bytes() == before
    run("report", room / "bench/results/workflows.json")
    assert publish(room).returncode == 0
    readme, _, page, _ = ((room / name).read_text("utf-8") for name in PAGES)
    assert "| Workflows of libraries (3) | 1 of 3 | 2.00 × | 3.00 × | `slow` 0.50 × |" in readme
    assert "measured on 2026-01-01" in readme and "measured on 2026-02-03" in readme
    assert "| `slow` | 500 ms, 10 MB | 1.00 s, 10 MB | **0.50 ×** |" in page


def check_a_document_is_divided_by_suites(room):
    rows = [
        beside_dask(suite, f"{suite}-{ratio}", ratio)
        for suite, ratios in (("functions", (2.0, 4.0, 8.0)), ("solvers", (3.0,)))
        for ratio in ratios
    ]
    answer = publish(room, part(expression("other", 1.0, 1.0), *rows))
    assert answer.returncode == 0, answer.stderr
    for text in (answer.stdout, *((room / name).read_text("utf-8") for name in PAGES[:3])):
        assert (
            "| Functions on chunks (3) | 0 of 3 | 4.00 × | 4.00 × | `functions-2.0` 2.00 × |"
            in text
        )
        assert "| Solvers (1) | 0 of 1 | 3.00 × |" in text and "Workflows of libraries (3)" in text
    readme = (room / "README.md").read_text("utf-8")
    assert "The workflows are from a separate run" in readme and "The solvers" not in readme
    counts = {
        path.stem: len(json.loads(path.read_bytes())["benches"])
        for path in (room / "bench/results").iterdir()
    }
    assert counts == {"run": 1, "solvers": 1, "functions": 3, "workflows": 3}


def check_graphs_have_their_own_table(room):
    slow = {"name": "dask", "kind": "peer", "status": "slow", "why": "more than 170 s"}
    spill = bench(
        "spill",
        [2.0],
        suite="graphs",
        rivals=[slow],
        notes=[{"name": "growth", "value": 55e6, "unit": "B"}],
    )
    answer = publish(room, part(beside_dask("graphs", "get", 4.0), spill))
    assert answer.returncode == 0, answer.stderr
    assert "| Graphs of Python tasks (2) | 0 of 1 | 4.00 × |" in answer.stdout
    page = (room / PAGES[2]).read_text("utf-8")
    assert "| 4.00 s, 10 MB | 1.00 s, 10 MB | 4.00 × |" in page
    assert "| more than 170 s | 2.00 s, growth 55.0 MB |  |" in page


def check_refusals(room):
    before = (room / "bench/results/run.json").read_bytes()
    for word, change in (
        ("days", {"started": "2026-01-02T00:00:00Z"}),
        ("quick", {"quick": True}),
        ("machines", {"machine": {"processor": "another"}}),
        ("versions", {"versions": {"kernels": "avx512"}}),
    ):
        row = expression("other", 1.0, 1.0)
        answer = publish(room, part(row), part(row, **change))
        assert answer.returncode == 1 and word in answer.stderr, answer.stderr
    assert (room / "bench/results/run.json").read_bytes() == before


def main():
    check_one_run_is_published()
    with tempfile.TemporaryDirectory() as name:
        room = pathlib.Path(name)
        for folder in ("docs/guide", "docs/reference", "scripts", "bench/results"):
            (room / folder).mkdir(parents=True)
        for file in (*PAGES, "scripts/bench-tables.sh", "scripts/bench-tables.py"):
            shutil.copy(TOP / file, room / file)
        check_tables(room)
        check_workflows_are_a_separate_run(room)
        check_a_document_is_divided_by_suites(room)
        check_graphs_have_their_own_table(room)
        check_refusals(room)


main()
