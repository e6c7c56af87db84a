# SPDX-License-Identifier: Apache-2.0
"""Adds runs of tessera-bench to the published results, which keep the newest measurement of a row.

    python3 scripts/bench-results.py TESSERA-BENCH RESULTS.json [RUN.json...]

A row is a bench at one size. The order and the descriptions are those of `tessera-bench list`, and
rows that it no longer lists are dropped. Each row records the command and the start of its run.
"""

import json
import pathlib
import re
import subprocess
import sys


def descriptions(program):
    listed = subprocess.check_output([program, "list"], text=True)
    return dict(re.findall(r"^  (\S+) +(.*) \(n = \d+\)$", listed, re.MULTILINE))


def check(path, document, machine):
    if document["quick"]:
        sys.exit(f"{path}: a run with --quick is not a measurement")
    if any(document["machine"][key] != machine[key] for key in ("processor", "processors")):
        sys.exit(f"{path}: measured on another kind of machine; start a new file of results")


def merge(documents, works):
    rows, versions = {}, {}
    documents = sorted(documents, key=lambda document: document["started"])
    for document in documents:
        versions |= document["versions"]
        for bench in document["benches"]:
            row = {"command": document["command"], "started": document["started"]} | bench
            key = row["name"], row["size"]
            if row["name"] in works and row["started"] >= rows.get(key, row)["started"]:
                rows[key] = row | {"work": works[row["name"]]}
    order = sorted(rows, key=lambda key: (list(works).index(key[0]), key[1]))
    benches = [rows[key] for key in order]
    return documents[-1] | {"command": "tessera-bench", "versions": versions, "benches": benches}


def main(program, results, *runs):
    results = pathlib.Path(results)
    paths = [results] * results.exists() + [pathlib.Path(run) for run in runs]
    documents = [json.loads(path.read_text("utf-8")) for path in paths]
    for path, document in zip(paths, documents, strict=True):
        check(path, document, documents[0]["machine"])
    merged = merge(documents, descriptions(program))
    results.write_text(json.dumps(merged, indent=1, ensure_ascii=False) + "\n", "utf-8")


if __name__ == "__main__":
    main(*sys.argv[1:])
