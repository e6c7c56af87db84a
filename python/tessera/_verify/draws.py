# SPDX-License-Identifier: Apache-2.0
"""Gives both runs the same random numbers where the program does not seed its generators.

A draw then needs no excuse, and results that do not depend on it are judged like any other. This
works for draws in the main thread. Tasks run in no fixed order, so their draws are only noticed.
"""

import collections
import functools
import hashlib
import os
import random
import sys
import threading
from collections.abc import Callable
from typing import Any

from tessera._util.imports import when_imported
from tessera._verify import calls

GENERATORS_MAX = 100  # the newest ones are watched
SOURCES = ("numpy", "random")
TASK_THREADS = "Dask-Default-Threads"  # of workers in this process, which run between the calls


def _hash_of(*items: object) -> str:
    return hashlib.blake2b(repr(items).encode(), digest_size=16).hexdigest()


def _replace(module: Any, name: str, function: Callable[..., Any]) -> None:
    functools.update_wrapper(function, getattr(module, name))
    function.__module__, function.__qualname__ = module.__name__, name  # for pickle
    setattr(module, name, function)


def _state_of(generator: Any) -> str:
    """Return enough of the state of a bit generator to notice that it was used."""
    state = generator.state["state"]
    return repr((int(state["key"][0]), state["pos"]) if "pos" in state else state)


def _is_in_program() -> bool:
    return calls.user_site() is not None and not calls.is_trial()


def _is_direct() -> bool:
    """Whether the user's code itself has called into the module `random`."""
    return next((name for name, _ in calls.callers() if name != "random"), None) == ""


class Draws:
    """The random generators of NumPy and of Python in one run."""

    def __init__(self, seed: int) -> None:
        self.digest = _hash_of()  # of the draws outside of observed calls, up to the last check
        self._seed, self._pid, self._lock = seed, os.getpid(), threading.RLock()
        self._seeds_given: collections.Counter[Any] = collections.Counter()
        self._states: dict[Any, str] = {}  # of NumPy's bit generators
        self._global: Any = None
        self._has_task_drawn = self._has_python_seed = False
        when_imported("numpy.random", self._share_numpy)
        self._share_python()

    def _is_repeatable(self) -> bool:
        """Whether a draw happens at the same point of both runs. Note the program's other draws."""
        if os.getpid() != self._pid or calls.is_trial():  # forked children must not draw alike
            return False
        if threading.current_thread() is threading.main_thread() and calls.user_site():
            return True
        self._has_task_drawn |= calls.is_called_by_program(["importlib"])
        return False

    def _next_seed(self) -> int:
        """Libraries are imported at other times in each run, so each caller has its own seeds."""
        site, frame = (
            calls.user_site(),
            next(x for name, x in calls.callers() if name not in SOURCES),
        )
        key = site and site.line, frame.f_globals.get("__name__")
        self._seeds_given[key] += 1
        return int(_hash_of(self._seed, key, self._seeds_given[key]), 16)

    def _watch(self, generator: Any) -> None:
        with self._lock:
            self._states[generator] = _state_of(generator)
            if len(self._states) > GENERATORS_MAX:
                del self._states[next(x for x in self._states if x is not self._global)]

    def _share_numpy(self) -> None:
        module: Any = sys.modules["numpy.random"]
        usual_generator, usual_entropy = module.default_rng, module.bit_generator.randbits

        def entropy(bits: int) -> int:
            return self._next_seed() if self._is_repeatable() else int(usual_entropy(bits))

        def default_rng(seed: Any = None) -> Any:
            generator = usual_generator(seed)
            if seed is None and os.getpid() == self._pid and _is_in_program():
                self._watch(generator.bit_generator)
            return generator

        _replace(module.bit_generator, "randbits", entropy)
        _replace(module, "default_rng", default_rng)
        module.seed(divmod(self._seed, 2**32))
        self._global = module.mtrand._rand._bit_generator
        self._watch(self._global)

    def _python_seed(self, given: Any) -> Any:
        is_shared = given is None and _is_direct() and self._is_repeatable()
        return self._next_seed() if is_shared else given

    def _share_python_draws(self, own: random.Random) -> None:
        def shared(name: str, usual: Callable[..., Any]) -> Callable[..., Any]:
            def draw(*args: Any, **keywords: Any) -> Any:
                if not self._has_python_seed and _is_direct() and self._is_repeatable():
                    return getattr(own, name)(*args, **keywords)
                return usual(*args, **keywords)

            return draw

        for name in random.__all__:
            if hasattr(own, name) and name not in ("seed", "getstate", "setstate"):
                _replace(random, name, shared(name, getattr(random, name)))

    def _share_python(self) -> None:
        """Libraries also draw from `random`, so the program's own calls get another generator.

        That ends as soon as anything sets the state of the usual one.
        """
        own = random.Random(self._seed)
        usual_seed, usual_get, usual_set = random.seed, random.getstate, random.setstate
        usual_method = random.Random.seed

        def seed(a: Any = None, version: int = 2) -> None:
            usual_seed(self._python_seed(a), version)
            self._has_python_seed |= a is not None or _is_direct()

        def getstate() -> Any:
            if not self._has_python_seed and _is_direct() and self._is_repeatable():
                setstate(own.getstate())
            return usual_get()

        def setstate(state: Any) -> None:
            usual_set(state)
            self._has_python_seed = True

        @functools.wraps(usual_method)
        def seed_method(generator: random.Random, a: Any = None, version: int = 2) -> None:
            usual_method(generator, self._python_seed(a), version)

        usual_seed(self._seed + 1)  # for the draws that libraries make on behalf of the program
        self._share_python_draws(own)
        for function in seed, getstate, setstate:
            _replace(random, function.__name__, function)
        random.Random.seed = seed_method  # type: ignore[assignment, method-assign]

    def _changes(self) -> list[tuple[str, str]]:
        states = {generator: _state_of(generator) for generator in self._states}
        before, self._states = self._states, states
        return [(before[x], state) for x, state in states.items() if state != before[x]]

    def check_program(self) -> None:
        """Add the draws since the last check to the digest. Call this before an observed call."""
        with self._lock:
            if changes := self._changes():
                self.digest = _hash_of(self.digest, changes)
                self._has_task_drawn |= any(TASK_THREADS in x.name for x in threading.enumerate())

    def have_tasks_drawn(self) -> bool:
        """Whether tasks have drawn since this was last asked. Ask after an observed call."""
        with self._lock:
            has_drawn, self._has_task_drawn = bool(self._changes()) or self._has_task_drawn, False
        return has_drawn
