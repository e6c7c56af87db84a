# SPDX-License-Identifier: Apache-2.0
"""Turns the options `workers` and `resources` into the names under which calls are queued."""

import itertools
from collections.abc import Iterator
from typing import Any

from tessera._distributed.calls import pickled
from tessera._runtime import resources
from tessera._util.warnings import warn

_turns = itertools.count()  # of the workers that calls are bound to


def names_for(method: str, rows: list[dict[str, Any]], needs: Any, is_loose: bool) -> Iterator[str]:
    """Return a name for each call. The workers of `rows` that have the resources take turns."""
    name_for = pickled.name_near if is_loose else pickled.name_at
    places = [name_for(x["name"]) for x in rows if resources.covers(x["resources"], needs or {})]
    if rows and not places and not is_loose:
        raise ValueError(f"{method}: none of the given workers has {needs}")
    names = [resources.name_with_needs(method, x, needs) for x in places or [pickled.NAME]]
    if not places:
        return itertools.repeat(names[0])
    return (names[next(_turns) % len(names)] for _ in itertools.count())


def names_of(client: Any, method: str, options: dict[str, Any]) -> Iterator[str]:
    """The same for annotations, or for the keywords of a compute."""
    rows, is_loose = [], bool(options.get("allow_other_workers"))
    if (workers := options.get("workers")) or workers == 0:
        rows = client._workers(workers, may_be_absent=True)
        if not rows and not is_loose:
            warn(f"{method}: the cluster has none of the workers {workers!r}, so any may be used")
    return names_for(method, rows, options.get("resources"), is_loose)
