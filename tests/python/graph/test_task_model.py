# SPDX-License-Identifier: Apache-2.0
"""Random programs give the values of an eager model, and run each Python function once.

This file also runs under `python -m tessera`. MODEL_SEEDS=FIRST:END selects other programs.
"""

import os

import pytest
from calling import LOCAL
from task_model import Program
from tessera.distributed import Client

SEEDS = range(*map(int, os.environ.get("MODEL_SEEDS", "0:24").split(":")))
STEPS = 40

pytestmark = pytest.mark.filterwarnings("error:compute")


@pytest.mark.sample(7)
@pytest.mark.parametrize("seed", SEEDS)
def test_programs_in_this_process(seed, tmp_path):
    Program(seed, tmp_path).run(STEPS)


@pytest.fixture(scope="module")
def client():
    with Client(n_workers=2, threads_per_worker=1, allow_pickle=True, **LOCAL) as made:
        yield made


@pytest.mark.sample(1)
@pytest.mark.parametrize("seed", SEEDS[::4])
def test_programs_on_a_cluster(client, seed, tmp_path):
    Program(seed, tmp_path).run(STEPS)
