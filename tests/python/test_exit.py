# SPDX-License-Identifier: Apache-2.0
"""The exit of Python while threads of the engine are inside it."""

from test_thread_count import run


def test_the_program_may_exit_while_a_function_of_a_failed_compute_runs():
    code = """
import threading, time
import numpy as np, tessera.array as da

class SlowExit:
    def __del__(self, sleep=time.sleep):
        sleep(0.3)

def work(block):
    barrier.wait(60)
    while block[0]:
        time.sleep(0.01)
    raise OSError

barrier, time.slow_exit = threading.Barrier(2), SlowExit()
try:
    da.arange(2, chunks=1).map_blocks(work, meta=np.empty(0, int)).compute()
except OSError:
    pass
"""
    done = run(code, TESSERA_NUM_THREADS="2")
    assert done.returncode == 0, done.stderr
