# SPDX-License-Identifier: Apache-2.0
"""A worker and a client start two seconds before the scheduler, which is on another host."""

import threading
import time

from hosts import Client, check, finish, folders, note, outcome, start_scheduler, start_worker

for folder in folders():
    file = f"{folder}/cluster.json"
    start_worker("host2", file)
    threading.Timer(2, start_scheduler, ("host3", file)).start()
    begun = time.monotonic()
    check(
        "the client's error", None, outcome(lambda file=file: Client(scheduler_file=file).close())
    )
    with Client(scheduler_file=file, timeout=120) as client:
        client.wait_for_workers(1)
        check("the worker joins within 15 s", True, time.monotonic() - begun < 15)
        note("seconds", round(time.monotonic() - begun))
finish()
