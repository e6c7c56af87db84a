# SPDX-License-Identifier: Apache-2.0
"""What tessera-bench finds out about a cluster, and who may join one.

A worker with mounts or a preloaded library of its own stands for another machine.
"""

import json
import os
import signal
import socket
import subprocess
import threading
import time

import pytest
import tessera
from daemons import PATIENCE, Daemons, until
from tessera._runtime.programs import path_of

TINY = "--quick", "--repeat", 1, "--only", "short-tasks"
LATE_CLOCK = """
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>
int clock_gettime(clockid_t clock, struct timespec *time) {
    const int result = syscall(SYS_clock_gettime, clock, time);
    time->tv_sec -= clock == CLOCK_REALTIME ? 3600 : 0;
    return result;
}
"""
# A cached absence of the newest file, which with FOR_GOOD even outlasts opening it.
STALE_NAME = """
#include <errno.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>
static int is_hidden(const char *name) { return strstr(name, "created") && (errno = ENOENT); }
int fstatat(int directory, const char *name, void *info, int flags) {
    return is_hidden(name) ? -1 : syscall(SYS_newfstatat, directory, name, info, flags);
}
int openat(int directory, const char *name, int flags, int mode) {
    return FOR_GOOD && is_hidden(name) ? -1 : syscall(SYS_openat, directory, name, flags, mode);
}
int __openat_2(int directory, const char *name, int flags) {
    return openat(directory, name, flags, 0);
}
"""


@pytest.fixture
def daemons(tmp_path):
    (tmp_path / "shared").mkdir()
    with Daemons(tmp_path) as made, open(tmp_path / "scheduler.log", "w") as log:
        made.start("tessera-scheduler", "--no-dashboard", "--worker-ttl", PATIENCE, stderr=log)
        until(lambda: os.path.exists(made.file))
        yield made


def worker(daemons, name, *flags, before=(), **options):
    words = daemons.words("tessera-worker", "--name", name, "--nthreads", 1, "--no-nanny", *flags)
    daemons.started.append(subprocess.Popen([*before, *words], env=daemons.environment, **options))
    return daemons.started[-1]


def after_mounting(command):
    return "unshare", "-rm", "sh", "-c", f'{command} && exec "$@"', "sh"


def preloading(library, source):
    compiler = ["cc", "-shared", "-fPIC", "-xc", "-", "-o", library]
    subprocess.run(compiler, input=source, text=True, check=True, timeout=PATIENCE)
    return "env", f"LD_PRELOAD={os.getenv('LD_PRELOAD', '')} {library}"


def check(daemons, count, *flags):
    """Return the run, and its findings by worker. A busy machine may make any worker look slow."""
    path = daemons.room / "found.json"
    flags += "--directory", daemons.room / "shared", "--workers", count, "--json", path
    done = daemons.run("tessera-bench", *TINY, *flags)
    assert not os.listdir(daemons.room / "shared")
    findings = json.loads(path.read_text()).get("findings", [])
    return done, {(x.get("worker"), x["kind"]): x for x in findings}


def but_slow(found):
    return {key for key in found if key[1] != "slow"}


def test_a_healthy_cluster_has_no_findings_and_a_quiet_log(daemons):
    worker(daemons, "a"), worker(daemons, "b", "--allow-path", daemons.room / "shared")
    done, found = check(daemons, 2)
    assert (done.returncode, but_slow(found)) == (0, set()), done.stderr
    assert "job ended" not in (daemons.room / "scheduler.log").read_text()


def test_every_worker_that_cannot_use_the_directory_is_named(daemons, tmp_path):
    shared, own = tmp_path / "shared", tmp_path / "own"
    own.mkdir()
    overlay = f"lowerdir={shared},upperdir={own}/upper,workdir={own}/work"
    mounts = {
        "unmounted": f"mount -t tmpfs none {shared}",
        "read-only": f"mount --bind {shared} {shared} && mount -o remount,bind,ro {shared}",
        "copy": f"mount -t tmpfs none {own} && mkdir {own}/upper {own}/work"
        f" && mount -t overlay none -o {overlay} {shared}",
    }
    for name, command in mounts.items():
        worker(daemons, name, before=after_mounting(command))
    worker(daemons, "healthy"), worker(daemons, "confined", "--allow-path", own)

    done, found = check(daemons, 5)

    assert done.returncode == 1 and "short-tasks" not in done.stdout
    assert but_slow(found) == {(name, "directory") for name in [*mounts, "confined"]}
    for name in mounts:
        assert f"worker {name} on {socket.gethostname()} cannot use the directory" in done.stderr


@pytest.mark.parametrize(("for_good", "status", "kind"), [(0, 0, "cache"), (1, 1, "directory")])
def test_a_worker_that_misses_fresh_changes_is_reported(daemons, tmp_path, for_good, status, kind):
    source = STALE_NAME.replace("FOR_GOOD", str(for_good))
    worker(daemons, "current")
    worker(daemons, "stale", before=preloading(tmp_path / "stale.so", source))

    done, found = check(daemons, 2)

    assert (done.returncode, but_slow(found)) == (status, {("stale", kind)})
    assert "fresh changes" in found["stale", kind]["text"]


def test_a_clock_that_differs_is_reported(daemons, tmp_path):
    worker(daemons, "punctual")
    worker(daemons, "late", before=preloading(tmp_path / "late.so", LATE_CLOCK))

    done, found = check(daemons, 2)

    assert (done.returncode, but_slow(found)) == (0, {("late", "clock")})
    words = found["late", "clock"]["text"].split()
    assert 3590 < float(words[5]) <= 3600 and words[7] == "behind"


def test_a_slow_worker_is_reported(daemons):
    worker(daemons, "quick")
    slow, is_over = worker(daemons, "throttled"), threading.Event()
    until(lambda: len(daemons.status()["workers"]) == 2)

    def throttle():
        while not is_over.is_set():
            slow.send_signal(signal.SIGSTOP)
            time.sleep(0.1)
            slow.send_signal(signal.SIGCONT)
            time.sleep(0.003)

    (thread := threading.Thread(target=throttle)).start()
    try:
        done, found = check(daemons, 2, "--only", "short-store-read")
    finally:
        is_over.set()
        thread.join()
    assert (done.returncode, set(found)) == (0, {("throttled", "slow")})


def test_a_worker_that_does_not_answer_fails_the_check(daemons):
    worker(daemons, "awake")
    stopped = worker(daemons, "stopped")
    until(lambda: len(daemons.status()["workers"]) == 2)
    stopped.send_signal(signal.SIGSTOP)
    done, found = check(daemons, 2)
    assert (done.returncode, set(found)) == (1, {("stopped", "silent")})


def test_the_wait_for_workers_ends_when_they_come_or_the_time_is_over(daemons):
    done = daemons.run("tessera-bench", *TINY, "--workers", 1, "--timeout", 1)
    assert done.returncode == 1 and "only 0 of 1 workers joined" in done.stderr
    pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE, "text": True}
    bench = daemons.start("tessera-bench", *TINY, "--workers", 1, **pipes)
    assert "waiting for 1 workers" in bench.stderr.readline()
    worker(daemons, "late")
    assert "workers 1, threads 1" in bench.communicate(timeout=PATIENCE)[0]
    assert bench.returncode == 0


@pytest.mark.parametrize("number", [signal.SIGKILL, signal.SIGTERM])
def test_a_measurement_fails_if_a_worker_is_lost(daemons, number):
    worker(daemons, "survivor")
    victim = worker(daemons, "victim")
    flags = *TINY, "--repeat", 1000, "--seconds", PATIENCE, "--workers", 2
    bench = daemons.start("tessera-bench", *flags, stdout=subprocess.PIPE, text=True)
    until(lambda: sum(row["tasks_done"] for row in daemons.status()["workers"]))
    victim.send_signal(number)
    assert "the worker victim" in bench.communicate(timeout=2 * PATIENCE)[0]
    assert bench.returncode == 1


@pytest.mark.parametrize("program", ["tessera-worker", "tessera"])
def test_another_release_is_refused_with_both_versions(daemons, tmp_path, program):
    own = tessera.__version__
    other = "9" + own[1:]
    with open(path_of(program), "rb") as file:
        changed = file.read().replace(own.encode() + b"\0", other.encode() + b"\0")
    (copy := tmp_path / "other").write_bytes(changed)
    copy.chmod(0o700)
    words = [copy, *["status"] * (program == "tessera"), "--scheduler-file", daemons.file]

    done = subprocess.run(words, capture_output=True, text=True, check=False, timeout=PATIENCE)

    expected = f"has Tessera {other}, but the scheduler has Tessera {own}"
    assert done.returncode != 0 and expected in done.stderr
    assert expected in (tmp_path / "scheduler.log").read_text()


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGKILL])
def test_a_worker_warns_only_if_its_scheduler_has_not_said_goodbye(daemons, tmp_path, number):
    with open(path := tmp_path / "worker.log", "w") as log:
        worker(daemons, "a", stderr=log)
    until(lambda: daemons.status()["workers"])
    daemons.started[0].send_signal(number)
    until(lambda: "waiting for a scheduler" in path.read_text())
    warnings = [text in path.read_text() for text in ("scheduler lost", "connection broke")]
    assert warnings == [number == signal.SIGKILL] * 2
