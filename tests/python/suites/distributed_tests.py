# SPDX-License-Identifier: Apache-2.0
"""Run the tests of distributed that use only its public interface, under `python -m tessera`.

Each test gets a cluster of worker processes from distributed_clusters.py. Tests that fail are run on
Dask in the same way, and count only if they pass there. They run in a network namespace that has
only loopback.
"""

import argparse
import ast
import re
import tempfile
from pathlib import Path

import distributed
from isolation import run_tests

FILES = ("client", "locks", "semaphore", "events", "queues", "variable", "actor")
HARNESS = {"cluster", "gen_cluster", "gen_test"}
# The functions of distributed.utils_test that do not concern Dask's internals.
HELPERS = """inc dec div double throws slowinc slowdec slowadd randominc asyncinc block_on_event
    async_poll_for poll_for raises_with_cause""".split()  # noqa: SIM905
NEUTRAL_MODULES = ("distributed.metrics", "distributed.compatibility")
PUBLIC_NAMES = {*distributed.__all__, "default_client", "futures_of", "wait_for", "open_port"}
SERVERS = {"Scheduler", "Worker", "Nanny"}  # a test that starts these itself looks into them
SERVER_ATTRIBUTES = {"address", "name", "validate_state"}
CLUSTER_OPTIONS = {"client", "nthreads", "config", "timeout"}
LEFT_OUT = re.compile(r"mark\.(slow|gpu|avoid_ci|flaky|xfail|skip)\b")


def is_public(module, name):
    if module == "distributed.utils_test":
        return name in HARNESS or name in HELPERS
    return module in NEUTRAL_MODULES or (name in PUBLIC_NAMES and name not in SERVERS)


def public_imports(node, private):
    """Return an import without its private names, which are added to `private`."""
    if not (isinstance(node, ast.ImportFrom) and node.module.startswith("distributed")):
        return [node]
    kept = [one for one in node.names if is_public(node.module, one.name)]
    private.update(one.asname or one.name for one in node.names if one not in kept)
    if node.module != "distributed.utils_test":
        return [ast.ImportFrom(node.module, kept, 0)] * bool(kept)
    modules = ["distributed_clusters" if one.name in HARNESS else "helpers" for one in kept]
    return [ast.ImportFrom(module, [one], 0) for module, one in zip(modules, kept, strict=True)]


def looks_into_servers(test):
    """Whether a test of gen_cluster uses more of its scheduler or workers than their addresses."""
    calls = [one for one in test.decorator_list if ast.unparse(one).startswith("gen_cluster")]
    if not calls:
        return False
    if calls[0].args or any(one.arg not in CLUSTER_OPTIONS for one in calls[0].keywords):
        return True
    names = [one.arg for one in (*test.args.args, test.args.vararg) if one is not None]
    servers = set(names["client=True" in ast.unparse(calls[0]) :]) & {"s", "a", "b", "w", "workers"}
    uses = [one for one in ast.walk(test) if isinstance(one, ast.Attribute)]
    return any(ast.unparse(x.value) in servers and x.attr not in SERVER_ATTRIBUTES for x in uses)


def is_internal(node, private):
    if LEFT_OUT.search(ast.unparse(node)):
        return True
    for one in ast.walk(node):
        if isinstance(one, ast.Name) and one.id in private:
            return True
        if isinstance(one, ast.Attribute) and re.fullmatch(r"_[a-z]\w*", one.attr):
            return True
    return hasattr(node, "args") and looks_into_servers(node)


def write_public_part(source, target):
    private, kept = set(), []
    for node in ast.parse(source.read_text()).body:
        if isinstance(node, (ast.Import, ast.ImportFrom)):
            kept += public_imports(node, private)
        elif not is_internal(node, private):
            kept.append(node)
        elif hasattr(node, "name"):
            private.add(node.name)
    target.write_text("\n".join(map(ast.unparse, kept)))


def write_helpers(source, target):
    head = "import asyncio, random, pytest\nfrom contextlib import contextmanager\n"
    head += "from time import sleep\nfrom distributed.metrics import time\n"
    found = [x for x in ast.parse(source.read_text()).body if getattr(x, "name", "") in HELPERS]
    body = "\n".join(map(ast.unparse, found))
    target.write_text(f"from __future__ import annotations\n{head}{body}")


def run(side, root, files, tests):
    job = {"side": side, "tests": tests}
    options = "-p distributed_clusters --assert=plain"
    return run_tests(job, root, files, options, root / f"{side}.txt", root)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("checkout", type=Path, help="of distributed's repository")
    parser.add_argument("parts", nargs="*", default=FILES, help="such as locks")
    parser.add_argument("--list", action="store_true", help="print each failure")
    options = parser.parse_args()
    package, files = options.checkout / "distributed", [f"test_{x}.py" for x in options.parts]
    with tempfile.TemporaryDirectory() as folder:
        root = Path(folder)
        write_helpers(package / "utils_test.py", root / "helpers.py")
        for name in files:
            write_public_part(package / "tests" / name, root / name)
        ours = run("tessera", root, files, None)
        failed = [test for test, entry in ours.items() if entry["outcome"] != "passed"]
        theirs = run("dask", root, files, failed) if failed else {}
    failed = [test for test in failed if theirs.get(test, {}).get("outcome") == "passed"]
    passed = [test for test, entry in ours.items() if entry["outcome"] == "passed"]
    for name in [*files, ""]:
        good, bad = (sum(test.startswith(name) for test in some) for some in (passed, failed))
        print(f"{name or 'all'}: {good} of {good + bad}")
    for test in failed * options.list:
        print(f"\n{test}\n{ours[test]['error']}")


if __name__ == "__main__":
    main()
