# SPDX-License-Identifier: Apache-2.0
"""The bits of a loop do not depend on threads, memory, the freeing of arrays, or failures."""

import contextlib
import threading

import numpy as np
import random_loops
import tessera
import tessera.array as da
from tessera import _core
from tessera._runtime import sessions
from test_persist_recovery import site  # noqa: F401

ARRAY_BYTES = 8 * random_loops.SIDE**2


def embedded(seed, threads=2, memory=0, **options):
    session = _core.Session("embedded", threads, memory)
    with contextlib.closing(session), sessions.using(session):
        return random_loops.run(seed, da, **options)


def assert_same_bits(ours, wanted, seed):
    assert ours.tobytes() == wanted.tobytes(), f"seed {seed}:\n{random_loops.source(seed)}"


def test_loops_agree_with_numpy_and_have_the_same_bits_however_they_run(rounds):
    changed_by_cuts = 0
    for seed in range(rounds(48)):
        wanted, garbage = embedded(seed), []
        np.testing.assert_allclose(wanted, random_loops.run(seed, np), 1e-6, 1e-6, err_msg=seed)
        delayed = embedded(seed, 3, keep=lambda x, kept=garbage: kept.append(x) or x)
        assert_same_bits(delayed, wanted, seed)
        garbage.clear()
        for arrays in (8, 14):  # too few for the whole state, and for its old copies
            assert_same_bits(embedded(seed, 1, arrays * ARRAY_BYTES), wanted, seed)
        assert_same_bits(random_loops.run(seed, da), wanted, seed)  # after other loops
        with tessera.config.set({"optimization.disable": ["cuts"]}):
            changed_by_cuts += embedded(seed).tobytes() != wanted.tobytes()
    assert changed_by_cuts > 0  # otherwise these loops could not show a difference


def test_loops_have_the_same_bits_when_the_worker_is_killed(site, rounds):  # noqa: F811
    for seed in range(200, 200 + rounds(24)):
        killer = threading.Timer(seed % 5 / 1000, site.replace_worker)

        def kill(step, killer=killer):
            if step == 5:
                killer.start()

        ours = random_loops.run(seed, da, between=kill)
        killer.join()
        assert_same_bits(ours, embedded(seed), seed)
