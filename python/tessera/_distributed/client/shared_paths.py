# SPDX-License-Identifier: Apache-2.0
"""Finds out whether all workers can write to a directory of the client.

A worker may have another directory at the same path, so it must find a file that was just created.
"""

from __future__ import annotations

import os
from typing import Any

from tessera._distributed.client.questions import Ask, Questions
from tessera.array._ops.creation.basic import ones

CONNECT_SECONDS = 10.0
PATH_BYTES_MAX = 1023  # in a question


def _ask(dispatcher: Any, marker: str) -> str | None:
    if not (rows := dispatcher.status()["workers"]):
        ones(
            1
        ).compute()  # which waits for the first worker, and makes an adaptive cluster start one
        rows = dispatcher.status()["workers"]
    questions = Questions("store", dispatcher.address, CONNECT_SECONDS)
    answers = questions.ask_workers(Ask.WRITABLE, rows, name=marker)
    for row in rows:
        if answer := answers.get(row["address"]):
            return f"on the worker {row['name']}, {answer.decode(errors='replace')}"
    # A worker that is silent has probably died. If not, its tasks check the directory themselves.
    return None if answers else "no worker has answered"


def obstacle_to_writing(dispatcher: Any, directory: str) -> str | None:
    """Return why some worker cannot write to `directory`, or None if all can."""
    marker = os.path.join(directory, f".{os.urandom(8).hex()}.partial")
    try:
        if len(marker.encode()) > PATH_BYTES_MAX:
            return "the path is too long to ask the workers about it"
        os.close(os.open(marker, os.O_CREAT | os.O_EXCL, 0o666))
        try:
            return _ask(dispatcher, marker)
        finally:
            os.unlink(marker)
    except (OSError, UnicodeError) as error:
        return f"the workers cannot be asked about the path ({error})"
