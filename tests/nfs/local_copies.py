# SPDX-License-Identifier: Apache-2.0
"""A copy on a worker's own disk counts until it is edited, whatever the clocks say."""

import tempfile
import time

import numpy as np
from hosts import MOUNTS, check, clock_shifted, cluster, da, finish, on, outcome

shared = tempfile.mkdtemp(dir=MOUNTS[0])
np.save(f"{shared}/ones.npy", np.ones(1000))
np.save(f"{shared}/twos.npy", np.full(1000, 2.0))

for seconds in -60, 60:
    with clock_shifted(seconds), cluster("host2"):
        path = f"/tmp/copy{seconds}.npy"
        for host in "host1", "host2":
            on(host, f"cp {shared}/ones.npy {path}")
        x = da.from_npy(path)
        check(f"{seconds:+} s, a copy", 1.0, outcome(lambda x=x: float(x.mean())))
        time.sleep(2)
        on("host2", f"cp {shared}/twos.npy {path}")
        check(f"{seconds:+} s, edited", True, "changed" in str(outcome(x.max().compute)))

# The client has a copy of its own, as a laptop does, and the worker has the file from the server.
on("host1", f"mkdir /tmp/laptop && cp {shared}/ones.npy /tmp/laptop")
on("host2", f"ln -s {shared} /tmp/laptop")
with cluster("host2"):
    check(
        "a laptop's copy", 1.0, outcome(lambda: float(da.from_npy("/tmp/laptop/ones.npy").mean()))
    )
finish()
