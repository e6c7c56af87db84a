# SPDX-License-Identifier: Apache-2.0
"""The README's figures. As a program, it prints the names of their rows."""

import chart
import runs
from results import Documents, Json, best_peer, latest_rows, peers
from tables import markdown, quantity, ratio

REPEATS = 5
CHART = "docs/reference/headlines.svg"
TITLE = "Tessera against the fastest peer"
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
# docs/PERFORMANCE.md has the sources of these figures, which bench-headlines.sh does not measure.
CONTEXT = """\
Our benchmark suites guided the development, so expect less from your own program.
[Before any tuning for them](docs/PERFORMANCE.md#programs-that-did-not-guide-the-development), twenty new jobs
ran a median of 1.7 times as fast as on Dask (1.4 with a client), and five later ones 3.5 times. These first
timings are from earlier builds. On 28 of the 54 programs of [NPBench](docs/reference/benchmarks.md#npbench),
whose loops work on whole arrays, Tessera is 2.9 times as fast as NumPy (geometric mean), and slower
in six."""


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


def figure(value: float, unit: str) -> str:
    return f"{float(f'{value:.3g}'):,.0f} calls/s" if unit == "tasks/s" else quantity(value, unit)


def table_line(row: Json) -> dict[str, str]:
    peer = best_peer(row)
    return {
        "Work": ROWS[row["name"]],
        "Tessera": figure(row["median"], row["unit"]),
        "Fastest peer": f"{figure(peer['median'], row['unit'])} ({PEERS[peer['name']]})",
        "Speed-up": ratio(peer),
    }


def block(documents: Documents) -> str:
    table = markdown([table_line(row) for row in checked_rows(documents)])
    first = next(iter(documents.values()))
    origin = (
        f"Medians of {REPEATS} runs by `sh scripts/bench-headlines.sh`: "
        f"Tessera {first['versions']['Tessera']}, {runs.machine(first)}."
    )
    return "\n\n".join([f"![{TITLE}]({CHART})", table, origin, CONTEXT])


def svg(documents: Documents) -> str:
    bars = []
    for row in checked_rows(documents):
        peer = best_peer(row)
        bars.append(chart.Bar(ROWS[row["name"]], PEERS[peer["name"]], peer["ratio"]))
    return chart.draw(TITLE, bars)


if __name__ == "__main__":
    print("\n".join(MEASURED))
