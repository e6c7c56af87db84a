# SPDX-License-Identifier: Apache-2.0
"""A resumable write is interrupted and resumed. The same call must then do nothing."""

import os
import signal
import threading

from hosts import check, cluster, da, finish, folders, note, on, on_disk, outcome


def interrupt_when_begun(path):
    on(
        "host3",
        f"until [ $(find {on_disk(path)} -path '*/receipts/*' | wc -l) -ge 5 ]; do sleep 0.02; done",
    )
    os.kill(os.getpid(), signal.SIGINT)


signal.signal(signal.SIGINT, signal.default_int_handler)
x = da.ones((20, 200), chunks=(1, 10))

with cluster("host2", "host3"):
    for folder in folders():
        path = f"{folder}/a.zarr"
        threading.Thread(target=interrupt_when_begun, args=(path,), daemon=True).start()
        try:
            x.to_zarr(path, resume=True)
        except KeyboardInterrupt:
            note("first run", "interrupted")
        check("error of the second run", None, outcome(x.to_zarr, path, resume=True))
        recorded = on(
            "host3", f"grep -oP 'stored_bytes.: \\K\\d+' {on_disk(path)}/.tessera-finished/*.json"
        )
        check("recorded bytes", on("host3", f"cat {on_disk(path)}/c/*/* | wc -c"), recorded)
        check("error of the third run", None, outcome(x.to_zarr, path, resume=True))
finish()
