# SPDX-License-Identifier: Apache-2.0
"""A file is edited a second after it was opened, which must fail whatever the client's clock says."""

import time

import h5py
import numpy as np
from hosts import check, clock_shifted, cluster, da, finish, folders, outcome


def edited_npy(folder):
    path = f"{folder}/a.npy"
    np.save(path, np.ones(20000))
    x = da.from_npy(path)
    time.sleep(1)
    np.save(path, np.full(20000, 2.0))
    return x


def edited_hdf5(folder):
    path = f"{folder}/a.h5"
    with h5py.File(path, "w") as file:
        file["t"] = np.ones(20000)
    x = da.from_hdf5(path, "t")
    time.sleep(1)
    with h5py.File(path, "r+") as file:
        file["t"][10000:] = 2
    return x


for seconds in 0, -5, 5:
    with clock_shifted(seconds), cluster("host2", "host3"):
        for folder in folders():
            for edited in edited_npy, edited_hdf5:
                got = outcome(edited(folder).mean().compute)
                check(
                    f"{seconds:+} s, {edited.__name__}",
                    "an error",
                    "an error" if "changed" in str(got) else got,
                )
finish()
