# SPDX-License-Identifier: Apache-2.0
"""Daemons as process 1, and keys in mounted Secrets. scripts/kubernetes.sh checks the chart."""

import json
import os
import signal
import subprocess
from pathlib import Path

import pytest
from daemons import PATIENCE, Daemons, until
from tessera._runtime.programs import path_of
from tessera.distributed import Client

UNSHARE = ["unshare", "--map-root-user", "--mount"]
AS_FIRST = [*UNSHARE, "--pid", "--kill-child", "--mount-proc"]
KEYS = f"tessera-keys-1\n{'Z' * 40}\n{'a1B2' * 10}\n"


@pytest.fixture
def daemons(tmp_path):
    if subprocess.run([*AS_FIRST, "true"], check=False).returncode:
        pytest.skip("needs private namespaces")
    with Daemons(tmp_path) as started:
        yield started


@pytest.fixture
def address(daemons):
    """The address of a scheduler whose keys were written as the Helm chart writes them."""
    keys = Path(daemons.file + ".keys")
    keys.touch(0o600)
    keys.write_text(KEYS)
    daemons.scheduler("--host=127.0.0.1", "--port=0")
    until(Path(daemons.file).exists)
    return json.loads(Path(daemons.file).read_text())["address"]


def start_as_first(daemons, program, *flags):
    words = [*AS_FIRST, *daemons.words(program, *flags)]
    daemons.started.append(subprocess.Popen(words, env=daemons.environment))
    return daemons.started[-1]


def child_of(parent):
    for stat in Path("/proc").glob("[0-9]*/stat"):
        try:
            if int(stat.read_bytes().rpartition(b")")[2].split()[1]) == parent:
                return int(stat.parent.name)
        except OSError:
            continue
    raise AssertionError(f"process {parent} has no child")


@pytest.mark.parametrize("flags", [(), ("--no-nanny",)])
def test_a_worker_as_process_1_reaps_orphans_and_stops(daemons, address, flags):
    worker = start_as_first(daemons, "tessera-worker", "--nthreads=1", "--allow-pickle", *flags)
    with Client(daemons.file) as client:
        client.wait_for_workers(1, PATIENCE)
        shell = client.submit(subprocess.getstatusoutput, "sleep 0.1 & echo /proc/$!; exit 7")
        status, orphan = shell.result(PATIENCE)
        assert status == 7
        until(lambda: not client.submit(os.path.exists, orphan, pure=False).result(PATIENCE))
    os.kill(child_of(worker.pid), signal.SIGTERM)
    assert worker.wait(PATIENCE) == 0


def test_a_scheduler_as_process_1_stops(daemons):
    scheduler = start_as_first(daemons, "tessera-scheduler")
    daemons.status()
    os.kill(child_of(scheduler.pid), signal.SIGTERM)
    assert scheduler.wait(PATIENCE) == 0
    assert not os.path.exists(daemons.file)


def test_process_1_reports_how_the_daemon_ended(daemons):
    assert start_as_first(daemons, "tessera-worker", "--death-timeout=100ms").wait(PATIENCE) == 3
    scheduler = start_as_first(daemons, "tessera-scheduler")
    daemons.status()
    os.kill(child_of(child_of(scheduler.pid)), signal.SIGKILL)
    assert scheduler.wait(PATIENCE) == 128 + signal.SIGKILL


@pytest.mark.parametrize("file", ["scheduler.json", "scheduler.json.keys"])
@pytest.mark.parametrize(
    ("kind", "access", "owner", "mode", "is_accepted"),
    [
        ("tmpfs", "ro", 0, "644", True),
        ("tmpfs", "ro", 0, "440", True),
        ("tmpfs", "rw", 0, "644", False),
        ("tmpfs", "ro", 1000, "644", False),
        ("ramfs", "ro", 0, "644", False),
    ],
)
def test_only_a_mounted_secret_may_be_readable_by_others(
    daemons, address, file, kind, access, owner, mode, is_accepted
):
    script = f"""
        mkdir secret; mount -t {kind} none secret
        install -D -m {mode} {file} secret/..version/file
        ln -s ..version secret/..data; ln -s ..data/file secret/file
        mount -o remount,bind,{access} secret
        exec unshare --map-user={owner} "$@"
    """
    where = f"{address}?scheduler_file=secret/file" if file.endswith("keys") else "secret/file"
    command = [path_of("tessera"), "status", where, f"--timeout={PATIENCE if is_accepted else 0.2}"]
    done = subprocess.run(
        [*UNSHARE, "sh", "-ec", script, "sh", *command],
        cwd=daemons.room,
        capture_output=True,
        text=True,
        check=False,
    )
    assert (done.returncode == 0) == is_accepted, done.stderr
    assert ("others may read it" in done.stderr) != is_accepted


@pytest.mark.parametrize(
    ("text", "reason"),
    [(KEYS[:-2], "not a connection file"), (KEYS.replace("a1", "b2"), "refuses the keys")],
    ids=["truncated", "foreign"],
)
def test_a_bad_key_file_is_refused(address, tmp_path, text, reason):
    (tmp_path / "bad").touch(0o600)
    (tmp_path / "bad").write_text(text)
    with pytest.raises(Exception, match=reason):
        Client(address, scheduler_file=tmp_path / "bad")
