# SPDX-License-Identifier: Apache-2.0
"""Arguments and results as Celery's serializers would deliver them.

With "json", tuples arrive as lists and keys as strings. The values still travel in the queue's own
format. With "pickle" they are bytes that only an application that accepts pickle will read.
"""

import os
from typing import Any

from tessera._serialize import values
from tessera.celery.exceptions import ContentDisallowed, EncodeError

SCALARS = frozenset({type(None), bool, int, float, str, bytes})
PICKLE = {"pickle", "application/x-python-serialize"}


def _key(key: Any) -> str:
    if isinstance(key, str):
        return key
    if key is None or isinstance(key, (int, float)):
        import json

        return json.dumps(key)
    raise EncodeError(f"a key must be a str, int, float, bool or None, not {type(key).__name__}")


def as_json(value: Any) -> Any:
    """Return a copy of `value` as it would be after the way through JSON."""
    kind = type(value)
    if kind in SCALARS:
        return value
    if isinstance(value, (list, tuple)):
        return [item if type(item) in SCALARS else as_json(item) for item in value]
    if isinstance(value, dict):
        return {_key(key): as_json(item) for key, item in value.items()}
    if hasattr(kind, "__json__"):
        return as_json(value.__json__())
    if kind.__module__ == "django.utils.functional" and kind.__name__ == "__proxy__":
        return str(value)  # a lazy translation
    if not values.can_travel(value):
        raise EncodeError(f"an object of the type {kind.__name__} cannot be serialized")
    return value


def pickled(value: Any) -> bytes:
    import pickle

    try:
        return pickle.dumps(value)
    except (pickle.PicklingError, TypeError, AttributeError) as error:
        raise EncodeError(str(error)) from error


def unpickled(data: bytes, accepted: Any) -> Any:
    """Unpickle `data` if `accepted`, which is a setting such as accept_content, allows it."""
    import pickle

    if PICKLE.isdisjoint(accepted):
        raise ContentDisallowed("a value is pickled, and accept_content does not list pickle")
    if os.environ.get("TESSERA_INSECURE") == "1":
        raise ContentDisallowed("a value is pickled, and the cluster has no keys")
    return pickle.loads(data)
