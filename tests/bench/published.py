# SPDX-License-Identifier: Apache-2.0
#
# Runs scripts/bench-tables.sh in a copy of the pages, on documents that are made here.

import json
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile

from reports import bench, document, run, series, write

TOP = pathlib.Path(os.environ["TESSERA_SOURCE"])
PAGES = (
    "README.md",
    "docs/PERFORMANCE.md",
    "docs/reference/benchmarks.md",
)


def expression(name, dask, numpy):
    rivals = [
        {"name": peer, "kind": "peer"}
        | (found if isinstance(found, dict) else series([found]) | {"ratio": found})
        for peer, found in (("dask-threads", dask), ("numpy", numpy))
    ]
    return bench(
        name,
        [1.0],
        suite="expressions",
        topic="Sums",
        core=True,
        work="a | b",
        rivals=rivals,
        notes=[{"name": "first", "value": 0.0015, "unit": "s"}],
    )


def part(*rows, **changes):
    return (
        document(*rows)
        | {
            "versions": {"Tessera": "1.0", "kernels": "avx2"},
            "command": "tessera-bench run all --json /elsewhere/a.json --peers",
        }
        | changes
    )


def publish(room, *parts, options=(), commit="abc1234"):
    paths = [write(room, f"{i}.json", one) for i, one in enumerate(parts)]
    return subprocess.run(
        ["sh", room / "scripts/bench-tables.sh", *options, *paths],
        env=os.environ | {"BENCH_COMMIT": commit},
        capture_output=True,
        text=True,
        check=False,
    )


def pages(room):
    return [(room / name).read_text("utf-8") for name in PAGES]


def stored(room):
    return {path: path.read_bytes() for path in (room / "bench/results").rglob("*.json")}


def check_the_pages_show_the_published_results(room):
    before = pages(room)
    answer = publish(room)
    assert answer.returncode == 0, answer.stderr
    assert pages(room) == before, "run scripts/bench-tables.sh"
    for path in stored(room):
        run("report", path)


def check_tables(room):
    slow = {"status": "slow", "why": "more than 20 s"}
    failed = {"status": "failed", "why": "no file /elsewhere/x.npy"}
    missed = {"text": "≥ 4 × numpy", "found": "3.00", "met": False}
    first = part(
        expression("lost", 0.1, 0.1),
        expression("won", 8.0, 9.0),
        expression("alone", slow, 3.0) | {"targets": [missed]},
        expression("unmatched", failed, failed),
    )
    again = part(expression("lost", 2.0, 0.5), started="2026-01-01T01:00:00Z")
    answer = publish(room, again, first)
    assert answer.returncode == 0, answer.stderr
    _, summary, page = pages(room)
    assert "| 1 | 1.0 at commit abc1234 | 2026-01-01 |" in summary
    assert "(4) | numpy (2), dask-threads (1) | 3.00 × | 1 of 3 | `lost` 0.50 × |\n" in summary
    assert "| Sums | 4 | 5.00 × (2.00 to 8.00) | 3.00 × (0.50 to 9.00) |" in page
    assert "`won`" not in page and "`unmatched`" not in page
    assert "| `lost` | `a \\| b` | 1.00 s | 1.50 ms | 2.00 × | **0.50 ×** |" in page
    assert "| more than 20 s | 3.00 × | ≥ 4 × numpy |" in page
    for path, content in stored(room).items():
        run("report", path, "--baseline", path)
        assert b"/elsewhere" not in content


def beside_dask(suite, name, ratio, repeats=1):
    dask = {"name": "dask-threads", "kind": "peer", "ratio": ratio} | series([ratio] * repeats)
    return bench(name, [1.0] * repeats, suite=suite, rivals=[dask])


def check_one_row_is_replaced(room):
    later = part(expression("lost", 5.0, 0.9), started="2026-02-03T00:00:00Z")
    answer = publish(room, later, commit="def5678")
    assert answer.returncode == 0, answer.stderr
    _, summary, page = pages(room)
    assert "| 3.00 × | 1 of 3 | `lost` 0.90 × | 1, 2 |" in summary
    assert "| 2 | 1.0 at commit def5678 | 2026-02-03 |" in summary
    assert "`lost`<sup>2</sup>" in page and "`alone`<sup>1</sup>" in page
    names = [row["name"] for one in stored(room).values() for row in json.loads(one)["benches"]]
    assert sorted(names) == ["alone", "lost", "unmatched", "won"]


def headline_rows(ratio, repeats=5):
    command = [sys.executable, "-B", TOP / "bench/publish/headlines.py"]
    names = subprocess.check_output(command, text=True).split()
    return [beside_dask("python", name, ratio, repeats) for name in names]


def check_headlines(room):
    rows = headline_rows(4.0)
    rows[0]["rivals"].append({"name": "jax", "kind": "peer", "ratio": 0.5} | series([0.5] * 5))
    (on_threads,) = (row for row in rows if row["name"] == "job-pyramid")
    on_threads.update(series([0.1] * 5))
    on_threads["rivals"][0].update(series([3.0] * 5), ratio=30.0)
    rows[0]["peak_resident_bytes"], rows[0]["rivals"][1]["peak_resident_bytes"] = 7e7, 9e8
    answer = publish(room, part(*rows), options=["--headlines"])
    assert answer.returncode == 0, answer.stderr
    readme = pages(room)[0]
    assert "| 1.00 s, 70 MB | 500 ms, 900 MB (JAX) | **0.50 ×** |" in readme
    assert "commit abc1234" in readme
    assert "on workers | 1.00 s, 10 MB | 3.00 s, 10 MB (Dask on threads) | 3.00 × |" in readme
    assert readme.count("| 4.00 × |") == 7

    later = part(*headline_rows(77.0, repeats=1), started="2026-03-01T00:00:00Z")
    assert publish(room, later).returncode == 0
    assert pages(room)[0] == readme and "77.0 ×" in pages(room)[2]


def check_a_failed_row_is_listed(room):
    broken = expression("broken", {"status": "absent"}, {"status": "absent"})
    del broken["median"]
    answer = publish(room, part(broken | {"status": "failed", "why": "a wrong result"}))
    assert answer.returncode == 0, answer.stderr
    assert "| `broken`<sup>1</sup> | `a \\| b` | a wrong result |" in pages(room)[2]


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
    assert "| Graphs of Python tasks (2) | dask-threads (1) | 4.00 × | 0 of 1 |" in answer.stdout
    page = (room / PAGES[2]).read_text("utf-8")
    assert "| 4.00 s, 10 MB | 1.00 s, 10 MB | 4.00 × |" in page
    assert "| more than 170 s | 2.00 s, growth 55.0 MB |  |" in page


def writing(name, dask_bytes, own_bytes):
    row = beside_dask("jobs", name, 2.0)
    for side, size in (row["rivals"][0], dask_bytes), (row, own_bytes):
        side["notes"] = [{"name": "written", "value": size, "unit": "B"}]
    return row


def check_only_unequal_outputs_are_shown(room):
    answer = publish(room, part(writing("equal", 777e6, 778e6), writing("larger", 300e6, 400e6)))
    assert answer.returncode == 0, answer.stderr
    page = pages(room)[2]
    assert "| 300 MB, 400 MB |" in page and "777 MB" not in page


def check_refusals(room):
    before = stored(room), pages(room)
    rows = headline_rows(2.0)
    absent = {"name": "jax", "kind": "peer", "status": "absent", "why": "no module"}
    elsewhere = {"processor": "another", "processors": 2}
    refused = {
        "--quick": [part(*rows, quick=True)],
        "one machine": [part(rows[0]), part(*rows[1:], machine=elsewhere)],
        "not measured": [part(*rows[1:])],
        "fewer than 5": [part(*headline_rows(2.0, repeats=4))],
        "jax: no module": [part(rows[0] | {"rivals": [absent]}, *rows[1:])],
    }
    for words, parts in refused.items():
        answer = publish(room, *parts, options=["--headlines"])
        assert answer.returncode == 1 and words in answer.stderr, answer.stderr
    assert (stored(room), pages(room)) == before


def main():
    with tempfile.TemporaryDirectory() as name:
        room = pathlib.Path(name)
        for folder in ("bench/publish", "bench/results"):
            shutil.copytree(TOP / folder, room / folder)
        for file in (*PAGES, "scripts/bench-tables.sh"):
            (room / file).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(TOP / file, room / file)
        check_the_pages_show_the_published_results(room)
        shutil.rmtree(room / "bench/results")
        check_tables(room)
        check_one_row_is_replaced(room)
        check_a_failed_row_is_listed(room)
        check_graphs_have_their_own_table(room)
        check_only_unequal_outputs_are_shown(room)
        check_headlines(room)
        check_refusals(room)


main()
