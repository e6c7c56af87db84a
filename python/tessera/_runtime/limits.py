# SPDX-License-Identifier: Apache-2.0
"""The limit on work that takes a Python object for each chunk."""

from tessera._runtime.errors import SizeError

CHUNK_OBJECTS_MAX = 50_000_000  # as tasks, they take about 50 GB and an hour


def check_chunk_objects(what: str, count: float, objects: str = "Python tasks") -> None:
    """Raise an error if the operation `what` would make too many objects, one for each chunk."""
    if count > CHUNK_OBJECTS_MAX:
        raise SizeError(
            f"{what}: this needs {round(count):,} {objects}, one for each chunk, but the limit is "
            f"{CHUNK_OBJECTS_MAX:,}; use larger chunks, or slice the array first"
        )
