# SPDX-License-Identifier: Apache-2.0
"""The calls that SpecCluster, Adaptive and the runners make to a scheduler."""

import asyncio
import collections
import contextlib
import pickle
from types import SimpleNamespace
from typing import Any, Self

from tessera._distributed import keys
from tessera._distributed.client import tunnel
from tessera._distributed.client.lifecycle import ALL_ENTRIES, _spare, _still_there
from tessera._distributed.client.questions import Ask, Questions, log_entries
from tessera._distributed.cluster import demand, launching
from tessera._distributed.cluster.base import START_SECONDS
from tessera._distributed.cluster.launching import ANSWER_SECONDS, in_thread
from tessera._distributed.status import held_bytes
from tessera._runtime import clock

__all__ = ["rpc"]

WATCH_SECONDS = 0.25
HANDOVER_SECONDS = 60.0  # for which a launcher is kept from killing workers that hold chunks

Row = dict[str, Any]


class _WorkerChanges:
    """The stream of `subscribe_worker_status`: the scheduler's identity, and then the changes."""

    def __init__(self, scheduler: rpc) -> None:
        self._scheduler, self._is_closed = scheduler, False
        self._known: dict[str, Row] | None = None

    async def write(self, message: Row) -> None:
        if message["op"] != "subscribe_worker_status":
            raise NotImplementedError(f"rpc: Tessera's scheduler has no stream {message['op']!r}")

    async def read(self) -> Any:
        if self._known is None:
            identity = await self._scheduler.identity()
            self._known = dict(identity["workers"])
            return identity
        while True:
            await asyncio.sleep(WATCH_SECONDS)
            if self._is_closed or self._scheduler._has_ended():
                raise ConnectionError("the stream is closed")
            with contextlib.suppress(OSError):  # the network may come back
                identity = await self._scheduler.identity()
                before, self._known = self._known, identity["workers"]
                gone = {key: row for key, row in before.items() if key not in identity["workers"]}
                # A cluster may have forgotten these already, and removes only what it knows.
                present = identity | {"workers": gone | identity["workers"]}
                return [("add", present), *(("remove", address) for address in gone)]

    async def close(self) -> None:
        self._is_closed = True


class rpc:
    """A scheduler, whose methods are coroutines."""

    def __init__(
        self, arg: Any = None, *, connection_args: Any = None, timeout: Any = None
    ) -> None:
        self.address = "tcp://{}:{}".format(*arg) if isinstance(arg, tuple) else str(arg)
        self._timeout = clock.seconds_of(timeout or START_SECONDS)
        self._place, self._is_terminated = "", False
        self._metadata: dict[tuple[str, ...], Any] = {}

    async def _located(self) -> str:
        if not keys.read(self._place) and not self._has_ended():
            self._place = await in_thread(tunnel.with_keys, self.address, self._timeout)
        if self._has_ended():
            raise ConnectionError(f"the scheduler at {self.address} has ended")
        return self._place

    def _has_ended(self) -> bool:
        return self._is_terminated or (keys.KEYS_IN in self._place and not keys.read(self._place))

    async def _status(self) -> Row:
        return dict(await in_thread(launching.status_at, await self._located()))

    async def _ask(self, what: Ask, rows: list[Row], number: int = 0) -> Any:
        questions = Questions("rpc", await self._located(), ANSWER_SECONDS)
        return await in_thread(questions.ask_workers, what, rows, number)

    async def _rows(self) -> list[Row]:
        return list((await self.identity())["workers"].values())

    async def identity(self, n_workers: int = -1) -> Row:
        return launching.identity_of(await self._status(), n_workers)

    async def live_comm(self) -> _WorkerChanges:
        return _WorkerChanges(self)

    async def get_metadata(self, keys: list[str], default: Any = None) -> Any:
        """A cluster manager stores its name here. It is not shared with other processes."""
        return self._metadata.get(tuple(keys), default)

    async def set_metadata(self, keys: list[str], value: Any = None) -> None:
        self._metadata[tuple(keys)] = value

    async def get_logs(self) -> Any:
        questions = Questions("get_logs", await self._located(), ANSWER_SECONDS)
        answer = await in_thread(lambda: questions.ask(Ask.SCHEDULER_LOG, number=ALL_ENTRIES))
        return log_entries(answer)

    async def worker_logs(self, workers: Any = None) -> Row:
        rows = [row for row in await self._rows() if workers is None or row["address"] in workers]
        answers = await self._ask(Ask.WORKER_LOG, rows, ALL_ENTRIES)
        return {address: log_entries(answer) for address, answer in answers.items()}

    async def adaptive_target(self, target_duration: Any = None) -> int:
        return demand.workers_for(await self._status(), clock.seconds_of(target_duration or "5s"))

    async def workers_to_close(
        self, key: Any = None, attribute: str = "address", **bounds: Any
    ) -> list[Any]:
        """Choose idle workers. Those with the same `key` are chosen together, or not at all."""
        rows = [row for row in await self._rows() if row["state"] != "draining"]
        key = pickle.loads(key) if isinstance(key, bytes) else key  # from Adaptive, in this process
        groups = collections.defaultdict(list)
        for row in sorted(rows, key=held_bytes):
            groups[key(SimpleNamespace(**row)) if key else row["address"]].append(row)
        count, chosen = len(_spare(rows, **bounds)), list[Row]()
        for group in groups.values():
            if len(chosen) + len(group) <= count and not any(map(demand.is_busy, group)):
                chosen += group
        return [row[attribute] for row in chosen]

    async def retire_workers(
        self,
        workers: Any = None,
        names: Any = None,
        remove: bool = True,
        close_workers: bool = True,
        **bounds: Any,
    ) -> Row:
        """Retire workers by address, by name, or by the name of their job, which lacks a suffix."""
        if not remove:
            raise NotImplementedError("retire_workers: remove=False is not supported")
        given = workers if names is None else names
        wanted = set(map(str, await self.workers_to_close(**bounds) if given is None else given))
        chosen = []
        with contextlib.suppress(ConnectionError):  # the launcher must still cancel its jobs
            rows, end = await self._rows(), clock.now() + HANDOVER_SECONDS
            jobs = wanted - {str(row["name"]) for row in rows}
            for row in rows:
                name = str(row["name"])
                if wanted & {name, row["address"]} or name.rpartition("-")[0] in jobs:
                    chosen.append(row)
            await self._ask(Ask.RETIRE, chosen)
            while clock.now() < end:
                leaving = _still_there(rows := await self._rows(), chosen)
                if len(leaving) == len(rows) or not any(map(held_bytes, leaving)):
                    break
                await launching.pause()
        return {row["address"]: row for row in chosen}

    async def terminate(self) -> None:
        place, self._is_terminated = self._place or keys.locate(self.address), True
        await in_thread(launching.shut_down, place or "")

    async def close_rpc(self) -> None:
        """Each call has its own connection, so there is nothing to close."""

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *unused: object) -> None:
        await self.close_rpc()

    def __getattr__(self, name: str) -> Any:
        raise AttributeError(f"rpc: Tessera's scheduler has no handler {name!r}")
