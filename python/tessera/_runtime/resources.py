# SPDX-License-Identifier: Apache-2.0
"""Abstract resources, such as {"GPU": 2}, in the form that scheduler/wire/amounts.h reads."""

import math
import numbers
import re
from collections.abc import Mapping
from typing import Any

COUNT_MAX = 16
NAME_BYTES_MAX = 255  # of a task, with its needs


def text_of(method: str, resources: Any) -> str:
    """Return "GPU=2 MEM=1e+09" for a mapping, after checking it."""
    if not isinstance(resources, Mapping) or len(resources) > COUNT_MAX:
        raise TypeError(
            f"{method}: resources must be a dict with at most {COUNT_MAX} amounts, such as "
            f"{{'GPU': 1}}, not {resources!r}"
        )
    for name, amount in resources.items():
        if not isinstance(name, str) or not re.fullmatch(r"[\w.:/-]{1,63}", name, re.ASCII):
            raise ValueError(
                f"{method}: the name of a resource consists of up to 63 letters, digits and "
                f"characters of '_-.:/', unlike {name!r}"
            )
        if not isinstance(amount, numbers.Real) or not 0 <= float(amount) < math.inf:
            raise ValueError(
                f"{method}: the amount of the resource {name!r} must be a finite number that is "
                f"not negative, not {amount!r}"
            )
    pairs = sorted(resources.items())
    return " ".join(f"{name}={repr(float(amount)).removesuffix('.0')}" for name, amount in pairs)


def name_with_needs(method: str, name: str, resources: Any) -> str:
    """The name under which the queue runs a function only where it can hold the resources."""
    if not resources:
        return name
    whole = f"tessera.needs({text_of(method, resources)}){name}"  # see queue_resource.c
    if len(whole.encode()) > NAME_BYTES_MAX:
        raise ValueError(f"{method}: the names of the resources {resources!r} are too long")
    return whole


def covers(offered: Mapping[str, float], needs: Mapping[str, float]) -> bool:
    return all(name in offered and offered[name] >= amount for name, amount in needs.items())
