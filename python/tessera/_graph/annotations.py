# SPDX-License-Identifier: Apache-2.0
"""annotate(): retries, priorities and placement for the tasks that are made in a with-statement."""

import contextlib
import contextvars
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from tessera import _core
from tessera._graph.retries import Retries, checked
from tessera._runtime import resources, sessions
from tessera._util import scoped
from tessera._util.warnings import warn, warn_unknown

PLACEMENT = ("allow_other_workers", "resources", "workers")
QUEUE_OPTIONS = ("priority", "retries", *PLACEMENT)
NOT_RETRIED = (
    "annotate: retries apply only to calls, functions on chunks and computes; the block has none"
)
NO_RESOURCES = "{}: resources apply to submitted and delayed calls on workers, not to {}"
NO_WORKERS = "{}: the option 'workers' has no effect on {}"


@dataclass
class _Block:
    """The options of one `annotate` block, and whether anything has used them."""

    options: dict[str, Any]
    outer: _Block | None
    is_used: bool = False
    are_retries_used: bool = False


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
    if found.get("retries", 0) is None:
        del found["retries"]
    return found


def annotated_retries() -> Retries:
    """Return the retries for a function on chunks or a compute that is made now."""
    found: list[Retries] = []
    block = _innermost.get()
    while block is not None:
        if "retries" in block.options:
            found.append(block.options["retries"])
        block.are_retries_used, block = True, block.outer
    return found[0] if found else None


def with_retries(retries: Retries) -> contextlib.AbstractContextManager[None]:
    """Restore the annotation of an operation for those of its tasks that are made later."""
    if retries == annotated_retries():
        return contextlib.nullcontext()
    return scoped.variable(_innermost, _Block({"retries": retries}, _innermost.get()))


@contextlib.contextmanager
def annotate(**annotations: Any) -> Iterator[None]:
    """Set options for the tasks that are created or computed in a `with` block.

    Parameters
    ----------
    **annotations
        `retries` is the number of times that a task runs again after an exception, or a function
        that returns this number for the key of a task. Calls with a higher `priority` start first.
        `resources`, such as `{"GPU": 1}`, are held on a worker while a call runs. `workers` and
        `allow_other_workers` are as in `Client.submit`. Other annotations, and functions in place
        of other values, have no effect and cause a warning.

    Yields
    ------
    None
        The options apply until the block ends. Inner blocks override outer ones.

    Notes
    -----
    `retries` applies to calls, functions on chunks, Python sources and Python targets of `store`. A
    function must return the same number for all chunks of an array. The other options apply to
    submitted calls and to delayed calls that run on workers. Unlike in Dask, they do not apply to
    the tasks of arrays, and `resources` for arrays cause a warning.

    Examples
    --------
    >>> import tessera
    >>> with tessera.annotate(priority=10):
    ...     urgent = tessera.delayed(sum)([1, 2])
    """
    options = {k: v for k, v in annotations.items() if k in QUEUE_OPTIONS and not callable(v)}
    if "retries" in annotations:
        options["retries"] = checked("annotate", annotations["retries"])
    warn_unknown("annotate", [name for name in annotations if name not in options])
    if options.get("resources"):
        resources.text_of("annotate", options["resources"])
    block = _Block(options, _innermost.get())
    with scoped.variable(_innermost, block):
        yield
    if options.get("retries") and not (block.is_used or block.are_retries_used):
        warn(NOT_RETRIED)
    if options.get("workers") is not None and not block.is_used:
        warn(NO_WORKERS.format("annotate", "arrays"))
    if options.get("resources") and not block.is_used:
        warn(NO_RESOURCES.format("annotate", "arrays"))
