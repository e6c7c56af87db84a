# SPDX-License-Identifier: Apache-2.0
"""Runs the tests of another project in a network namespace that has only loopback."""

import contextlib
import json
import os
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
TIMEOUT_S = 90
UNSHARE = ["unshare", "--net", *(["--map-root-user"] if os.getuid() else [])]
ISOLATED = [*UNSHARE, "sh", "-c", 'ip link set lo up && exec "$@"', "sh"]
PYTEST = f"""-m pytest -q -c /dev/null --tb=short --disable-warnings --continue-on-collection-errors
    -p no:cacheprovider -p outcome_plugin -p pytest_mock -p pytest_timeout --timeout={TIMEOUT_S}"""


def read_log(path):
    """Return the last entry for each test."""
    lines = path.read_text().splitlines() if path.exists() else []
    return {entry["id"]: entry for entry in map(json.loads, lines)}


def environment(scratch, packages):
    kept = {key: value for key, value in os.environ.items() if not key.lower().endswith("_proxy")}
    return kept | {
        "ICECHUNK_XARRAY_BACKENDS_TESTS": "1",
        "LIBRARY_JOB": str(scratch / "job.json"),
        "MPLBACKEND": "agg",
        "OMP_NUM_THREADS": "1",
        "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1",
        "PYTHONHASHSEED": "0",
        "PYTHONPATH": os.pathsep.join(
            filter(None, [str(HERE), str(packages), kept.get("PYTHONPATH")])
        ),
        "TMPDIR": str(scratch),
    }


def run_isolated(command, scratch, packages, output):
    """Run a command, and then end the processes that it left behind."""
    process = subprocess.Popen(
        [*ISOLATED, *command],
        cwd=scratch,
        env=environment(scratch, packages),
        stdout=output,
        stderr=output,
        start_new_session=True,
    )
    try:
        process.wait()
    finally:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)


def run_tests(job, root, files, options, printed, packages=""):
    """Run pytest, and start it again after each crash. Return the entries of the log by their ids.

    The plug-ins read `job`. Its "side" is "dask" or "tessera", and its "tests" are ids or None.
    """
    command = [sys.executable, *(["-m", "tessera"] if job["side"] == "tessera" else [])]
    command += [*PYTEST.split(), *options.split()]
    command += [f"--rootdir={root}", f"--confcutdir={root}", *(root / one for one in files)]
    with tempfile.TemporaryDirectory() as folder, printed.open("w") as output:
        scratch, done = Path(folder), {}
        log = scratch / "log.jsonl"
        job = job | {"log": str(log), "timeout_s": TIMEOUT_S}
        while True:
            (scratch / "job.json").write_text(json.dumps(job | {"done": list(done)}))
            run_isolated(command, scratch, packages, output)
            before, done = done, read_log(log)
            if not done:
                raise RuntimeError(f"no test ran:\n{printed.read_text()[-4000:]}")
            if all(done[one]["outcome"] != "crashed" for one in done.keys() - before.keys()):
                return done
