# SPDX-License-Identifier: Apache-2.0
"""The main job of the README gives the same bits embedded and with a worker on each of the hosts."""

import numpy as np
from hosts import check, cluster, da, finish


def column_means():
    normal = da.random.default_rng(0).normal(size=(10000, 10000), chunks=(1000, 1000))
    return normal.mean(axis=0).compute()


embedded = column_means()
with cluster("host1", "host2", "host3"):
    spread = column_means()
check("the same bits", True, np.array_equal(embedded, spread))
check("standard deviation", 0.01, round(float(spread.std()), 3))
finish()
