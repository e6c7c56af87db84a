# SPDX-License-Identifier: Apache-2.0
"""What a child of pool.py runs, and the messages between it and its parent.

A message is a pickle and its out-of-band buffers. Their number and their sizes precede them.
"""

import contextlib
import io
import multiprocessing
import os
import pickle
import select
import socket
import struct
import sys
import threading
from collections.abc import Callable
from typing import Any

from tessera._serialize import failures, pickling

Message = list[Any]


def packed(value: Any) -> Message:
    """Return a message with `value`. It shares the memory of large arrays."""
    file, buffers = io.BytesIO(), list[pickle.PickleBuffer]()
    file.write(pickling.header())
    pickling.pickler_class()(file, 5, buffers.append).dump(value)
    return [file.getvalue(), *(buffer.raw() for buffer in buffers)]


def send(channel: socket.socket, message: Message) -> None:
    sizes = struct.pack(f"{len(message) + 1}Q", len(message), *map(len, message))
    for part in filter(len, (sizes, *message)):
        channel.sendall(part, socket.MSG_NOSIGNAL)


def _read(channel: socket.socket, size: int) -> bytearray:
    rest = memoryview(data := bytearray(size))
    while rest:
        if (count := channel.recv_into(rest, 0, socket.MSG_WAITALL)) == 0:
            raise EOFError
        rest = rest[count:]
    return data


def receive(channel: socket.socket) -> Message:
    """Return the next message. Raises EOFError if the other side has gone."""
    (count,) = struct.unpack("Q", _read(channel, 8))
    return [_read(channel, size) for size in struct.unpack(f"{count}Q", _read(channel, 8 * count))]


def prepare(argv: list[str], authkey: bytes, initializer: Callable[[], Any] | None) -> None:
    """The first call of a child. With the key, it can use the locks of its parent's managers."""
    multiprocessing.current_process().authkey = authkey
    sys.argv[:] = argv
    if initializer is not None:
        initializer()


def _answer(message: Message) -> Message:
    try:
        function, args, keywords = pickling.loads(message[0], apart=message[1:])
        message.clear()
        return packed((function(*args, **keywords), None))
    except BaseException as error:
        return packed((None, failures.describe(error)))
    finally:
        for stream in (sys.stdout, sys.stderr):
            with contextlib.suppress(Exception):  # the task has closed or replaced it
                stream.flush()


def _end_with_parent(channel: socket.socket, is_busy: threading.Event) -> None:
    poll = select.poll()
    poll.register(channel, select.POLLRDHUP)
    poll.poll()
    is_busy.wait()  # an idle child exits normally
    os._exit(1)


def serve(descriptor: int) -> None:
    """Answer calls until the parent closes its socket."""
    channel, is_busy = socket.socket(fileno=descriptor), threading.Event()
    channel.set_inheritable(False)
    threading.Thread(target=_end_with_parent, args=(channel, is_busy), daemon=True).start()
    with contextlib.suppress(EOFError, ConnectionError):
        while True:
            message = receive(channel)
            is_busy.set()
            message = _answer(message)
            is_busy.clear()
            send(channel, message)
            message.clear()
