# SPDX-License-Identifier: Apache-2.0
"""annotate(): retries, priorities and placement for the calls that are made in a with-statement."""

from __future__ import annotations

import contextlib
import contextvars
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from tessera import _core
from tessera._runtime import resources, sessions
from tessera._util import scoped
from tessera._util.warnings import warn, warn_unknown

PLACEMENT = ("allow_other_workers", "resources", "workers")
QUEUE_OPTIONS = ("priority", "retries", *PLACEMENT)
NOT_RETRIED = "annotate: retries apply only to submitted calls and to delayed calls on the workers"
NO_RESOURCES = "{}: resources apply to submitted and delayed calls on workers, not to {}"
NO_WORKERS = "{}: the option 'workers' has no effect on {}"


@dataclass
class _Block:
    options: dict[str, Any]
    outer: _Block | None
    is_used: bool = False


_innermost = contextvars.ContextVar[_Block | None]("annotations", default=None)


def check_function_on_chunks() -> None:
    """Warn of a function on chunks for which the enclosing blocks ask for resources."""
    block = _innermost.get()
    while block is not None and "resources" not in block.options:
        block = block.outer
    if block is not None and block.options["resources"]:
        block.is_used = True
        warn(NO_RESOURCES.format("annotate", "functions on chunks"))


def refuse_resources(what: str, session: _core.Session) -> None:
    """Raise on a cluster. Without one, resources mean nothing in Dask either, so only warn."""
    if not sessions.is_local(session):
        raise NotImplementedError(NO_RESOURCES.format("compute", what))
    warn(NO_RESOURCES.format("compute", what))


def annotated() -> dict[str, Any]:
    """Return the options for a call that is made now."""
    found: dict[str, Any] = {}
    block = _innermost.get()
    while block is not None:
        found = block.options | found
        block.is_used, block = True, block.outer
    return found


@contextlib.contextmanager
def annotate(**annotations: Any) -> Iterator[None]:
    """Set options for the calls that are delayed or submitted in a `with` block.

    Parameters
    ----------
    **annotations
        `retries` is the number of times that a failed call is repeated. Calls with a higher
        `priority` start first. `resources`, such as `{"GPU": 1}`, are held on a worker while a call
        runs. `workers` and `allow_other_workers` are as in `Client.submit`. Other annotations, and
        functions in place of values, have no effect and cause a warning.

    Yields
    ------
    None
        The options apply until the block ends. Inner blocks override outer ones.

    Notes
    -----
    The options apply to submitted calls and to delayed calls that run on workers. Unlike in Dask,
    they do not apply to the tasks of arrays, and `resources` for arrays cause a warning.

    Examples
    --------
    >>> import tessera
    >>> with tessera.annotate(priority=10):
    ...     urgent = tessera.delayed(sum)([1, 2])
    """
    options = {k: v for k, v in annotations.items() if k in QUEUE_OPTIONS and not callable(v)}
    warn_unknown("annotate", [name for name in annotations if name not in options])
    if options.get("resources"):
        resources.text_of("annotate", options["resources"])
    block = _Block(options, _innermost.get())
    with scoped.variable(_innermost, block):
        yield
    if options.get("retries") and not block.is_used:
        warn(NOT_RETRIED)
    if options.get("workers") is not None and not block.is_used:
        warn(NO_WORKERS.format("annotate", "arrays"))
    if options.get("resources") and not block.is_used:
        warn(NO_RESOURCES.format("annotate", "arrays"))
