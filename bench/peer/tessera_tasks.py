# SPDX-License-Identifier: Apache-2.0
#
# Tessera's side of the jobs of celery_tasks.py and of `map` in dask_distributed.py, with two runners
# in Python.

import os
import subprocess
import sys

from peer import SIZE, find_built_package, need, percentile, scratch_file, serve_job, timed

if __name__ == "__main__":
    find_built_package()
tessera = need("tessera")


@tessera.task
def add(x, y):
    return x + y


def tasks():
    def work():
        for result in [add.delay(i, 1) for i in range(SIZE)]:
            result.get(timeout=60)

    return lambda: SIZE / timed(work)


def mapped():
    client = need("tessera.distributed").Client(os.environ["TESSERA_SCHEDULER"])
    return lambda: SIZE / timed(
        lambda: client.gather(client.map(add, range(SIZE), [1] * SIZE, pure=False)))


def latency():
    return lambda: percentile(
        [timed(lambda: add.delay(2, 3).get(timeout=60)) for _ in range(SIZE)], 0.5)


def main():
    path_of = need("tessera._programs").path_of
    file = scratch_file()
    os.environ.update(TESSERA_SCHEDULER=file, TESSERA_PYTHON=sys.executable)
    commands = [[path_of("tessera-worker"), "--nthreads=2", "--python-module", __file__],
                [path_of("tessera-scheduler")]]
    daemons = [subprocess.Popen([*command, "--scheduler-file", file], stdout=subprocess.DEVNULL)
               for command in commands]
    try:
        serve_job({"tasks": tasks, "map": mapped, "latency_p50": latency})
    finally:
        for daemon in daemons:
            daemon.terminate()
            daemon.wait()


if __name__ == "__main__":
    main()
