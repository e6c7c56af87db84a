# SPDX-License-Identifier: Apache-2.0
"""What the tests of futures and delayed calls send to workers, and how they watch them."""

import dataclasses
import os
import sys

import cloudpickle
import pytest
from daemons import PATIENCE

cloudpickle.register_pickle_by_value(sys.modules[__name__])

LOCAL = {"timeout": PATIENCE, "dashboard_address": None}  # for a client with a cluster of its own
LARGE = 40_000  # float64 elements, of a value that is stored on the workers
OFFERED = os.path.join(os.path.dirname(__file__), "offered_tasks.py")


@dataclasses.dataclass
class Box:
    content: object


class Refused(Exception):
    def __init__(self, code, *, detail):
        super().__init__(f"refused with {code}")
        self.code, self.detail = code, detail


def refuse(code, detail=None):
    raise Refused(code, detail=detail) from KeyError("cause")


def library(name):
    return __import__(name, fromlist=["Client"])


def held(name, gate, value=None):
    library(name).Event(gate).wait(PATIENCE)
    return value


class Log:
    """Counts calls in any process."""

    def __init__(self, path):
        self.path = path
        path.touch()

    def __call__(self, value, word="x"):
        with open(self.path, "a") as file:
            file.write(f"{word}\n")
        return value

    def count(self, word="x"):
        return self.path.read_text().split().count(word)


@pytest.fixture
def log(tmp_path):
    return Log(tmp_path / "log")


def held_bytes(client):
    """The most that one worker holds. A sum would vary, since a worker keeps what it has fetched."""
    return max(row["memory_bytes"] for row in client.scheduler_info()["workers"])
