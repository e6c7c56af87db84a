# SPDX-License-Identifier: Apache-2.0
"""Reads and updates the published documents of tessera-bench.

Each file of bench/results is one run, without the rows that a later run has measured again. The
files of its folder `headlines` back the README, and so stay whole until all of them are replaced.
"""

import itertools
import json
import re
from pathlib import Path
from typing import Any

TOP = Path(__file__).resolve().parents[2]
RESULTS = TOP / "bench/results"
HEADLINES = RESULTS / "headlines"

Json = dict[str, Any]
Documents = dict[Path, Json]


def compact(value: Any, key: str | None = None) -> Any:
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


def read_published() -> Documents:
    return {path: json.loads(path.read_bytes()) for path in sorted(RESULTS.rglob("*.json"))}


def read_new(path: Path, commit: str) -> Json:
    document = compact(json.loads(path.read_bytes()))
    if document["quick"]:
        raise ValueError("a run with --quick is not a measurement")
    if commit:
        document["versions"]["Tessera"] += f" at commit {commit}"
    return document


def latest_rows(documents: Documents) -> dict[str, Json]:
    """Return the latest measurement of each row, with the path of its document as `file`."""
    rows = {}
    for path in sorted(documents, key=lambda path: documents[path]["started"]):
        for row in documents[path]["benches"]:
            rows[row["name"]] = row | {"file": path}
    return rows


def with_document(documents: Documents, wanted: Path, new: Json) -> Documents:
    """Add a document and drop the rows that it replaces. If its name is taken, it gets a number."""
    names = {row["name"] for row in new["benches"]}
    kept = {}
    for path, document in documents.items():
        rows = document["benches"]
        if path.parent != HEADLINES and document["started"] <= new["started"]:
            rows = [row for row in rows if row["name"] not in names]
        if rows:
            kept[path] = document | {"benches": rows}
    path, numbers = wanted, itertools.count(2)
    while path in kept:
        path = wanted.with_stem(f"{wanted.stem}-{next(numbers)}")
    return kept | {path: new}


def as_lines(document: Json) -> str:
    """Return the document as JSON with one line for each row."""
    head = json.dumps({k: v for k, v in document.items() if k != "benches"}, ensure_ascii=False)
    rows = (
        json.dumps(row, ensure_ascii=False, separators=(",", ":")) for row in document["benches"]
    )
    return head[:-1] + ', "benches": [\n' + ",\n".join(rows) + "\n]}\n"


def write(documents: Documents) -> None:
    for path, document in documents.items():
        path.parent.mkdir(exist_ok=True)
        path.write_text(as_lines(document), "utf-8")
    for path in set(RESULTS.rglob("*.json")) - documents.keys():
        path.unlink()


def peers(row: Json) -> list[Json]:
    return [rival for rival in row["rivals"] if rival["kind"] == "peer"]


def best_peer(row: Json) -> Json | None:
    """Return the fastest of the peers that finished the row."""
    finished = [peer for peer in peers(row) if "ratio" in peer]
    return min(finished, key=lambda peer: peer["ratio"], default=None)
