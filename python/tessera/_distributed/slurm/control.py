# SPDX-License-Identifier: Apache-2.0
"""The thread that keeps as many jobs as a cluster should have.

Only this thread runs Slurm's commands. Clients wait for workers without a limit, so it is also this
thread that fails their work, through the scheduler, when no workers will come.
"""

import collections
import contextlib
import dataclasses
import glob
import itertools
import json
import logging
import math
import os
import pathlib
import threading
import time
from typing import Any

from tessera import _core
from tessera._distributed.cluster import demand
from tessera._distributed.cluster.daemons import WorkDirectory, import_paths
from tessera._distributed.slurm import commands, script
from tessera._distributed.slurm.job import drain_seconds, working_seconds
from tessera._distributed.slurm.settings import Settings
from tessera._distributed.status import held_bytes
from tessera._runtime.programs import path_of
from tessera._util import joining, shared_files

TURN_SECONDS = 0.25
POLL_SECONDS_MAX = 30.0  # squeue is asked less and less often while nothing changes
ROUNDING_SECONDS = 2.0  # by which the times that squeue reports may fail to add up
FAILURES_MAX = 3  # in a row, after which nothing is submitted for RETRY_SECONDS
RETRY_SECONDS = 60.0
HOPELESS_SECONDS = 60.0  # for which work waits for workers that nobody has asked for
NOTICE_SECONDS, REPEAT_SECONDS = 1.0, 300.0  # before a wait is logged, and logged again
QUEUED_MAX = 100  # jobs that adapt() has in the queue at once, beyond its minimum
ERROR_BYTES_MAX = 1000
REMEMBER_SECONDS = 600.0  # for which a job that has ended is watched, in case it is requeued
ALREADY_ENDED = ("Invalid job id", "already completing or completed")  # in scancel's errors

log = logging.getLogger("tessera")


@dataclasses.dataclass
class Job:
    id: commands.JobId
    name: str
    state: str = "PENDING"
    reason: str = ""
    workers: list[dict[str, Any]] = dataclasses.field(default_factory=list)
    has_joined: bool = False
    is_leaving: bool = False
    is_cancelled: bool = False  # by this cluster, so it will not return
    is_deducted: bool = False  # from the number of jobs that scale() asked for
    ended_at: float = math.inf
    replace_at: float = math.inf  # a while before its workers drain
    limit: float = 0.0  # the longest time limit that Slurm has reported for this run
    drain_at: float = math.inf  # by when its workers should have begun to drain by themselves

    @property
    def is_busy(self) -> bool:
        return any(map(demand.is_busy, self.workers))

    @property
    def held_bytes(self) -> int:
        return sum(map(held_bytes, self.workers))


class Control:
    """Other threads call its public methods, which only leave wishes."""

    def __init__(self, settings: Settings, workdir: WorkDirectory, file: str, name: str) -> None:
        self._settings, self._workdir, self._file, self._name = settings, workdir, file, name
        self._directory = shared_files.absolute(".")
        self._environment = os.environ | ({} if settings.python else import_paths())
        self._session = _core.Session(file)
        self._wishes = collections.deque[int | demand.Adaptive]()
        self._target: int | demand.Adaptive = 0
        self.jobs: list[Job] = []
        self._ended: list[Job] = []
        self._numbers = itertools.count()
        self._failures, self._retry_at = 0, 0.0
        self._failure = self._last_end = self._notice = self._trouble = ""
        self._changed_at = self._polled_at = self._noticed_at = 0.0
        self._expected = 0, 0.0  # how many workers somebody waits for, and until when
        self._since: dict[str, float] = {}  # when the conditions that hold now began
        self._hopeless = ""  # why no further workers will come
        self._wake, self._is_closing = threading.Event(), False
        self._thread = threading.Thread(target=self._run, name="tessera-batch", daemon=True)
        self._thread.start()

    def ask_for(self, target: int | demand.Adaptive) -> None:
        self._wishes.append(target)
        self._wake.set()

    def expect_workers(self, count: int) -> None:
        self._expected = count, time.monotonic() + 1
        if not self._wishes and (reason := self._hopeless):
            raise RuntimeError(reason)

    def log_path(self, job: Job) -> pathlib.Path:
        return pathlib.Path(script.log_path(self._settings, job.id.number, self._directory))

    def close(self) -> None:
        """Cancel the jobs, and end the scheduler."""
        if os.getpid() == self._workdir.owner:
            self._is_closing = True
            self._wake.set()
            if threading.current_thread() is not self._thread:
                joining.join(self._thread)

    def _run(self) -> None:
        while not self._is_closing:
            try:
                self._turn()
            except Exception as error:
                if repr(error) != self._trouble:
                    self._trouble = repr(error)
                    log.exception(
                        "tessera: SLURMCluster could not manage its jobs, and will try again"
                    )
            self._wake.wait(TURN_SECONDS)
            self._wake.clear()
        if self._ended:
            self._poll()
        self._cancel(self.jobs)
        self.jobs = []
        self._fail_work("--all", "SLURMCluster: the cluster was closed")
        self._session.close()
        self._workdir.close()

    def _turn(self) -> None:
        while self._wishes:
            self._failures, self._hopeless, self._last_end = 0, "", ""
            self._target = self._wishes.popleft()
            for job in self.jobs + self._ended:
                job.is_deducted = False
        status = json.loads(_core.cluster(self._session))
        count, until = self._expected
        is_expected = len(status["workers"]) < count and time.monotonic() < until
        is_needed = is_expected or demand.has_work(status)
        self._follow_workers(status["workers"])
        self._follow_jobs()
        if is_needed and self._failures >= FAILURES_MAX and time.monotonic() >= self._retry_at:
            self._failures = FAILURES_MAX - 1
        self._scale(status)
        self._explain(status, is_expected=is_expected)

    def _lasts(self, condition: str, holds: bool, seconds: float) -> bool:
        """Whether a condition has held at each turn for so long."""
        if not holds:
            self._since.pop(condition, None)
        now = time.monotonic()
        return holds and now - self._since.setdefault(condition, now) >= seconds

    def _retire(self, job: Job) -> None:
        """The job ends by itself. As in dask-jobqueue, only adapt() replaces it."""
        if not job.is_leaving:
            job.is_leaving = True
            self._last_end = (
                f"job {job.id.number} has ended, at its wall time or for another reason"
            )
            if isinstance(self._target, int) and self._target > 0:
                self._target, job.is_deducted = self._target - 1, True

    def _take_back(self, job: Job) -> None:
        """Slurm has requeued the job. If it is not wanted any more, _scale() cancels it."""
        log.warning("tessera: Slurm has requeued job %s", job.id.number)
        if job.is_deducted and isinstance(self._target, int):
            self._target += 1
        job.has_joined = job.is_leaving = job.is_cancelled = job.is_deducted = False
        job.replace_at = job.ended_at = math.inf

    def _follow_workers(self, rows: list[dict[str, Any]]) -> None:
        by_job = collections.defaultdict(list)
        for row in rows:
            by_job[row["name"].rpartition("-")[0]].append(row)
        for job in self.jobs:
            if len(by_job[job.name]) != len(job.workers):
                self._changed_at = time.monotonic()
            had_workers, job.workers = bool(job.workers), by_job[job.name]
            if not job.workers:
                continue
            is_draining = all(row["state"] == "draining" for row in job.workers)
            if job.is_leaving and job.has_joined and not had_workers and not is_draining:
                self._take_back(job)  # it has passed through the queue between two polls
            if not job.has_joined:
                job.has_joined, self._failures = True, 0
            if is_draining:
                self._retire(job)

    def _note_failure(self, text: str) -> None:
        if text != self._failure:
            log.warning("tessera: %s", text)
        self._failures, self._failure = self._failures + 1, text
        self._retry_at = time.monotonic() + RETRY_SECONDS

    def _take_report(self, job: Job, report: commands.Report) -> None:
        if report.state != job.state:
            self._changed_at = time.monotonic()
        job.state, job.reason = report.state, report.reason
        if job.has_joined and not job.workers:
            if report.state in commands.QUEUED:
                self._take_back(job)
            elif report.state in commands.ENDING:
                self._retire(job)
        if report.state == "RUNNING" and report.used < math.inf:
            given, limit = self._settings, report.used + report.left
            working = working_seconds(limit, given.drain_time, given.lifetime - given.stagger)
            ahead = drain_seconds(working, given.drain_time)
            job.replace_at = time.monotonic() - report.used + working - ahead
            self._follow_limit(job, report)
        elif report.state in commands.QUEUED:
            job.limit = 0.0

    def _follow_limit(self, job: Job, report: commands.Report) -> None:
        """Drain a job that Slurm has shortened, perhaps before its first report."""
        now, limit, drain = time.monotonic(), report.used + report.left, self._settings.drain_time
        if limit > job.limit + ROUNDING_SECONDS:
            job.limit, job.drain_at = limit, math.inf
        due = now - report.used + working_seconds(limit, drain, math.inf)
        job.drain_at = min(job.drain_at, due + ROUNDING_SECONDS)
        is_cut = limit < job.limit - ROUNDING_SECONDS
        if now >= job.drain_at or (is_cut and report.left <= drain_seconds(job.limit, drain)):
            self._drain(job)

    def _drain(self, job: Job) -> None:
        """A preemption moves the end of a job, but Slurm does not signal the job's script."""
        if job.workers and not job.is_leaving:
            with contextlib.suppress(commands.CommandError):  # the next poll tries again
                for words in commands.cancel_commands([job.id], drains=True):
                    commands.run(words)
                self._retire(job)

    def _forget(self, job: Job) -> None:
        self._set_jobs([one for one in self.jobs if one is not job])
        job.ended_at = time.monotonic()
        self._ended.append(job)
        if job.has_joined:
            self._retire(job)
        elif not job.is_leaving:
            path = str(self.log_path(job))
            self._note_failure(
                f"job {job.id.number} ended before its workers joined; {script.log_end(path)}"
            )

    def _follow_jobs(self) -> None:
        now = time.monotonic()
        if now - self._polled_at < min((now - self._changed_at) / 4 + 0.4, POLL_SECONDS_MAX):
            return
        self._polled_at = now
        self._poll()

    def _revive(self, cluster: str, reports: dict[str, commands.Report]) -> None:
        for job in [job for job in self._ended if job.id.cluster == cluster]:
            if job.id.number in reports:
                self._ended.remove(job)
                self._take_back(job)
                self._set_jobs([*self.jobs, job])
            elif time.monotonic() > job.ended_at + REMEMBER_SECONDS:
                self._ended.remove(job)

    def _poll(self) -> None:
        for cluster in {job.id.cluster for job in self.jobs + self._ended}:
            try:
                reports = commands.reports(cluster)
            except commands.CommandError as error:
                if str(error) != self._trouble:
                    self._trouble = str(error)
                    log.warning("tessera: %s", error)
                continue
            self._revive(cluster, reports)
            for job in [job for job in self.jobs if job.id.cluster == cluster]:
                if job.id.number in reports:
                    self._take_report(job, reports[job.id.number])
                elif not job.workers:
                    self._forget(job)

    def _set_jobs(self, jobs: list[Job]) -> None:
        self._workdir.run_if_killed(commands.cancel_commands([job.id for job in jobs]))
        self.jobs, self._changed_at = jobs, time.monotonic()

    def _submit(self) -> bool:
        name = f"{self._name}-{next(self._numbers)}"
        path = os.path.join(self._workdir.path, "job.sh")
        try:
            with open(path, "wb") as file:
                file.write(os.fsencode(script.script(self._settings, self._file, name)))
            job = Job(commands.submit(path, self._environment, self._directory), name)
        except (OSError, commands.CommandError) as error:
            self._note_failure(str(error))
            return False
        self._set_jobs([*self.jobs, job])
        return True

    def _cancel(self, jobs: list[Job], *, drains: bool = False) -> None:
        for words in commands.cancel_commands([job.id for job in jobs], drains=drains):
            try:
                commands.run(words)
            except commands.CommandError as error:
                if not any(text in str(error) for text in ALREADY_ENDED):
                    log.warning("tessera: %s", error)
                    continue
            for job in jobs:
                if job.id.number in words:
                    job.is_leaving = job.is_cancelled = True

    def _shrink(self, jobs: list[Job], count: int) -> None:
        """Queued jobs go first, then those with the least to hand on."""
        spare = sorted(reversed(jobs), key=lambda x: (x.has_joined, x.is_busy, x.held_bytes))[
            :count
        ]
        self._cancel([job for job in spare if not job.has_joined])
        self._cancel([job for job in spare if job.has_joined], drains=True)

    def _scale(self, status: demand.Status) -> None:
        jobs, target = [job for job in self.jobs if not job.is_leaving], self._target
        if isinstance(target, int):
            wanted = target
            self._shrink(jobs, max(0, len(jobs) - wanted))
        else:
            jobs = [job for job in jobs if time.monotonic() < job.replace_at]
            size = self._settings.threads * self._settings.processes, self._settings.memory
            wanted = target.clamp(demand.count_for(status, target.target_duration, *size))
            joined = sum(job.has_joined for job in jobs)
            wanted = max(target.minimum, min(wanted, joined + QUEUED_MAX))
            if self._lasts("spare jobs", len(jobs) > wanted, target.patience):
                idle = [job for job in jobs if not job.is_busy or len(jobs) > target.maximum]
                self._shrink(idle, len(jobs) - wanted)
        for _ in range(wanted - len(jobs)):
            if self._failures >= FAILURES_MAX or self._is_closing or self._wishes:
                break
            if not self._submit():
                break

    def _fail_work(self, selection: str, reason: str) -> None:
        text = reason.replace("\0", " ").encode(errors="replace")[:ERROR_BYTES_MAX]
        error = f"--error={text.decode(errors='ignore')}"
        with contextlib.suppress(commands.CommandError):  # the next turn tries again
            commands.run([path_of("tessera"), "cancel", selection, error, self._file])

    def _tell_wait(self, coming: list[Job], *, is_waiting: bool) -> None:
        queued = [job for job in coming if job.state in commands.QUEUED]
        reasons = {job.reason if job.state == "PENDING" else job.state for job in queued}
        reasons -= {"", "None"}
        text = f"jobs of Slurm: {len(queued)} queued"
        text += f" ({', '.join(sorted(reasons))})" if reasons else ""
        text += f", {len(coming) - len(queued)} starting"
        for word, states in ("suspended", commands.PAUSED), ("ending", commands.ENDING):
            count = sum(job.has_joined and job.state in states for job in self.jobs)
            text += f", {count} {word}" if count else ""
        text += "; scale() or adapt() submits some" if self._target == 0 and not self.jobs else ""
        now = time.monotonic()
        if not self._lasts("wait", is_waiting, NOTICE_SECONDS):
            self._notice = ""
        elif text != self._notice or now >= self._noticed_at + REPEAT_SECONDS:
            self._notice, self._noticed_at = text, now
            log.warning("tessera: waiting for workers: %s", text)

    def _explain(self, status: demand.Status, *, is_expected: bool) -> None:
        """Say what the work waits for, and fail it if that will not come."""
        coming = [job for job in self.jobs if not job.has_joined and not job.is_leaving]
        is_fixed = isinstance(self._target, int)
        may_return = any(not job.is_cancelled for job in self.jobs)
        if not coming and self._failures >= FAILURES_MAX:
            self._hopeless = f"SLURMCluster: jobs keep failing: {self._failure}"
        elif is_fixed and self._target == 0 and self._last_end and not may_return:
            self._hopeless = f"SLURMCluster: {self._last_end}; adapt() replaces such jobs"
        else:
            self._hopeless = ""
        is_starved = demand.has_work(status) and not status["workers"]
        self._tell_wait(coming, is_waiting=(is_starved or is_expected) and not self._hopeless)
        is_unasked = self._lasts("unasked", is_starved and not self.jobs, HOPELESS_SECONDS)
        if is_starved and not self._wishes and (self._hopeless or is_unasked):
            unasked = "SLURMCluster: there are no workers; call scale() or adapt()"
            self._fail_work("--all", self._hopeless or unasked)
        calls = demand.calls_of(status) if status["workers"] else []
        unoffered = next((row["name"] for row in calls if not row["runners"] + row["running"]), "")
        if self._lasts("unoffered", bool(unoffered), HOPELESS_SECONDS):
            del self._since["unoffered"]
            pattern = glob.escape(unoffered).replace("\\", "\\\\")
            self._fail_work(f"--function={pattern}", f"no worker offers the task {unoffered!r}")
