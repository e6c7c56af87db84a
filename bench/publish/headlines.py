# SPDX-License-Identifier: Apache-2.0
"""The README's figures. As a program, it prints the names of their rows."""

import statistics

import runs
from results import Documents, Json, best_peer, latest_rows, peers
from tables import markdown, ratio, summary_group, time_and_memory

REPEATS = 5
ROWS = {
    "python-main-rng": "Column means of 800 MB of random numbers",
    "job-ensemble-client": "Ensemble statistics, NetCDF to NetCDF, on workers",
    "job-pyramid-client": "An image pyramid, TIFF to Zarr, on workers",
    "job-deconvolve-client": "Deconvolution, TIFF to Zarr, on workers",
    "python-chain-large-called": "A Python function on chunks, not translated",
    "python-map": "Tiny Python calls on workers",
    "program-heat": "20 steps of the heat equation on a large grid",
    "expr-matmul": "A product of two 1,500 × 1,500 matrices",
    "solver-small-steps": "5,000 steps on a small array",
}
# On one machine, a user of Dask could also run these jobs on threads, which is usually faster.
ON_THREADS = {name: name.removesuffix("-client") for name in ROWS if name.endswith("-client")}
MEASURED = [*ROWS, *ON_THREADS.values()]
PEERS = {
    "dask": "Dask distributed",
    "dask-distributed": "Dask distributed",
    "dask-threads": "Dask on threads",
    "frisky": "Frisky",
    "jax": "JAX",
    "numba": "Numba loops",
    "numba-parallel": "parallel Numba loops",
    "numpy": "NumPy",
}
CONTEXT = """\
Our benchmark suites guided the development, so **expect less from your own program**. Over the {count}
[jobs from files to files](docs/reference/benchmarks.md#jobs-from-files-to-files), the median speed-up is
{speed_up:.1f} against Dask on threads. Most of these jobs ran once; you can
[repeat them](docs/PERFORMANCE.md#how-to-measure) with `tessera-bench`."""


def with_peers_of(row: Json, other: Json) -> Json:
    """Return a timed row with the peers of another one that does the same work."""
    more = [peer | {"ratio": peer["median"] / row["median"]} for peer in peers(other)]
    return row | {"rivals": row["rivals"] + more}


def checked_rows(documents: Documents) -> list[Json]:
    """Return the rows, if all contestants have finished all repeats with one build."""
    if len(set(runs.numbers(documents).values())) != 1:
        raise ValueError("the headlines must come from one commit and one machine")
    rows = latest_rows(documents)
    for name in MEASURED:
        if name not in rows or not peers(rows[name]):
            raise ValueError(f"{name} was not measured with its peers")
        for side in rows[name], *peers(rows[name]):
            if len(side.get("values", ())) < REPEATS:
                why = side.get("why", f"fewer than {REPEATS} repeats")
                raise ValueError(f"{name}: {side['name']}: {why}")
    for name, other in ON_THREADS.items():
        rows[name] = with_peers_of(rows[name], rows[other])
    return [rows[name] for name in ROWS]


def cost(row: Json, side: Json) -> str:
    """Return the time and the peak memory. The rows of calls measure only the client's memory."""
    if row["unit"] == "tasks/s":
        rate = float(f"{side['median']:.3g}")
        return f"{rate:,.0f} calls/s"
    return time_and_memory(side)


def table_line(row: Json) -> dict[str, str]:
    peer = best_peer(row)
    return {
        "Work": ROWS[row["name"]],
        "Tessera": cost(row, row),
        "Fastest peer": f"{cost(row, peer)} ({PEERS[peer['name']]})",
        "Speed-up": ratio(peer),
    }


def block(documents: Documents, all_rows: list[Json]) -> str:
    table = markdown([table_line(row) for row in checked_rows(documents)])
    first = next(iter(documents.values()))
    origin = (
        f"Median times and peak memory in {REPEATS} runs of `tessera-bench`, by "
        f"`sh scripts/bench-headlines.sh`: Tessera {first['versions']['Tessera']}, "
        f"{runs.machine(first)}."
    )
    jobs = [best_peer(row) for row in all_rows if summary_group(row) == "jobs"]
    ratios = [peer["ratio"] for peer in jobs if peer]
    if not ratios:
        return f"{table}\n\n{origin}"
    context = CONTEXT.format(count=len(ratios), speed_up=statistics.median(ratios))
    return "\n\n".join([table, origin, context])


if __name__ == "__main__":
    print("\n".join(MEASURED))
