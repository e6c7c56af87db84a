# SPDX-License-Identifier: Apache-2.0
#
# Tessera's side of the jobs of celery_tasks.py, with two runners in Python.

import os
import subprocess
import sys

from peer import SIZE, checked, find_built_package, need, percentile, scratch_file, serve_job

if __name__ == "__main__":
    find_built_package()
tessera = need("tessera")


@tessera.task
def add(x, y):
    return x + y


def tasks():
    def work():
        return [result.get(timeout=60) for result in [add.delay(i, 1) for i in range(SIZE)]]

    return lambda: SIZE / checked(work, range(1, SIZE + 1))


def latency():
    return lambda: percentile(
        [checked(lambda: add.delay(2, 3).get(timeout=60), 5) for _ in range(SIZE)], 0.5)


def main():
    path_of = need("tessera._programs").path_of
    file = scratch_file()
    os.environ.update(TESSERA_SCHEDULER=file, TESSERA_PYTHON=sys.executable)
    commands = [[path_of("tessera-worker"), "--nthreads=2", "--python-module", __file__],
                [path_of("tessera-scheduler")]]
    daemons = [subprocess.Popen([*command, "--scheduler-file", file], stdout=subprocess.DEVNULL)
               for command in commands]
    try:
        serve_job({"tasks": tasks, "latency_p50": latency})
    finally:
        for daemon in daemons:
            daemon.terminate()
            daemon.wait()


if __name__ == "__main__":
    main()
