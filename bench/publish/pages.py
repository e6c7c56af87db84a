# SPDX-License-Identifier: Apache-2.0
"""Publishes documents of tessera-bench. scripts/bench-tables.sh describes the arguments."""

import argparse
import os
import sys
from pathlib import Path

import headlines
import results
import runs
import tables
from results import HEADLINES, RESULTS, TOP, Documents, Json

# These suites have a section of their own in benchmarks.md, with marks of the same name.
SECTIONS = {
    "expressions": tables.by_topic,
    "programs": tables.with_ratios,
    "solvers": tables.with_ratios,
    "functions": tables.by_topic,
    "workflows": tables.with_memory,
    "jobs": tables.with_memory,
    "formats": tables.with_memory,
    "large": tables.with_traffic,
}
# The remaining suites share one section. Those that are not listed here use `with_ratios`.
OTHER_TABLES = {
    "cluster": tables.by_topic,
    "collectives": tables.by_topic,
    "fft": tables.by_topic,
    "graphs": tables.with_memory,
    "python": tables.by_topic,
    "transfer": tables.by_topic,
    "xarray": tables.with_memory,
}


def filled(page: str, blocks: dict[str, str]) -> str:
    """Return the text of a page with each block between the marks of its name."""
    text = (TOP / page).read_text("utf-8")
    for name, body in blocks.items():
        begin, end = f"<!-- {name}: begin -->\n", f"<!-- {name}: end -->"
        if text.count(begin) != 1 or text.count(end) != 1:
            raise ValueError(f"{page} does not have one pair of marks '{name}'")
        text = f"{text.partition(begin)[0]}{begin}{body}\n{end}{text.partition(end)[2]}"
    return text


def of_suite(rows: list[Json], suite: str) -> list[Json]:
    return [row for row in rows if row["suite"] == suite]


def other_suites(rows: list[Json]) -> str:
    """Return the tables of the suites that have no section."""
    parts = []
    for suite in sorted({row["suite"] for row in rows} - SECTIONS.keys()):
        table = OTHER_TABLES.get(suite, tables.with_ratios)
        parts += [f"### Suite `{suite}`", table(of_suite(rows, suite))]
    return "\n\n".join(parts)


def numbered_rows(documents: Documents) -> list[Json]:
    numbers = runs.numbers(documents)
    return [row | {"run": numbers[row["file"]]} for row in results.latest_rows(documents).values()]


def generated_files(documents: Documents) -> dict[str, str]:
    rows = numbered_rows(documents)
    details = {suite: table(of_suite(rows, suite)) for suite, table in SECTIONS.items()}
    details["bench"] = other_suites(rows)
    pages = {
        "docs/PERFORMANCE.md": {"summary": tables.summary(rows), "runs": runs.table(documents)},
        "docs/reference/benchmarks.md": details,
    }
    files = {page: filled(page, blocks) for page, blocks in pages.items()}
    if for_readme := {path: one for path, one in documents.items() if path.parent == HEADLINES}:
        files["README.md"] = filled("README.md", {"bench": headlines.block(for_readme, rows)})
    return files


def main() -> None:
    parser = argparse.ArgumentParser(prog="bench-tables.sh")
    parser.add_argument("paths", nargs="*", type=Path, metavar="FILE")
    parser.add_argument("--headlines", nargs="+", type=Path, default=[], metavar="FILE")
    options = parser.parse_args()
    documents = results.read_published()
    if options.headlines:
        documents = {path: one for path, one in documents.items() if path.parent != HEADLINES}
    for folder, paths in (RESULTS, options.paths), (HEADLINES, options.headlines):
        for path in paths:
            new = results.read_new(path, os.environ.get("BENCH_COMMIT", ""))
            documents = results.with_document(documents, folder / f"{path.stem}.json", new)
    files = generated_files(documents)  # first, so that an error changes nothing
    results.write(documents)
    for name, text in files.items():
        (TOP / name).write_text(text, "utf-8")
    print(tables.summary(numbered_rows(documents)))


if __name__ == "__main__":
    try:
        main()
    except (OSError, ValueError, KeyError) as error:
        sys.exit(f"bench-tables.sh: {type(error).__name__}: {error}")
