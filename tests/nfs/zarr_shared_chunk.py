# SPDX-License-Identifier: Apache-2.0
"""Regions that share a stored chunk are written from two hosts. The manual says that all are kept."""

import numpy as np
from hosts import check, cluster, da, finish, folders, note, on, outcome

ROWS = 24


def rows_kept(path):
    da.full((ROWS, 100), -1.0, chunks=-1).to_zarr(path)
    row = da.ones((1, 100))
    da.compute(
        *[(row * i).to_zarr(path, region=np.s_[i : i + 1, :], compute=False) for i in range(ROWS)]
    )
    return int((da.from_zarr(path).compute()[:, 0] == np.arange(ROWS)).sum())


def plain_rows_kept(folder):
    """The same by plain programs, which lock a separate file and close the old one before they replace it."""
    with open(f"{folder}/add.sh", "w") as file:
        file.write(f"""cd {folder}; for i in $(seq {ROWS // 2}); do
            flock lock sh -c '(cat rows; echo row) >new.$(hostname); mv new.$(hostname) rows'; done""")
    on(
        "host1",
        f"cd {folder}; touch rows lock; on host2 sh $PWD/add.sh & on host3 sh $PWD/add.sh; wait",
    )
    return on("host1", f"wc -l <{folder}/rows")


with cluster("host2", "host3"):
    for folder in folders():
        for trial in range(5):
            check("rows kept", ROWS, outcome(rows_kept, f"{folder}/{trial}.zarr"))
        note("plain programs keep", plain_rows_kept(folder))
finish()
