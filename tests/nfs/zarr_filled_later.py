# SPDX-License-Identifier: Apache-2.0
"""The workers fill a store region by region. After each step, it is opened anew and summed."""

import numpy as np
import zarr
from hosts import check, cluster, da, finish, folders, note, on

STEPS = range(1, 7)


def fill(path, version):
    target = zarr.create_array(path, shape=(4, 70), chunks=(1, 10), dtype="f8", zarr_format=version)
    target[:, :10] = 1
    for step in STEPS:
        da.ones((4, 10), chunks=(1, 10)).to_zarr(
            target, region=np.s_[:, 10 * step : 10 * step + 10]
        )
        yield int(da.from_zarr(path).sum())


with cluster("host2", "host3"):
    for folder in folders():
        for version in 3, 2:
            check(
                f"format {version}",
                [40 + 40 * step for step in STEPS],
                list(fill(f"{folder}/{version}", version)),
            )
        chunk = f"{folder}/3/c/plain"
        on("host2", f"cat {chunk} {chunk}")
        on("host1", f"echo found >{chunk}")
        note("a plain reader that has looked before", on("host2", f"cat {chunk}"))
        note("once it opens the directory", on("host2", f": <{folder}/3/c; cat {chunk}"))
finish()
