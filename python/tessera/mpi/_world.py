# SPDX-License-Identifier: Apache-2.0
"""How this process becomes a rank, and how it stops being one.

Each rank sends its card to rank 0 through the scheduler, and gets those of all ranks back. All
later messages go from rank to rank. The launchers share a room of marks (scheduler/cli/launch.h),
which tells of ranks that end without sending a card.
"""

import atexit
import contextlib
import json
import os
import subprocess
import sys
from collections.abc import Callable
from typing import Any, NoReturn

from tessera import _core, _ranks
from tessera._runtime import tickets
from tessera._runtime.programs import path_of
from tessera._util import shared_files
from tessera.mpi._constants import ERR_OTHER
from tessera.mpi._errors import Error

# Variables of launchers that do not tell the number of ranks.
_UNKNOWN_LAUNCHERS = ("PMIX_RANK", "PMI_ID", "PALS_RANKID")


class _AfterHandlers:
    """Calls a function after all handlers of atexit, which drops its arguments only then."""

    def __init__(self, function: Callable[[], None]) -> None:
        self._function = function
        atexit.register(id, self)

    def __del__(self) -> None:
        self._function()


class World:
    def __init__(self) -> None:
        self.rank, self.size, self._launcher = _ranks.launcher()
        self.is_initialized = self.is_finalized = self.is_insecure = False
        self.hosts: list[str] = []
        self._file = ""
        self._trouble: str | None = None
        self._attendant: subprocess.Popen[bytes] | None = None
        environment = os.environ
        if "TESSERA_LAUNCH" in environment and self._launcher in (
            "",
            environment.get("TESSERA_LAUNCHER"),
        ):
            self.rank, self.size = (
                int(environment["TESSERA_RANK"]),
                int(environment["TESSERA_RANKS"]),
            )
            self._file = environment["TESSERA_LAUNCH"]
            if (
                self.size > 1
                and int(environment.get("TESSERA_RANK_PID", os.getpid())) != os.getpid()
            ):
                self._disown()
        elif self.size == 0:
            self.size = 1
            for name in set(_UNKNOWN_LAUNCHERS) & set(environment):
                raise Error(
                    ERR_OTHER,
                    f"{name} is set, but the number of ranks is not: start the program with "
                    "tessera launch -n, mpirun or srun",
                )

    def failure(self) -> Error | None:
        """Why this process cannot communicate at all."""
        text = self._trouble or _ranks.failure()
        return None if text is None else Error(ERR_OTHER, text)

    def join(self) -> None:
        if self.is_initialized:
            return
        self.is_initialized = True
        self.hosts = [""] * self.size
        if self._trouble is not None:
            return
        os.register_at_fork(after_in_child=self._disown)
        _AfterHandlers(self._flush)
        if self.size > 1 and not self._file:
            self._attach()
        try:
            self._link()
        except (OSError, RuntimeError) as error:
            self._trouble = f"rank {self.rank} could not join its launch: {error}"
            _ranks.leave(False)

    def finalize(self) -> None:
        self._flush()
        _ranks.leave(True)
        self.is_finalized = True

    def abort(self, code: int) -> NoReturn:
        for stream in (sys.stdout, sys.stderr):
            with contextlib.suppress(Exception):
                stream.flush()
        with contextlib.suppress(OSError):
            os.write(2, f"tessera.mpi: rank {self.rank} called Abort({code})\n".encode())
        code = code % 256 or int(code != 0)
        self._mark("abort", bytes([code]))
        os._exit(code)

    def _flush(self) -> None:
        while not _ranks.flush():
            pass

    def _disown(self) -> None:
        _ranks.disown()
        self._trouble = f"this process is a child of rank {self.rank}, and cannot communicate"

    def _mark(self, name: str, content: bytes = b"") -> None:
        if self._file:
            with contextlib.suppress(OSError), open(f"{self._file}.ranks/{name}", "wb") as mark:
                mark.write(content)

    def _attach(self) -> None:
        """Starts the launcher that mpirun or srun has not."""
        words = [path_of("tessera"), "launch", "--attach", "--", *(sys.argv[:1] or [""])]
        self._attendant = subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE)
        assert self._attendant.stdout is not None
        with self._attendant.stdout as output:
            self._file = os.fsdecode(output.readline().rstrip(b"\n"))
        if not self._file:
            raise Error(ERR_OTHER, f"rank {self.rank} of {self.size} has not found the other ranks")
        _ranks.set_attendant(self._attendant.pid)
        self._attendant.returncode = 0  # the extension waits for it at exit
        os.environ.update(
            TESSERA_LAUNCH=self._file,
            TESSERA_LAUNCHER=self._launcher,
            TESSERA_RANK=str(self.rank),
            TESSERA_RANKS=str(self.size),
        )

    def _link(self) -> None:
        file = os.fsencode(self._file) if self.size > 1 else b""
        *card, self.is_insecure = _ranks.open(file, self.rank, self.size)
        if self.size > 1:
            os.environ["TESSERA_RANK_PID"] = str(os.getpid())
            self._mark("mpi")
            shares = os.environ.get("TESSERA_MPI_SHARED_MEMORY") != "0"
            for rank, other in enumerate(self._exchange([*card, shares])):
                if other is None:
                    continue
                token, self.hosts[rank], near, far, shares_too = other
                is_near = shares and shares_too and self.hosts[rank] == card[1]
                if rank != self.rank:
                    _ranks.link(rank, token, os.fsencode(near if is_near else far), is_near)
        _ranks.begin()

    def _exchange(self, card: list[Any]) -> list[Any]:
        """The card of each rank, or None for one that has ended without it."""
        with contextlib.closing(_core.Session(self._file)) as session:
            if self.rank != 0:
                _core.post(session, f"mpi/card/{self.rank}", json.dumps(card), False)
                cards: list[Any] | None = self._receive(session, f"mpi/cards/{self.rank}", 0)
                if cards is None:
                    raise RuntimeError("rank 0 has ended without taking part")
                return cards
            others = range(1, self.size)
            cards = [card, *(self._receive(session, f"mpi/card/{rank}", rank) for rank in others)]
            table = json.dumps(cards)
            for rank in others:
                _core.post(session, f"mpi/cards/{rank}", table, False)
            return cards

    def _receive(self, session: _core.Session, name: str, sender: int) -> Any:
        ticket = tickets.Ticket(session, _core.ticket_open(session, "receive", name))
        while not tickets.wait_for_any([ticket], tickets.SLICE_SECONDS):
            if (failure := _ranks.failure()) is not None:
                raise RuntimeError(failure)
            if shared_files.exists(f"{self._file}.ranks/ended-{sender}") and ticket.cancel():
                return None
        return json.loads(ticket.outcome())


WORLD = World()
