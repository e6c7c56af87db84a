# SPDX-License-Identifier: Apache-2.0
"""The script of a job. It names the cluster's connection file, and contains no key."""

import getpass
import math
import os
import re
import shlex
import sys

from tessera._distributed.cluster.base import call_flags
from tessera._distributed.slurm.settings import Settings

VARIABLE = re.compile(r"(\$[A-Za-z_]\w*|\$\{[A-Za-z_]\w*(?::-[\w/.-]*)?\})", re.ASCII)
LOG_BYTES_MAX = 600


def _word(text: object) -> str:
    """Quote a word for the shell, but for its variables: "$TMPDIR" means that of the job."""
    parts = VARIABLE.split(os.fspath(text) if isinstance(text, os.PathLike) else str(text))
    quoted = (f'"{part}"' if i % 2 else part and shlex.quote(part) for i, part in enumerate(parts))
    return "".join(quoted) or "''"


def _value(name: str, value: object) -> str:
    """Quote a value for sbatch, which reads quotes as the shell does, but not backslashes."""
    if not str(value).isprintable() or "\\" in str(value):
        raise ValueError(f"SLURMCluster: {name}={value!r} has a backslash or a control character")
    return shlex.quote(str(value))


def _size(count: int) -> str:
    """Round up to the largest of Slurm's units that there is one of."""
    power = 3 if count >= 2**30 else 2
    return f"{-(-count // 1024**power)}{' KMG'[power]}"


def header(job: Settings) -> str:
    """The directives, in the order of dask-jobqueue."""
    lines = [f"-J {_value('job_name', job.job_name)}"]
    if job.log_directory is not None:
        stem = f"{job.log_directory}/{job.job_name}".replace("%", "%%")
        lines += [
            f"-{end[0]} {_value('log_directory', f'{stem}-%J.{end}')}" for end in ("err", "out")
        ]
    lines += [] if job.queue is None else [f"-p {_value('queue', job.queue)}"]
    lines += [] if job.account is None else [f"-A {_value('account', job.account)}"]
    lines += ["-n 1", f"--cpus-per-task={int(job.job_cpu or job.cores)}"]
    lines += [
        f"--mem={_size(job.memory) if job.job_mem is None else _value('job_mem', job.job_mem)}"
    ]
    lines += [f"-t {job.walltime}"]
    usual = [f"#SBATCH {line}" for line in lines]
    kept = [line for line in usual if not any(part in line for part in job.job_directives_skip)]
    if any("\n" in line for line in job.job_extra_directives):
        raise ValueError("SLURMCluster: each of job_extra_directives must be one line")
    return "\n".join(kept + [f"#SBATCH {line}" for line in job.job_extra_directives])


def _command(job: Settings, file: str, name: str) -> str:
    own = {
        "--nworkers": job.processes,
        "--walltime": job.wall_seconds,
        "--drain-time": job.drain_time,
        "--lifetime": job.lifetime,
        "--lifetime-stagger": job.stagger or None,
        "--local-directory": job.local_directory,
    }
    of_workers = {
        "--nthreads": job.threads,
        "--memory-limit": job.worker_bytes,
        "--death-timeout": job.death_timeout or None,
        "--interface": job.interface,
    }
    first, last = (
        [f"{flag} {_word(value)}" for flag, value in flags.items() if value not in (None, math.inf)]
        for flags in (own, of_workers)
    )
    if not job.nanny:
        last.append("--no-nanny")
    last += call_flags("SLURMCluster", None, bool(job.allow_pickle))
    start = f"exec {job.python or shlex.quote(sys.executable)} -m tessera._distributed.slurm.job"
    place = shlex.join([f"--scheduler-file={file}", f"--name={name}"])
    return " ".join([start, place, *first, "--", *last, *map(_word, job.worker_extra_args)])


def script(job: Settings, file: str, name: str) -> str:
    """The script of the job whose workers are `name`-0, `name`-1 and so on."""
    prologue = filter(None, job.job_script_prologue)
    return "\n".join([job.shebang, "", header(job), *prologue, _command(job, file, name), ""])


def log_path(job: Settings, number: str, directory: str) -> str:
    """Where Slurm puts the standard error of a job that was submitted in `directory`."""
    paths = {}
    for line in header(job).split("\n"):
        if found := re.match(r"#SBATCH\s+(?:-([eo])\s*|--(e)rror[= ]|--(o)utput[= ])(.+)", line):
            paths[found[1] or found[2] or found[3]] = found[4]
    pattern = "".join(shlex.split(paths.get("e") or paths.get("o") or "slurm-%j.out")[:1])
    known = {"%": "%", "x": job.job_name} | dict.fromkeys("jJA", number)
    known |= {"u": getpass.getuser()} if "%u" in pattern else {}
    return os.path.join(directory, re.sub("%(.)", lambda one: known.get(one[1], one[0]), pattern))


def log_end(path: str) -> str:
    """The last lines of a job's log, as part of a sentence."""
    try:
        with open(path, "rb") as file:
            file.seek(max(0, os.fstat(file.fileno()).st_size - LOG_BYTES_MAX))
            text = file.read(LOG_BYTES_MAX).decode(errors="replace").strip()
    except OSError as error:
        return f"its log {path} cannot be read: {error.strerror}"
    return f"its log {path} " + (f"ends with:\n{text}" if text else "is empty")
