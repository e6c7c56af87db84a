# SPDX-License-Identifier: Apache-2.0
"""The generator of programs is repeatable, finds mistakes, and reaches the paths of large arrays."""

import json
import os
import subprocess
import sys

import folders
import numpy as np
import pytest

SORTING = """
import json, numpy as np, tessera.array as da
from tessera._graph.layout.parts import in_parts
x = da.sort(da.from_array(np.arange(20_000) * 7919 % 20_000, chunks=5000))
y = in_parts(da.ones(4096))
print(json.dumps([x.explain(), x.compute().tolist(), y.numblocks[0], int(y.sum())]))
"""


def output_of(*arguments, **variables):
    done = subprocess.run(
        [sys.executable, *arguments],
        env=os.environ | variables,
        cwd=folders.HELPERS,
        stdout=subprocess.PIPE,
        timeout=600,
        check=True,
    )
    return json.loads(done.stdout)


@pytest.fixture(scope="module")
def found():
    return output_of("spoiled_programs.py", PYTHONHASHSEED="random")


@pytest.mark.thorough(both_modes=True)
def test_a_seed_gives_the_same_program_in_another_process(found):
    here, there = found["programs"]
    assert here == there
    assert len(set(map(tuple, here))) == len(here)


@pytest.mark.parametrize(
    ("mistake", "verdict"),
    [
        ("nothing", "agrees"),
        ("value", "fault values"),
        ("value without Dask", "fault values"),
        ("dtype", "fault dtype"),
        ("mask", "fault values"),
        ("label", "fault labels"),
        ("attribute", "fault attrs"),
        ("error", "fault raises"),
    ],
)
def test_the_judge_names_what_is_wrong(found, mistake, verdict):
    assert found[mistake] == verdict


def test_the_libraries_that_give_the_expected_results_are_not_patched(found):
    assert not [name for name in found["modules"] if "patches" in name or ".array" in name]


def test_a_new_function_needs_vocabulary(found):
    assert "the operation unheard_of has no vocabulary" in found["gaps"]
    assert "the operation average has no vocabulary" not in found["gaps"]


def test_the_divisor_changes_a_plan_of_the_engine_and_a_choice_of_the_package():
    usual, divided = (
        output_of("-c", SORTING, TESSERA_THRESHOLD_DIVISOR=divisor) for divisor in ("1", "4096")
    )
    assert usual[0] != divided[0]
    assert usual[1] == divided[1] == np.arange(20_000).tolist()
    assert usual[2:] == [1, 4096]
    assert divided[2:] == [8, 4096]
