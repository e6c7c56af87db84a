# SPDX-License-Identifier: Apache-2.0
"""The client loads what to_npy has just written: a new file, and the state of a loop."""

import os

import numpy as np
from hosts import check, cluster, da, finish, folders, note, on, outcome


def step(path):
    (da.from_npy(path, chunks=250) + 1).to_npy(path)
    return float(np.load(path).mean())


def plain_step(path):
    on("host2", f"echo $(($(cat {path}) + 1)) >{path}.new && mv {path}.new {path}")
    with open(path) as file:
        return float(file.read())


with cluster("host2", "host3"):
    for folder in folders():
        da.ones(1000, chunks=250).to_npy(f"{folder}/new.npy")
        check("a new file", 1.0, outcome(lambda at=folder: float(np.load(f"{at}/new.npy").mean())))

        right = [1.0, 2.0, 3.0, 4.0, 5.0]
        np.save(f"{folder}/state.npy", np.zeros(1000))
        check("a loop that adds 1", right, [outcome(step, f"{folder}/state.npy") for _ in right])
        note("left behind", [name for name in os.listdir(folder) if name.startswith(".")])
        on("host1", f"echo 0 >{folder}/plain")
        note("plain programs", [outcome(plain_step, f"{folder}/plain") for _ in right])
finish()
