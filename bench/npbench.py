# SPDX-License-Identifier: Apache-2.0
"""Runs programs of NPBench with `np` replaced by `tessera.array`, and with NumPy and Numba.

This executes the code in the checkout. docs/reference/benchmarks.md describes the method.
"""

import argparse
import ast
import functools
import importlib
import json
import math
import multiprocessing
import pathlib
import runpy
import statistics
import sys
import time
import types
import warnings

import numpy as np

# In these programs, each iteration of a Python loop works on whole arrays. In all others, a loop
# steps through the elements, rows, planes or windows of an array.
PROGRAMS = (
    "arc_distance",
    "atax",
    "azimint_hist",
    "azimint_naive",
    "bicg",
    "cavity_flow",
    "channel_flow",
    "cholesky2",
    "compute",
    "contour_integral",
    "covariance2",
    "doitgen",
    "fdtd_2d",
    "floyd_warshall",
    "gemm",
    "gemver",
    "gesummv",
    "hdiff",
    "heat_3d",
    "jacobi_1d",
    "jacobi_2d",
    "k2mm",
    "k3mm",
    "mandelbrot1",
    "mandelbrot2",
    "mlp",
    "mvt",
    "nbody",
    "softmax",
    "stockham_fft",
)
# Arguments that a program changes, although NPBench does not list them as outputs.
UNLISTED_OUTPUTS = {
    "correlation": ["data"],
    "covariance": ["data"],
    "doitgen": ["A"],
    "nbody": ["pos", "vel"],
    "scattering_self_energies": ["Sigma"],
    "trisolv": ["x"],
}
SIDES = "tessera,numpy,numba_n,numba_np,numba_npr"
SAMPLES = 4096
ENOUGH_SECONDS = 2  # after which two runs of a program are enough


class Program:
    def __init__(self, checkout, name):
        self.info = json.loads((checkout / f"bench_info/{name}.json").read_bytes())["benchmark"]
        self.folder = checkout / "npbench/benchmarks" / self.info["relative_path"]
        self.outputs = self.info["output_args"] + UNLISTED_OUTPUTS.get(name, [])

    def source(self, side):
        version = "numpy" if side == "tessera" else side
        return self.folder / f"{self.info['module_name']}_{version}.py"

    def arguments(self, preset):
        values = dict(self.info["parameters"][preset])
        if setup := self.info.get("init"):
            np.random.seed(0)
            module = runpy.run_path(str(self.folder / f"{self.info['module_name']}.py"))
            made = module[setup["func_name"]](*(values[name] for name in setup["input_args"]))
            values |= dict(zip(setup["output_args"], as_list(made), strict=True))
        return {name: values[name] for name in self.info["input_args"]}


def as_list(result):
    return [] if result is None else list(result) if isinstance(result, tuple) else [result]


def load_peer(program, side):
    """Return a function from the arguments to the results, followed by the changed arguments."""
    sys.path.insert(0, str(program.folder))
    function = getattr(
        importlib.import_module(program.source(side).stem), program.info["func_name"]
    )
    return lambda given: as_list(function(*given.values())) + [given[x] for x in program.outputs]


def as_numpy(xp):
    """Return the names of `xp`, with NumPy's meaning for the two in which it follows Dask."""
    cholesky = functools.partial(xp.linalg.cholesky, lower=True)
    linalg = types.SimpleNamespace(**vars(xp.linalg) | {"cholesky": cholesky})
    return types.SimpleNamespace(**vars(xp) | {"linalg": linalg, "ndarray": xp.empty})


def load_tessera(program):
    """Return the same for Tessera, where `x += y` rebinds `x` and leaves the caller's array alone.

    The changed arguments are therefore the values that the parameters have when the program ends.
    """
    xp = importlib.import_module("tessera.array")
    path, name = program.source("tessera"), program.info["func_name"]
    tree = ast.parse(path.read_bytes())
    (function,) = (x for x in tree.body if isinstance(x, ast.FunctionDef) and x.name == name)
    function.body = [ast.Try(function.body, [], [], ast.parse("_last.update(locals())").body)]
    parameters = dict(zip(program.info["input_args"], function.args.args, strict=False))
    scope = {"_last": {}}
    exec(compile(ast.fix_missing_locations(tree), path, "exec"), scope)
    scope["np"] = as_numpy(xp)

    def run(given):
        lazy = [xp.asarray(x) if isinstance(x, np.ndarray) else x for x in given.values()]
        results = as_list(scope[name](*lazy))
        results += [scope["_last"][parameters[x].arg] for x in program.outputs]
        scope["_last"].clear()
        return xp.compute(*results)

    return run


def summarize(result):
    """Return the shape, the sum of magnitudes and a fixed random sample of the elements."""
    x = np.asarray(result)
    flat = x.reshape(-1)
    total = sum(
        float(np.abs(flat[i : i + 2**16]).sum(dtype=float)) for i in range(0, x.size, 2**16)
    )
    if x.size > SAMPLES:
        flat = flat[np.random.default_rng(0).integers(x.size, size=SAMPLES)]
    return {
        "shape": list(x.shape),
        "total": total,
        "sample": flat.astype(complex).view(float).tolist(),
    }


def is_close(found, expected, tolerance):
    found, expected = (np.nan_to_num(x) for x in (found, expected))
    return np.linalg.norm(found - expected) <= tolerance * np.linalg.norm(expected) + 1e-8


def agree(found, expected, tolerance):
    return len(found) == len(expected) and all(
        x["shape"] == y["shape"]
        and all(is_close(x[k], y[k], tolerance) for k in ("total", "sample"))
        for x, y in zip(found, expected, strict=True)
    )


def time_side(program, side, arguments, repeat):
    run = load_tessera(program) if side == "tessera" else load_peer(program, side)
    run(program.arguments("S"))  # compiles, and loads libraries
    times = []
    while len(times) < repeat and (len(times) < 2 or sum(times) < ENOUGH_SECONDS):
        results = None
        given = arguments | {name: arguments[name].copy() for name in program.outputs}
        start = time.perf_counter()
        results = run(given)
        times.append(time.perf_counter() - start)
    return {"seconds": min(times), "results": [summarize(x) for x in results]}


def measure(program, side, arguments, options):
    """Time one side in a child process, which inherits the arguments."""
    context = multiprocessing.get_context("fork")
    reader, writer = context.Pipe(duplex=False)

    def work():
        warnings.simplefilter("ignore")
        try:
            writer.send(time_side(program, side, arguments, options.repeat))
        except Exception as error:
            writer.send({"failure": f"{type(error).__name__}: {error}".splitlines()[0][:100]})

    child = context.Process(target=work, daemon=True)
    child.start()
    writer.close()
    try:
        return (
            reader.recv() if reader.poll(options.limit) else {"failure": f"over {options.limit} s"}
        )
    except EOFError:
        return {"failure": "the process died"}
    finally:
        child.kill()
        child.join()


def compare(name, options):
    """Return the seconds of the sides whose results are right, and the failures of the others."""
    program = Program(options.checkout, name)
    file = options.saved and options.saved / f"{name}-{options.preset}.json"
    saved = json.loads(file.read_bytes()) if file and file.exists() else {}
    sides = [side for side in options.sides if program.source(side).exists()]
    missing = [side for side in sides if side == "tessera" or side not in saved]
    arguments = program.arguments(options.preset) if missing else None
    saved |= {side: measure(program, side, arguments, options) for side in missing}
    if file:
        options.saved.mkdir(parents=True, exist_ok=True)
        file.write_text(json.dumps(saved))
    seconds, failures = {}, {}
    for side in sides:
        if "failure" in saved[side] or "failure" in saved["numpy"]:
            failures[side] = saved[side].get("failure", "not checked")
        elif agree(
            saved[side]["results"], saved["numpy"]["results"], program.info.get("norm_error", 1e-5)
        ):
            seconds[side] = saved[side]["seconds"]
        else:
            failures[side] = "wrong result"
    return seconds, failures


def speedups(seconds):
    peers = {side: time for side, time in seconds.items() if side != "tessera"}
    if numba := [time for side, time in peers.items() if side != "numpy"]:
        peers["the best Numba"] = min(numba)
    return {side: time / seconds["tessera"] for side, time in peers.items() if "tessera" in seconds}


def print_summary(rows):
    for peer in sorted({peer for row in rows for peer in row}):
        ratios = [row[peer] for row in rows if peer in row]
        print(
            f"Against {peer}: {sum(ratio < 1 for ratio in ratios)} of {len(ratios)} behind, "
            f"geometric mean {statistics.geometric_mean(ratios):.2f} ×"
        )


def parse_options():
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("checkout", type=pathlib.Path, help="a checkout of NPBench")
    add("programs", nargs="*", default=PROGRAMS, help="default: those that work on whole arrays")
    add("--preset", default="S", choices=("S", "M", "L", "paper"))
    add("--sides", default=SIDES, type=lambda text: text.split(","), help=f"default: {SIDES}")
    add(
        "--saved",
        type=pathlib.Path,
        help="a directory in which the peers' runs are saved and reused",
    )
    add("--repeat", type=int, default=3, help="the most runs, of which the fastest counts")
    add("--limit", type=int, default=300, help="seconds for one side of one program")
    options = parser.parse_intermixed_args()
    if "numpy" not in options.sides:
        parser.error("the sides must include numpy, which gives the expected results")
    for name in options.programs:
        if not (options.checkout / f"bench_info/{name}.json").exists():
            parser.error(f"{options.checkout} has no program {name}")
    return options


def main():
    options = parse_options()
    sys.dont_write_bytecode = True
    packages = dict.fromkeys(side.partition("_")[0] for side in options.sides)
    versions = ", ".join(f"{name} {importlib.import_module(name).__version__}" for name in packages)
    print(f"NPBench at preset {options.preset}, in ms: {versions}")
    print(" " * 17 + "".join(f"{title:>10}" for title in (*options.sides, "× NumPy", "× Numba")))
    rows, failed = [], []
    for name in options.programs:
        seconds, failures = compare(name, options)
        rows.append(speedups(seconds))
        cells = [f"{1000 * seconds.get(side, math.nan):10.1f}" for side in options.sides]
        cells += [f"{rows[-1].get(peer, math.nan):10.2f}" for peer in ("numpy", "the best Numba")]
        notes = [f"{side}: {why}" for side, why in failures.items()]
        print(f"{name:17}" + "".join(cells).replace("nan", "  -"), *notes, sep="  ", flush=True)
        failed += [name] * ("tessera" in failures)
    print_summary(rows)
    if failed:
        sys.exit(
            f"These programs have no valid time, and are not in the means: {', '.join(failed)}"
        )


if __name__ == "__main__":
    main()
