# SPDX-License-Identifier: Apache-2.0
"""The exit of Python while threads of the engine are inside it."""

from test_thread_count import run


def test_the_program_may_exit_while_a_function_of_a_failed_compute_runs():
    code = """
import contextlib, threading, time
import numpy as np, tessera.array as da

class SlowExit:
    def __del__(self, sleep=time.sleep):
        sleep(0.3)

def work(block):
    barrier.wait(60)
    while block[0]:
        with contextlib.suppress(KeyboardInterrupt):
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


def test_a_function_of_a_failed_compute_releases_its_lock_before_the_exit():
    code = """
import os, threading, time
import numpy as np, tessera.array as da

lock = threading.Lock()

class Finalizer:
    def __del__(self, lock=lock, leave=os._exit):
        leave(3 if lock.locked() else 0)

def work(block):
    if block[0]:
        with lock:
            barrier.wait(60)
            while True:
                time.sleep(0.01)
    barrier.wait(60)
    raise OSError

barrier, time.finalizer = threading.Barrier(2), Finalizer()
try:
    da.arange(2, chunks=1).map_blocks(work, meta=np.empty(0, int)).compute()
except OSError:
    pass
"""
    done = run(code, TESSERA_NUM_THREADS="2")
    assert done.returncode == 0, done.stderr
