# SPDX-License-Identifier: Apache-2.0
"""What the queue holds for a task, as one of Celery's states.

A result is normally the value itself. If there is more to say it is an *envelope*, which has the
type of keywords and the key MARK. A task in C can return keywords too, and those are a dict.
The other keys of an envelope are all optional:

value, pickled   the result
state            the state, if it is not SUCCESS
stops            tasks that take this result do not run
children         the tasks that it has called
forward          the id of a task that has taken its place

Releases up to 0.6.0 wrote no MARK. Where a result may be that old, the exact forms of their
envelopes count as well.
"""

import re
from typing import Any, NamedTuple, cast

from tessera._runtime import tickets
from tessera._runtime.stored import exception_class
from tessera.celery import _content, _ids, exceptions, states

MARK = "tessera.envelope"
UNKNOWN = "the scheduler does not know the task"


class TaskError(exceptions.TaskError, tickets.TaskError):
    """A failure without an exception, such as that of a task in C. It is a RuntimeError too."""


class Envelope(tickets.Keywords):
    """It arrives as plain keywords, which `recognized` converts back."""

    def __init__(self, *args: Any, **fields: Any) -> None:
        super().__init__(*args, **fields)
        self[MARK] = True


def _is_old_envelope(fields: dict[str, Any]) -> bool:
    match fields:
        case {"forward": str(name), **rest}:
            return not rest and _ids.text_of(_ids.number_of(name)) == name
        case {"failure": [str(status), str()], **rest}:
            return not rest and status.startswith("TESS_")
        case {"state": str(), "stops": True, **rest} if rest.keys() <= {"value"}:
            return True
        case {"pickled": bytes(), **rest}:
            pass
        case {"value": _, **rest} if rest:
            pass
        case _:
            return False
    return all(map(_is_old_remark, rest.items()))


def _is_old_remark(field: tuple[str, Any]) -> bool:
    match field:
        case ("state", str(states.PENDING)) | ("stops", True) | ("children", [[[str(), _], _], *_]):
            return True
    return False


def recognized(result: Any, may_be_old: bool) -> Any:
    """Return a result of the queue with keywords converted to an Envelope or a dict."""
    if type(result) is not tickets.Keywords:
        return result
    is_envelope = MARK in result or (may_be_old and _is_old_envelope(result))
    return Envelope(result) if is_envelope else dict(result)


class Meta(NamedTuple):
    state: str = states.PENDING
    result: Any = None
    traceback: str | None = None
    children: Any = ()


def value_in(envelope: Envelope, conf: Any) -> Any:
    if "pickled" not in envelope:
        return envelope.get("value")
    accepted = conf.result_accept_content or conf.accept_content
    return _content.unpickled(envelope["pickled"], accepted)


def _named(module: str | None, name: str, args: Any) -> Exception:
    """Return an exception of this class, or of a new one with its name if that is not loaded."""
    if (kind := exception_class(module or "builtins", name)) is None:
        kind = type(name, (Exception,), {"__module__": module or __name__})
    error: Exception = cast(Any, kind).__new__(kind)
    error.args = tuple(args) if isinstance(args, (list, tuple)) else (args,)
    return error


def reported(state: str, meta: Any) -> Meta:
    """Return the Meta of update_state(). Failures are described by a dict, as in Celery."""
    if state in states.EXCEPTION_STATES and isinstance(meta, dict) and "exc_type" in meta:
        meta = _named(meta.get("exc_module"), str(meta["exc_type"]), meta.get("exc_message", ()))
    return Meta(state, meta)


def failed(status: str, text: str) -> Meta:
    """Return the Meta of a task that has ended with this status and message."""
    head, _, trace = text.partition("\f")[0].partition("\n\nOn the worker:\n")
    if status == "TESS_ECANCELLED":
        reason = "expired" if head.endswith("expired") else "revoked"
        return Meta(states.REVOKED, exceptions.TaskRevokedError(reason))
    error = tickets.exception_of(status, text)
    if limit := status == "TESS_ETIMEOUT" and re.search(r"limit of (\S+) s is over", head):
        error = exceptions.TimeLimitExceeded(
            int(limit[1]) if limit[1].isdigit() else float(limit[1])
        )
    elif status == "TESS_ELOST":
        error = exceptions.WorkerLostError(head)
    elif type(error) in (tickets.TaskError, tickets.TimeLimitExceeded):
        raised = re.search(r": raised ([\w.]+):(\w+): (.*)", head, re.DOTALL)
        error = _named(raised[1], raised[2], raised[3]) if raised else TaskError(head)
    return Meta(states.FAILURE, error, trace or None)


def in_progress(progress: Any) -> Meta:
    """Return the Meta of an unfinished task, from the value that the scheduler has for it."""
    if isinstance(progress, bytes):
        text = progress.decode(errors="replace").replace("\fraised ", "raised ", 1)
        return failed("TESS_EIO", text)._replace(state=states.RETRY)
    return Meta() if progress is None else reported(*progress)
