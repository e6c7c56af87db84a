# SPDX-License-Identifier: Apache-2.0
"""Times programs that consist of Python tasks (bench/suite_graphs.c).

Each run is a new process of graph_programs.py or spill_programs.py, which Tessera runs with
`python -m tessera`. A job is named LIBRARY-PLACE-PROGRAM, where PLACE is `threads` or `workers`.
"""

import importlib.util
import os
import subprocess
import sys

from peer import IS_TESSERA, JOB, SIZE, THREADS, find_built_package, need, serve, time_limit

SECONDS_MAX = 170  # for Dask, and below the default of `tessera-bench --timeout`


def measure():
    name = "spill_programs.py" if "spill" in JOB else "graph_programs.py"
    script = os.path.join(os.path.dirname(os.path.realpath(__file__)), name)
    mode = ["-m", "tessera"] if IS_TESSERA else []
    command = [sys.executable, *mode, script, JOB, str(SIZE), str(THREADS)]
    with time_limit(SECONDS_MAX):
        ended = subprocess.run(command, capture_output=True, text=True, check=False)
    if ended.returncode != 0:
        raise RuntimeError(ended.stderr.strip().rpartition("\n")[2])
    return ended.stdout.splitlines()[-1]


if __name__ == "__main__":
    os.environ.pop("TESSERA_SCHEDULER", None)
    packages = ["dask", "numpy", "scipy"]
    if JOB.endswith(("groups", "shuffle")):
        packages += ["pandas", "pyarrow"]
    if "spill" in JOB:
        packages.append("psutil")
    if JOB.startswith("dask-workers"):
        packages.append("distributed")
    # Importing them here would add to the peak of memory.
    need(*(name for name in packages if importlib.util.find_spec(name) is None))
    if IS_TESSERA:
        find_built_package()
    serve(measure)
