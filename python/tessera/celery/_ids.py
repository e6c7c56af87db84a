# SPDX-License-Identifier: Apache-2.0
"""Task ids. The queue knows a task by a number of 64 bits, and Celery by any text.

An id that is made here is a UUID that contains a random number. Any other id is hashed. C and
the command `tessera` write the number as 16 hexadecimal digits.
"""

import array
import contextlib
import hashlib
import os
import re

_CHECK = 0x9E3779B97F4A7C15
_unused: list[int] = []
os.register_at_fork(after_in_child=_unused.clear)


def new_number() -> int:
    """Return a random number, so that one id tells nothing about another."""
    while True:
        try:
            return _unused.pop()
        except IndexError:
            _unused.extend(filter(None, array.array("Q", os.urandom(4096))))


def text_of(number: int) -> str:
    own, check = f"{number:016x}", f"{number * _CHECK % 2**64:016x}"
    return f"{own[:8]}-{own[8:12]}-4{check[:3]}-8{check[3:6]}-{check[6:14]}{own[12:]}"


def number_of(text: str) -> int:
    with contextlib.suppress(ValueError):
        number = int(text[:8] + text[9:13] + text[32:36], 16)
        if number > 0 and text_of(number) == text:
            return number
    digest = hashlib.blake2b(text.encode(errors="surrogatepass"), digest_size=8).digest()
    return int.from_bytes(digest, "little") or 1


def of_function(number: int) -> int:
    """Return the number by which the queue knows a call in the queue FUNCTIONS.

    It differs from the number in the id, so whoever opens that id learns that the result is bare.
    """
    return number ^ (2**64 - 1) or number


def number_in_hex(text: str) -> int:
    """Return the number in an id as C writes it, or 0 if this is no such id."""
    return int(text, 16) if re.fullmatch("[0-9a-f]{16}", text) else 0


def uuid() -> str:
    """Generate a new task ID.

    Returns
    -------
    str
        A random ID in the format of a UUID.
    """
    return text_of(new_number())
