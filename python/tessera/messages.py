# SPDX-License-Identifier: Apache-2.0
"""Exchange arrays and other values between the programs that use one cluster.

One program calls `publish(x, "data/1")`, and any number of others call `lookup("data/1")`. With
`send` and `receive`, each message goes to exactly one receiver.

A Tessera array is computed first, and its chunks stay on the workers. All other values pass through
the scheduler. Nothing is pickled. The nearest equivalents in Dask are published datasets and
`Queue`.
"""

from typing import Any

from tessera import _core
from tessera._runtime import tickets as _tickets

__all__ = ["lookup", "publish", "receive", "send", "unpublish"]


def publish(value: Any, name: str) -> None:
    """Store a value under a name, replacing any earlier value.

    The value remains available after this program ends.

    Parameters
    ----------
    value : object
        A Tessera array, or plain data: None, numbers, strings, bytes, dates and times, NumPy
        arrays, and lists, tuples, sets and dicts of these.
    name : str
        The name by which programs look the value up.
    """
    _core.post(_tickets.session(), name, value, True)


def unpublish(name: str) -> None:
    """Remove a published name. Programs that have looked it up keep their value.

    Parameters
    ----------
    name : str
        The name.
    """
    publish(None, name)


def send(value: Any, name: str) -> None:
    """Append a message to a queue.

    Parameters
    ----------
    value : object
        A Tessera array, or plain data: None, numbers, strings, bytes, dates and times, NumPy
        arrays, and lists, tuples, sets and dicts of these.
    name : str
        The name of the queue.
    """
    _core.post(_tickets.session(), name, value, False)


def _take(how: str, name: str, timeout: float | None) -> Any:
    home = _tickets.session()
    ticket = _tickets.Ticket(home, _core.ticket_open(home, how, name))
    try:
        _tickets.wait_for_any([ticket], timeout)
    finally:
        _core.ticket_cancel(ticket.handle)  # after Ctrl-C it would swallow the next message
    if ticket.cancel():
        raise TimeoutError(f"{how}: nothing arrived under the name {name!r} within {timeout} s")
    return ticket.outcome()


def lookup(name: str, timeout: float | None = None) -> Any:
    """Wait until a value is published under a name, and return it.

    Parameters
    ----------
    name : str
        The name.
    timeout : float, optional
        The maximum number of seconds to wait. By default there is no limit.

    Returns
    -------
    object
        The value.

    Raises
    ------
    TimeoutError
        If nothing is published in time.
    """
    return _take("lookup", name, timeout)


def receive(name: str, timeout: float | None = None) -> Any:
    """Wait for the next message of a queue, and remove it from the queue.

    Parameters
    ----------
    name : str
        The name of the queue.
    timeout : float, optional
        The maximum number of seconds to wait. By default there is no limit.

    Returns
    -------
    object
        The message.

    Raises
    ------
    TimeoutError
        If no message arrives in time.
    """
    return _take("receive", name, timeout)
