# SPDX-License-Identifier: Apache-2.0
"""The arguments of SLURMCluster that describe a job, with the defaults of dask-jobqueue."""

import dataclasses
import functools
import itertools
import math
import operator
import re
import shlex
from collections.abc import Mapping, Sequence
from typing import Any

from tessera._distributed.cluster.lifetime import SECTION, Lifetime
from tessera._distributed.slurm import commands
from tessera._runtime import settings
from tessera._runtime.clock import seconds_of
from tessera._runtime.programs import path_of
from tessera._util import shared_files
from tessera._util.warnings import warn
from tessera.utils import parse_bytes

RENAMED = {
    "env_extra": "job_script_prologue",
    "extra": "worker_extra_args",
    "header_skip": "job_directives_skip",
    "job_extra": "job_extra_directives",
    "project": "account",
}
# The one value of each that is supported, beside None.
FIXED = {"job_cls": None, "scheduler_cls": None, "worker_command": "distributed.cli.dask_worker"}
LISTS = ("job_directives_skip", "job_extra_directives", "job_script_prologue", "worker_extra_args")
LIFETIME_FLAGS = ("--lifetime", "--lifetime-stagger")
OWN_FLAGS = ("--name", "--scheduler-file", "--mpi", "--help", "--version", "--insecure")
LIMIT_FLAGS = ("--allow-path", "--allow-url")


def _configured(section: str) -> dict[str, Any]:
    """The section of the settings for jobs, without the names that no argument has."""
    found = settings.get(f"jobqueue.{section}") or {}
    if not isinstance(found, dict):
        raise ValueError(f"SLURMCluster: the setting jobqueue.{section} is not a mapping")
    names = {field.name for field in dataclasses.fields(Settings)}
    names |= {*RENAMED, *FIXED, "name", "scheduler_options", "shared_temp_directory"}
    usable = {key: value for key, value in found.items() if str(key).replace("-", "_") in names}
    unused = [key for key, value in found.items() if key not in usable and value is not None]
    settings.warn_of(f"jobqueue.{section}.{key}" for key in unused)
    return usable


def with_defaults(given: Mapping[str, Any], section: str) -> dict[str, Any]:
    """Arguments override the settings. None is no value."""
    settings.load()
    found: dict[str, Any] = {}
    general = {"local_directory": settings.get("temporary-directory")}
    for source in (general, _configured(section), given):
        for key, value in source.items():
            name = "job_name" if key == "name" else key.replace("-", "_")
            if value is not None and name in RENAMED:
                warn(f"SLURMCluster: {name} has been renamed to {RENAMED[name]}")
                found[RENAMED[name]] = source.get(RENAMED[name]) or value
            elif value is not None:
                found[name] = value
    for name, supported in FIXED.items():
        if found.pop(name, supported) != supported:
            raise NotImplementedError(f"SLURMCluster: the argument {name!r} is not supported")
    return found


@functools.cache
def _worker_flags() -> list[str]:
    text = commands.run([path_of("tessera-worker"), "--help"])
    return ["--worker-port", *re.findall(r"^  (--[a-z-]+)", text, re.MULTILINE)]


def _words(arguments: Sequence[Any]) -> list[str]:
    """dask-jobqueue joins the arguments with spaces, so one may hold a flag and its value."""
    words = []
    for argument in map(str, arguments):
        if re.match(r"--[\w-]+\s", argument):
            words += shlex.split(argument)
        else:
            words += argument.split("=", 1) if argument.startswith("--") else [argument]
    return words


def _usual_processes(cores: int) -> int:
    """As in Dask: one for each of a few cores, else the first divisor from the square root on."""
    return (
        next(n for n in range(math.isqrt(cores - 1) + 1, cores + 1) if cores % n == 0)
        if cores > 4
        else cores
    )


@dataclasses.dataclass
class Settings:
    """All of it is checked when the cluster is made, since a job may start hours later."""

    cores: int = 0
    memory: Any = 0  # becomes bytes
    processes: int = 0
    walltime: str = "00:30:00"
    queue: str | None = None
    account: str | None = None
    job_name: str = "tessera-worker"
    job_cpu: int | None = None
    job_mem: str | None = None
    job_extra_directives: Sequence[str] = ()
    job_directives_skip: Sequence[str] = ()
    job_script_prologue: Sequence[str] = ()
    shebang: str = "#!/usr/bin/env bash"
    python: str | None = None
    log_directory: str | None = None
    local_directory: str | None = None
    interface: str | None = None
    death_timeout: Any = 60
    drain_time: Any = None
    nanny: bool = True
    allow_pickle: bool | None = None
    worker_extra_args: Sequence[str] = ()

    def __post_init__(self) -> None:
        if not self.cores or not self.memory:
            raise ValueError(
                "SLURMCluster: give the cores and the memory of one job, as in "
                'SLURMCluster(cores=8, memory="24GB")'
            )
        for name in LISTS:
            if isinstance(getattr(self, name), str):
                raise TypeError(f"SLURMCluster: {name} must be a list of strings")
        self.cores, self.memory = operator.index(self.cores), parse_bytes(self.memory)
        self.processes = operator.index(self.processes) or _usual_processes(self.cores)
        if not 1 <= self.processes <= self.cores or self.memory < self.processes * 2**20:
            raise ValueError("SLURMCluster: each of the processes needs a core and some memory")
        self.walltime = str(self.walltime)
        self.wall_seconds = commands.seconds_of(self.walltime) or math.inf
        self.drain_time = seconds_of(self.drain_time)
        self.death_timeout = seconds_of(self.death_timeout)
        if self.log_directory is not None:
            self.log_directory = shared_files.absolute(self.log_directory)
        self._read_worker_arguments()

    def _read_worker_arguments(self) -> None:
        words = _words(self.worker_extra_args)
        for flag in (word for word in words if word.startswith("--")):
            if flag in OWN_FLAGS or flag not in (*LIFETIME_FLAGS, *_worker_flags()):
                raise NotImplementedError(
                    f"SLURMCluster: {flag} in worker_extra_args is not supported"
                )
        usual = Lifetime.of()
        if usual.restarts:
            warn(f"SLURMCluster: the setting {SECTION}.restart has no effect; use adapt()")
        times = dict(zip(LIFETIME_FLAGS, (usual.duration, usual.stagger), strict=True))
        while flag := next((word for word in words if word in times), ""):
            at = words.index(flag)
            times[flag] = seconds_of("".join(words[at + 1 : at + 2]) or flag)
            del words[at : at + 2]
        self.lifetime, self.stagger = times.values()
        is_limited = any(flag in words for flag in LIMIT_FLAGS)
        if is_limited and (self.allow_pickle or "--allow-pickle" in words):
            raise ValueError(
                "SLURMCluster: pickle cannot be combined with --allow-path or --allow-url, because "
                "pickled code can do whatever its user can"
            )
        self.allow_pickle = not is_limited if self.allow_pickle is None else self.allow_pickle
        self.worker_extra_args = words

    @classmethod
    def of(cls, given: Mapping[str, Any]) -> Settings:
        if unknown := sorted(given.keys() - {field.name for field in dataclasses.fields(cls)}):
            raise ValueError(f"SLURMCluster: got the unexpected keyword argument {unknown[0]!r}")
        return cls(**given)

    @property
    def threads(self) -> int:
        """Of one worker."""
        return self.cores // self.processes

    @property
    def worker_bytes(self) -> int:
        return int(self.memory // self.processes)

    @property
    def python_modules(self) -> list[str]:
        words = self.worker_extra_args
        return [name for flag, name in itertools.pairwise(words) if flag == "--python-module"]
