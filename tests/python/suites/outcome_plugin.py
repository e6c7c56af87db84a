# SPDX-License-Identifier: Apache-2.0
"""The pytest plug-in of isolation.py. It appends the outcomes of tests to a log.

A test is logged as crashed before it starts, so the log is right even if the process dies.
"""

import collections
import faulthandler
import hashlib
import json
import os
import random
import socket
import sys
from pathlib import Path

import numpy as np

JOB = json.loads(Path(os.environ["LIBRARY_JOB"]).read_text())
LOCAL_HOSTS = (None, "", "localhost", "127.0.0.1", "0.0.0.0", "::1", "::", socket.gethostname())

record = {}


def refuse_other_hosts(event, args):
    """Importing iris.tests checks for a connection. This answers before anything is sent."""
    if event == "socket.getaddrinfo":
        host = args[0]
    elif event == "socket.connect" and isinstance(args[1], tuple):
        host = args[1][0]
    else:
        return
    if host not in LOCAL_HOSTS:
        raise OSError(f"the tests may not contact {host}")


def log(entry):
    with open(JOB["log"], "a") as file:
        print(json.dumps(entry), file=file)


def sample(items, count):
    """Return the ids of those cases of each test function that have the smallest hashes."""
    cases = collections.defaultdict(list)
    for item in items:
        cases[item.path, item.function.__qualname__, item.originalname].append(item.nodeid)
    for ids in cases.values():
        ids.sort(key=lambda one: hashlib.sha256(one.encode()).digest())
    return [one for ids in cases.values() for one in ids[:count]]


def select(items, sampled):
    """Keep the tests that the job names, or else the sampled ones, unless they have already run."""
    wanted = set(sampled if JOB["tests"] is None else JOB["tests"]) - set(JOB["done"])
    items[:] = [item for item in items if item.nodeid in wanted]


def pytest_collectstart():
    """Some tests have random parameters, which are part of their ids."""
    random.seed(0)
    np.random.seed(0)


def pytest_collectreport(report):
    if not report.passed:
        log({"id": report.nodeid, "outcome": "not collected", "report": report.longreprtext})


def pytest_runtest_logstart(nodeid):
    log({"id": nodeid, "outcome": "crashed", "error": "the process crashed or hung"})
    record.clear()
    record.update(id=nodeid, outcome="passed", seconds=0)
    pytest_collectstart()
    # pytest-timeout cannot interrupt a call into C.
    faulthandler.dump_traceback_later(2 * JOB["timeout_s"], exit=True, file=sys.__stderr__)


def pytest_runtest_logreport(report):
    record["seconds"] += report.duration
    if not report.passed and record["outcome"] == "passed":
        text = report.longreprtext
        error = getattr(getattr(report.longrepr, "reprcrash", None), "message", text)
        record.update(outcome=report.outcome, error=error[:1000], report=text[-8000:])


def pytest_runtest_logfinish():
    log(record)


sys.addaudithook(refuse_other_hosts)
if JOB["side"] == "tessera":
    import library_clusters

    sys.modules["distributed.utils_test"] = library_clusters
