# SPDX-License-Identifier: Apache-2.0
"""Results that stay objects in the process that made them.

Such a result travels as a token. The queue sends the calls that take it here, and says when nobody
has the token any more. The object is pickled only if another process asks for it (exports.py), or
if it has to be spilled, which stores it as an array of bytes.

A worker that runs calls on its own threads keeps all but the smallest results in this way. A runner
may be killed with its call, so it keeps only those that cannot be pickled.
"""

import contextlib
import itertools
import marshal
import os
import threading
import time
from collections import OrderedDict
from collections.abc import Iterator, Sequence
from typing import Any

from tessera import _core
from tessera._distributed.calls import exports, payloads, sizes, threads
from tessera._distributed.calls.cache import runner_bytes
from tessera._distributed.calls.packs import Packer
from tessera._runtime import tickets
from tessera._serialize import failures
from tessera._serialize.values import PersistedArray

ABSENT = object()
PINNED, ACTOR = (
    2**64 - 1,
    2**64 - 2,
)  # the sizes of objects that cannot move (scheduler/wire/note.h)
SMALL_BYTES = 2**11  # of a pickle that travels through the scheduler rather than stay here
OVERESTIMATE = 8  # by which the size of small objects may exceed that of their pickles
LOOK_BYTES, LOOK_SECONDS = 2**20, 0.2  # after which the memory is looked at again
LINGER_SECONDS = 2.0  # for which an export waits for further requests
# Objects are spilled beyond the first share of the memory limit, down to the second.
OBJECT_SHARES, PROCESS_SHARES = (0.35, 0.25), (0.6, 0.5)


class Entry:
    """An object, its pickle, or both."""

    __slots__ = ("exported", "is_copy", "is_pinned", "payload", "size", "value")

    def __init__(self, value: Any, size: int, is_copy: bool, is_pinned: bool) -> None:
        self.value, self.size = value, size
        self.payload: Any = None
        self.exported = 0.0  # when that was last asked for
        self.is_copy = is_copy  # another process is responsible for it
        self.is_pinned = is_pinned


class _Table:
    def __init__(self) -> None:
        self.entries: dict[int, Entry] = {}
        self.spillable = OrderedDict[int, Entry]()  # the least recently used first
        self.spillable_bytes = 0
        self.exported: dict[int, Entry] = {}  # which have both forms
        self.lock, self.spilling = threading.Lock(), threading.Lock()
        self.serials: Iterator[int] = itertools.count()
        self.prefix: int = -1 - int.from_bytes(os.urandom(4)) // 2
        self.added_bytes = 0  # since the last look at the memory
        self.is_served = False

    def unlist(self, token: int) -> None:
        """Note that spilling an entry would free nothing. The caller has the lock."""
        if (entry := self.spillable.pop(token, None)) is not None:
            self.spillable_bytes -= entry.size


_table = _Table()


def _drop_released() -> None:
    while True:
        for token in _core.released_objects():
            _forget(token)


def _forget(token: int) -> None:
    with _table.lock:
        dropped = _table.entries.pop(token, None), _table.exported.pop(token, None)
        _table.unlist(token)
    del dropped  # its destructor runs without the lock


def _drop_old_exports() -> None:
    with _table.lock:
        for token, entry in list(_table.exported.items()):
            if time.monotonic() > entry.exported + LINGER_SECONDS:
                entry.payload = entry.payload if entry.value is ABSENT else None
                del _table.exported[token]


def _tend() -> None:
    while True:
        time.sleep(LOOK_SECONDS)
        _drop_old_exports()
        if _table.spillable:
            with contextlib.suppress(OSError, RuntimeError, MemoryError):  # a call will report it
                _make_room()


def _add(token: int, entry: Entry, announced_size: int) -> None:
    with _table.lock:
        _table.entries[token] = entry
        _table.unlist(token)
        if not entry.is_pinned:
            _table.spillable[token] = entry
            _table.spillable_bytes += entry.size
        _table.added_bytes += entry.size
        was_served, _table.is_served = _table.is_served, True
    _core.hold_object(token, announced_size)
    if not was_served:
        threads.get_worker()._add_service(exports.NAME, _export)
        for work in _drop_released, _tend:
            threading.Thread(target=work, name="tessera-objects", daemon=True).start()
    if _table.added_bytes >= LOOK_BYTES:
        _make_room()


def _new_token() -> int:
    return _table.prefix << exports.SERIAL_BITS | next(_table.serials) % (1 << exports.SERIAL_BITS)


def keep(value: Any, size: int, *, is_pinned: bool = False) -> payloads.Packed:
    """Keep a result of the current call here, and return its payload."""
    token = _new_token()
    _add(token, Entry(value, size, False, is_pinned), PINNED if is_pinned else size)
    return payloads.Packed((PersistedArray.of_object(token), size, []))


def keep_actor(value: Any) -> PersistedArray:
    """Keep an object that never leaves. Calls that only refer to it may run anywhere."""
    _add(token := _new_token(), Entry(value, 1, False, True), ACTOR)
    return PersistedArray.of_object(token)


def keep_copy(token: int, value: Any, *, is_lasting: bool = False) -> None:
    """Keep a result that was made elsewhere. Unless it `is_lasting`, it goes if memory is short."""
    if (entry := _table.entries.get(token)) is not None:
        entry.is_copy = entry.is_copy and not is_lasting
    else:
        size = sizes.size_of(value)
        _add(token, Entry(value, size, not is_lasting, False), size)


def drop(token: int) -> None:
    """Give up an object that another process has taken over."""
    _forget(token)
    _core.hold_object(token, 0)


def has(token: int) -> bool:
    return token in _table.entries


def find(token: int) -> tuple[Any, Any]:
    """Return the object and the payload of a token. Either may be missing: ABSENT, and None."""
    with _table.lock:
        if (entry := _table.entries.get(token)) is None:
            return ABSENT, None
        if token in _table.spillable:
            _table.spillable.move_to_end(token)
        return entry.value, entry.payload


def movable() -> dict[int, int]:
    """Return the sizes, by token, of the results that would be lost with this process."""
    with _table.lock:
        own = ((token, x) for token, x in _table.entries.items() if not (x.is_copy or x.is_pinned))
        return {token: entry.size for token, entry in own if token < 0}


def disown(tokens: Sequence[int], *, has_failed: bool) -> None:
    """These results were given to another process. If that failed, those that can are tried again."""
    with _table.lock:
        entries = [_table.entries[token] for token in tokens if token in _table.entries]
    if not has_failed or not any(entry.is_pinned for entry in entries):
        for entry in entries:
            entry.is_copy = True


def packed(value: Any, inline_max: int, *, prefers_object: bool) -> Any:
    """Return the payload of a result. Only a pickle of up to `inline_max` bytes is part of it."""
    if payloads.is_scalar(value) or type(value) in (payloads.Parts, payloads.Packed):
        return value
    size = sizes.size_of(value) if prefers_object else 0
    if size > OVERESTIMATE * inline_max:
        return keep(value, size)
    try:
        return payloads.pack(
            value, tickets.session, inline_max=inline_max, stores=not prefers_object
        )
    except payloads.TooLarge as failure:
        return keep(value, max(size, failure.size))
    except payloads.Unpicklable:
        return keep(value, max(size, 1), is_pinned=True)


def _described(value: Any, error: Exception) -> list[bytes]:
    error.add_note(
        f"This {type(value).__name__} cannot be pickled, so only calls in the process that made it "
        f"({os.getpid()} of worker {threads.get_worker().name}) can use it."
    )
    return [marshal.dumps(failures.describe(error))]


def _pickles(entries: dict[int, Entry], inline_max: int) -> dict[int, Any]:
    """Return the payloads of entries. For one that cannot be pickled, that is its error in a list."""
    packer, made = Packer(), dict[int, Any]()
    for token, entry in entries.items():
        with _table.lock:
            value, made[token] = entry.value, entry.payload
        try:
            if made[token] is None:
                packer.add_payload(made, token, payloads.pack(value, tickets.session))
        except payloads.Unpicklable as failure:
            entry.is_pinned, made[token] = True, _described(value, failure.error)
    packer.close(inline_max)
    return made


def _is_stranded(entry: Entry) -> bool:
    """Whether an object cannot leave this process, and no call can come to it any more."""
    return entry.is_pinned and threads.get_worker()._is_leaving()


def _is_lost(entry: Entry) -> bool:
    """A spilled object may have been stored on another worker."""
    arrays = payloads.arrays_of(entry.payload) if entry.value is ABSENT else []
    return _is_stranded(entry) or any(
        payloads.is_lost(tickets.session(), array) for array in arrays
    )


def _export(label: str, wanted: Sequence[PersistedArray], wants_pickles: bool) -> list[Any]:
    entries = {x.token: entry for x in wanted if (entry := _table.entries.get(x.token)) is not None}
    if not wants_pickles:
        return [(x.token in entries and not _is_lost(entries[x.token])) or None for x in wanted]
    try:
        made = _pickles(entries, payloads.INLINE_BYTES_MAX)
    except ConnectionError, TimeoutError:  # no worker is left that could store them
        made = {}
    for token, payload in made.items():
        if _is_stranded(entries[token]):
            made[token] = None
        elif type(payload) is list:
            _core.hold_object(token, PINNED)
        elif payloads.is_stored(payload):
            with _table.lock:
                entries[token].payload, entries[token].exported = payload, time.monotonic()
                _table.exported[token] = entries[token]
    return [made.get(one.token) for one in wanted]


def _surplus(held: int) -> float:
    """Return how many bytes of objects have to go."""
    limit, surplus = runner_bytes(), 0.0
    if held > OBJECT_SHARES[0] * limit:
        surplus = held - OBJECT_SHARES[1] * limit
    if held > 0 and min(sizes.private_bytes(), limit) > PROCESS_SHARES[0] * limit:
        surplus = max(surplus, sizes.trimmed_bytes() - PROCESS_SHARES[1] * limit)
    return surplus


def _least_recent(size: float) -> dict[int, Entry]:
    """Return the entries that were used least recently, and that take `size` bytes together."""
    chosen = {}
    with _table.lock:
        for token, entry in _table.spillable.items():
            if size <= 0:
                break
            chosen[token] = entry
            size -= entry.size
    return chosen


def _make_room() -> None:
    """Spill the objects that were used least recently. Calls that add more wait for that."""
    with _table.spilling:
        _table.added_bytes = 0
        chosen = _least_recent(_surplus(_table.spillable_bytes))
        for token in [token for token, entry in chosen.items() if entry.is_copy or token >= 0]:
            _forget(token)  # it is stored elsewhere
            del chosen[token]
        for token, payload in _pickles(chosen, 0).items():
            value = chosen[token].value
            with _table.lock:
                _table.unlist(token)
                if type(payload) is not list:
                    chosen[token].value, chosen[token].payload = ABSENT, payload
            del value  # its destructor runs without the lock
