# SPDX-License-Identifier: Apache-2.0
"""Says where results come from. Documents of one commit and one machine count as one run."""

from pathlib import Path

from results import RESULTS, Documents, Json
from tables import markdown


def machine(document: Json) -> str:
    found = document["machine"]
    processor = found["processor"].replace("(R)", "")
    return f"{processor}, {found['processors']} cores, {document['versions']['kernels']} kernels"


def numbers(documents: Documents) -> dict[Path, int]:
    """Return the number of each document's run. The oldest is 1."""
    origins: dict[tuple[str, str], int] = {}
    found = {}
    for path in sorted(documents, key=lambda path: documents[path]["started"]):
        origin = documents[path]["versions"]["Tessera"], machine(documents[path])
        found[path] = origins.setdefault(origin, len(origins) + 1)
    return found


def link(path: Path) -> str:
    name = path.relative_to(RESULTS)
    return f"[{name.with_suffix('')}](../bench/results/{name})"


def table(documents: Documents) -> str:
    runs: dict[int, list[Path]] = {}
    for path, number in numbers(documents).items():
        runs.setdefault(number, []).append(path)
    lines = []
    for number, paths in runs.items():
        first = documents[paths[0]]
        rows = [row for path in paths for row in documents[path]["benches"]]
        repeats = {len(row["values"]) for row in rows if "values" in row}
        line = {
            "Run": str(number),
            "Tessera": first["versions"]["Tessera"],
            "Date": first["started"][:10],
            "Machine": machine(first),
            "Repeats": ", ".join(map(str, sorted(repeats))),
            "Files": ", ".join(map(link, paths)),
        }
        lines.append(line)
    return markdown(lines)
