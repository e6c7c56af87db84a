# SPDX-License-Identifier: Apache-2.0
"""Results that cannot be pickled, and therefore stay in the runner that made them.

The error of pickling is stored in place of such a result. The token of that array identifies the
result, and the runner drops it when the scheduler has released the array.
"""

from __future__ import annotations

import marshal
import os
import random
import weakref
from typing import Any

from tessera._distributed.calls import failures, payloads
from tessera._runtime import tickets
from tessera._serialize.values import PersistedArray

LOOKS_MAX = 256  # results that one sweep asks about

_held: dict[int, tuple[Any, weakref.ref[PersistedArray]]] = {}


def own_name() -> str:
    """Return the name by which calls are sent to this runner."""
    return f"{os.environ.get('TESSERA_RUNNER_WORKER')}/{os.getpid()}"


def keep(value: Any, error: BaseException) -> Any:
    """Return the payload for a result that has failed to be pickled."""
    error.add_note(
        f"This {type(value).__name__} cannot be pickled, so only calls in the process that made it "
        f"({own_name()}) can use it."
    )
    array = payloads.stored(
        tickets.session(), marshal.dumps(failures.describe(error)), recovers=False
    )
    _held[array.token] = value, weakref.ref(array)
    return array, own_name(), []


def is_here(payload: Any) -> bool:
    return payload[0].token in _held


def value_of(payload: Any) -> Any:
    return _held[payload[0].token][0]


def sweep() -> None:
    """Drop the results that nobody can ask for any more."""
    tokens = [token for token, (_, unsent) in _held.copy().items() if unsent() is None]
    for count, token in enumerate(random.Random().sample(tokens, len(tokens))):
        try:
            payloads.borrowed(tickets.session(), PersistedArray("uint8", token))
        except payloads.Lost:
            del _held[token]
        except (ConnectionError, TimeoutError):
            return
        else:
            if count >= LOOKS_MAX:
                return
