# SPDX-License-Identifier: Apache-2.0
"""A few of the random programs on files that `scripts/check.sh files` compares with Dask."""

from differential.compare import KINDS, assert_same, record


def test_programs_give_the_results_of_dask(tmp_path):
    seeds = [f"{kind}:0:3" for kind in KINDS]
    expected = record(tmp_path, seeds, with_tessera=False)
    assert_same(expected, record(tmp_path, seeds, with_tessera=True))
