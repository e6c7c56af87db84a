# SPDX-License-Identifier: Apache-2.0
"""SLURMCluster, with mock commands of Slurm that run jobs on this machine."""

import json
import os
import pathlib
import shlex
import signal
import subprocess
import sys
import time

import numpy as np
import pytest
import tessera.array as da
from daemons import PATIENCE, until
from tessera import config, jobqueue
from tessera._distributed.slurm import commands, control
from tessera.distributed import Client, SLURMCluster

# A job is queued while the file `hold` exists, and has a file NUMBER.job until it ends. The file
# `state` overrides what squeue says of job 1; if it is empty, the job is not listed.
MOCKS = {
    "sbatch": """
        if [ -e refuse ]; then cat refuse >&2; exit 1; fi
        echo >>count; n=$(wc -l <count); cp "$1" $n.sh
        SLURM_JOB_ID=$n sh -c 'while [ -e hold ]; do sleep 0.02; done; exec bash $0.sh' $n \\
            >slurm-$n.out 2>&1 &
        echo $! >$n.job
        (while grep -qs '^State:.[^Z]' /proc/$!/status; do sleep 0.02; done; rm $n.job) >/dev/null 2>&1 &
        echo "Submitted batch job $n"
    """,
    "squeue": """
        echo >>asked
        if [ -e state ]; then [ -s state ] && echo "1|$(cat state)|0:00|30:00|None"; exit 0; fi
        for job in *.job; do
            [ -e $job ] || continue
            n=${job%.job}; [ -e $n.time ] && time=$(cat $n.time) || time='0:00|30:00'
            [ -e hold ] && echo "$n|PENDING|$time|Resources" || echo "$n|RUNNING|$time|None"
        done
    """,
    "scancel": """
        echo "$@" >>cancelled
        for n; do [ -e "$n.job" ] && kill $(cat "$n.job"); done; true
    """,
}
LOOPBACK = {"scheduler_options": {"host": "127.0.0.1"}}


@pytest.fixture
def site(tmp_path, monkeypatch):
    (tmp_path / "bin").mkdir()
    for name, text in MOCKS.items():
        (tmp_path / "bin" / name).write_text(f"#!/bin/sh\ncd {tmp_path}\n{text}")
        (tmp_path / "bin" / name).chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}/bin:{os.environ['PATH']}")
    for name in ("HOME", "DASK_ROOT_CONFIG", "XDG_RUNTIME_DIR"):
        monkeypatch.setenv(name, str(tmp_path))
    monkeypatch.setattr(control, "TURN_SECONDS", 0.02)
    monkeypatch.setattr(control, "NOTICE_SECONDS", 0)
    monkeypatch.chdir(tmp_path)
    yield tmp_path
    until(lambda: not list(tmp_path.glob("*.job")) and not list(tmp_path.glob(".tessera-*")))


def cluster_of(n_workers=0, **options):
    return SLURMCluster(n_workers, **{"cores": 1, "memory": "1GB"} | LOOPBACK | options)


def counted(path):
    """Ones whose chunks leave a mark each time that they are made."""

    def mark(block):
        with open(path, "a") as file:
            file.write("x")
        return block

    return da.ones(40_000, chunks=10_000).map_blocks(mark, meta=np.ones(0))


@pytest.mark.direct
def test_scripts_are_those_of_dask_jobqueue(site):
    named = {"queue": "q", "account": "a", "walltime": "1-2", "log_directory": str(site / "logs")}
    cases = [
        {"cores": 1, "memory": "500MB"},
        {"cores": 4, "memory": "24GB", **named},
        {"cores": 7, "memory": "8GiB", "job_cpu": 14, "job_mem": "9G"},
        {"cores": 24, "memory": 10**11, "job_extra_directives": ["--gres=gpu:1", "-C 'a&b'"]},
        {"cores": 10, "memory": "1 TB", "processes": 3, "job_directives_skip": ["--mem"]},
        {"cores": 36, "memory": "2GB", "job_script_prologue": ["module load x", "cd $HOME"]},
    ]
    cases = [case | {"job_name": "j"} for case in cases]
    code = f"""if True:
        import json
        from dask_jobqueue.slurm import SLURMJob
        jobs = [SLURMJob("tcp://nowhere:1", "n", **case) for case in {cases!r}]
        print(json.dumps([(x.job_script(), x.worker_processes, x.worker_process_threads,
                           x.worker_memory // x.worker_processes) for x in jobs]))
    """
    theirs = json.loads(subprocess.check_output([sys.executable, "-c", code], timeout=PATIENCE))
    for case, (text, *division) in zip(cases, theirs, strict=True):
        with cluster_of(**case) as cluster:
            *head, command = filter(None, cluster.job_script().split("\n"))
        assert head == list(filter(None, text.split("\n")))[:-1]
        words = command.split()
        flags = ("--nworkers", "--nthreads", "--memory-limit")
        assert [int(words[words.index(flag) + 1]) for flag in flags] == division


def test_values_are_quoted_and_keys_stay_in_their_file(site):
    odd = "a b'c\"; `touch x` $(touch x) *"
    extra = ["--spill-limit 1GB", f"--python-module={odd}", "--lifetime", "55m"]
    options = {"local_directory": f"$SCRATCH/{odd}", "worker_extra_args": extra, "name": odd}
    with cluster_of(job_name=odd, python="printf '%s\\n'", **options) as cluster:
        text, file = cluster.job_script(), pathlib.Path(cluster.scheduler_file)
        keys = [value for name, value in json.loads(file.read_text()).items() if "secret" in name]
        assert keys and not any(key in text for key in keys)
        assert (file.stat().st_mode | file.parent.stat().st_mode) & 0o077 == 0
    said = subprocess.check_output(["bash", "-c", text], env={"SCRATCH": "/s t"}, text=True)
    assert {f"/s t/{odd}", odd, f"--name={odd}-N", "1GB", "3300"} <= set(said.split("\n"))
    assert shlex.split(text.split("\n")[2]) == ["#SBATCH", "-J", odd]
    assert not (site / "x").exists()


@pytest.mark.parametrize(
    ("options", "word"),
    [
        ({"cores": None}, "cores"),
        ({"processes": 2}, "processes"),
        ({"walltime": "1h"}, "1h"),
        ({"queue": "a\n#SBATCH -x"}, "queue"),
        ({"job_extra_directives": "-x"}, "job_extra_directives"),
        ({"colour": 1}, "colour"),
        ({"protocol": "ucx://"}, "protocol"),
        ({"worker_command": "dask_cuda.cli"}, "worker_command"),
        ({"worker_extra_args": ["--preload x"]}, "--preload"),
        ({"worker_extra_args": ["--allow-path=/a"], "allow_pickle": True}, "--allow-path"),
        ({"scheduler_options": {"preload": "x"}}, "preload"),
    ],
)
def test_what_cannot_be_done_is_named(site, options, word):
    with pytest.raises((ValueError, TypeError, NotImplementedError), match=word):
        cluster_of(**options)


def test_defaults_come_from_files_and_settings(site):
    (site / "jobqueue.yaml").write_text("jobqueue:\n  slurm: {cores: 3, queue: a, account: a}\n")
    with (
        config.set({"jobqueue.slurm.queue": "b", "jobqueue.slurm.job-mem": "1G"}),
        SLURMCluster(memory="1GB", job_mem="2G", **LOOPBACK) as cluster,
    ):
        lines = set(cluster.job_header.replace("#SBATCH ", "").split("\n"))
    assert {"--cpus-per-task=3", "-A a", "-p b", "--mem=2G"} <= lines


def test_times_of_slurm():
    texts = ("90", "1:30", "1:02:03", "2-3", "2-3:04", "2-3:04:05")
    assert list(map(commands.seconds_of, texts)) == [5400, 90, 3723, 183600, 183840, 183845]


def test_amounts_become_whole_jobs(site):
    (site / "hold").touch()
    with cluster_of(cores=4, processes=2, memory="2GB") as cluster:
        for method, amounts, count in (
            (cluster.scale, {"n": 3}, 2),
            (cluster.scale, {"jobs": 1}, 1),
            (cluster.scale, {"cores": 5, "memory": "5GB"}, 3),
            (cluster.adapt, {"minimum": 1, "interval": 0}, 1),
            (cluster.adapt, {"minimum_jobs": 2, "maximum_jobs": 2}, 2),
        ):
            method(**amounts)
            until(lambda count=count: len(list(site.glob("*.job"))) == count)
        assert len((site / "count").read_text()) == 5
        with Client(cluster) as client:
            future = client.compute(da.ones(4).sum())
            until(lambda: client.scheduler_info()["jobs"])
            client.map(abs, range(1000))
            cluster.adapt(maximum_cores=19)
            until(lambda: len(cluster.job_ids) == 4)
        assert future.cancelled()
        with pytest.raises(ValueError, match="maximum"):
            cluster.adapt(minimum_jobs=2, maximum_cores=7)


@pytest.mark.direct
def test_work_waits_for_queued_jobs_and_scaling_down_drains(site, caplog):
    (site / "hold").touch()
    with cluster_of(2) as cluster, Client(cluster, timeout=1) as client:
        call = client.submit(lambda: os.environ["SLURM_JOB_ID"])
        total = client.compute(da.ones(4).sum())
        until(lambda: "2 queued (Resources), 0 starting" in caplog.text)
        with pytest.raises(TimeoutError, match="did not finish in time"):
            call.result(1.3)
        (site / "hold").unlink()
        assert call.result(PATIENCE) in ("1", "2")
        assert total.result(PATIENCE) == 4
        cluster.wait_for_workers(2, PATIENCE)
        assert cluster.requested == cluster.observed == {"SLURMCluster-0-0", "SLURMCluster-1-0"}
        assert len(cluster.scheduler_info["workers"]) == 2
        assert "joined" in cluster.get_logs()["SLURMCluster-1"]
        kept = counted(site / "marks").persist()
        cluster.scale(1)
        until(lambda: len(cluster.job_ids) == 1)
        assert (site / "cancelled").read_text().startswith("--batch --signal=TERM")
        assert (kept.sum().compute(), (site / "marks").read_text()) == (kept.size, "xxxx")


def test_work_fails_with_the_reason_why_no_worker_comes(site):
    (site / "refuse").write_text("sbatch: error: invalid partition specified")
    prologue = ["echo no such module >&2; exit 1"]
    with cluster_of(1, job_script_prologue=prologue) as cluster, Client(cluster) as client:
        with pytest.raises(TimeoutError, match="invalid partition"):
            da.ones(4).sum().compute()
        with pytest.raises(RuntimeError, match="invalid partition"):
            client.wait_for_workers(1, PATIENCE)
        (site / "refuse").unlink()
        cluster.scale(3)
        with pytest.raises(RuntimeError, match=r"slurm-\d.out ends with:\nno such module"):
            client.submit(abs, 1).result(PATIENCE)


@pytest.mark.thorough
def test_adapt_replaces_a_job_before_it_drains_and_ends_idle_ones(site):
    with cluster_of() as cluster, Client(cluster) as client:
        cluster.adapt(maximum_jobs=1, interval=0.05)
        kept = counted(site / "marks").persist()
        (site / "1.time").write_text("26:00|4:00")
        client.wait_for_workers(2, PATIENCE)
        os.kill(int((site / "1.job").read_text()), signal.SIGTERM)
        until(lambda: cluster.job_ids == ["2"])
        assert (kept.sum().compute(), (site / "marks").read_text()) == (kept.size, "xxxx")
        del kept
        until(lambda: not cluster.job_ids)


def test_a_job_drains_by_itself_when_its_time_is_ending(site):
    (site / "1.time").write_text("27:01|2:59")
    with cluster_of(1):
        log = site / "slurm-1.out"
        until(lambda: log.exists() and "wall time is nearly over" in log.read_text())


def test_a_job_drains_in_the_grace_time_of_a_preemption(site):
    with cluster_of(1) as cluster:
        cluster.wait_for_workers(1, PATIENCE)
        until(lambda: cluster._control.jobs[0].limit)
        (site / "1.time").write_text("0:05|2:00")
        until(lambda: "the workers drain" in (site / "slurm-1.out").read_text())
        assert (site / "cancelled").read_text() == "--batch --signal=TERM 1\n"


def test_a_job_drains_if_it_is_preempted_before_its_first_report(site):
    (site / "1.time").write_text("0:05|29:55")  # which the job's own script sees
    squeue = site / "bin" / "squeue"
    shortening = '[ -z "$SLURM_JOB_ID" ] || echo "28:00|2:00" >1.time\n'
    squeue.write_text(squeue.read_text() + shortening)
    with cluster_of(1):
        log = site / "slurm-1.out"
        until(lambda: log.exists() and "the workers drain" in log.read_text())


def test_a_job_does_not_drain_at_a_limit_that_was_extended(site):
    (site / "1.time").write_text("26:57|3:03")
    squeue = site / "bin" / "squeue"
    extending = '[ -z "$SLURM_JOB_ID" ] || { echo "27:00|33:00" >1.time; echo >>own; }\n'
    squeue.write_text(squeue.read_text() + extending)
    with cluster_of(1) as cluster, Client(cluster) as client:
        until(lambda: (site / "own").exists() and len((site / "own").read_text()) == 2)
        assert client.submit(abs, -1).result(PATIENCE) == 1
        assert "drain" not in (site / "slurm-1.out").read_text()


def test_a_job_that_drains_lets_its_call_end_and_is_not_replaced(site):
    def outlast(log):
        os.kill(int((log.parent / "1.job").read_text()), signal.SIGTERM)
        while "draining" not in log.read_text():
            time.sleep(0.02)
        return os.environ["SLURM_JOB_ID"]

    with cluster_of(1) as cluster, Client(cluster) as client:
        client.wait_for_workers(1, PATIENCE)
        until(lambda: "1 workers" in repr(cluster))
        assert client.submit(outlast, site / "slurm-1.out").result(PATIENCE) == "1"
        until(lambda: not cluster.job_ids)
        with pytest.raises(TimeoutError, match=r"job 1 has ended.*adapt\(\) replaces"):
            da.ones(4).sum().compute()
        assert not (site / "cancelled").exists()


@pytest.mark.thorough
def test_the_workers_of_a_job_restart_with_their_plugins_and_end_it_by_retiring(site):
    with cluster_of(worker_extra_args=["--resources 'GPU=1 B=2'"]) as cluster:
        with Client(cluster, allow_pickle=True) as client:
            assert client.register_worker_callbacks(lambda: os.environ.update(MARK="set")) == {}
            cluster.scale(1)
            client.wait_for_workers(1, PATIENCE)
            client.restart(PATIENCE)
            assert client.submit(os.getenv, "MARK", resources={"B": 2}).result(PATIENCE) == "set"
            assert len(client.retire_workers()) == 1
        until(lambda: not cluster.job_ids)
    assert (site / "count").read_text() == "\n"


def report(site, state):
    """Has squeue report a state of job 1, and waits until the cluster has acted on it."""
    (site / "next").write_text(state)
    (site / "next").replace(site / "state")
    asked = (site / "asked").stat().st_size
    until(lambda: (site / "asked").stat().st_size > asked + 1)


def preempt(site, cluster):
    cluster.wait_for_workers(1, PATIENCE)
    report(site, "RUNNING")
    os.kill(int((site / "1.job").read_text()), signal.SIGTERM)
    until(lambda: not (site / "1.job").exists())


@pytest.mark.thorough
def test_work_waits_for_a_preempted_job_that_is_requeued(site, monkeypatch):
    monkeypatch.setattr(control, "POLL_SECONDS_MAX", 0.02)
    with cluster_of(1) as cluster, Client(cluster) as client:
        preempt(site, cluster)
        future = client.compute(da.arange(10, chunks=3).sum())
        for state in ("COMPLETING", "PREEMPTED", "STAGE_OUT", "REQUEUED", "REQUEUE_HOLD"):
            report(site, state)
        for state in ("SPECIAL_EXIT", "PENDING", "CONFIGURING", "SUSPENDED", "RUNNING"):
            report(site, state)
        assert not future.done() and cluster.job_ids == ["1"] and not (site / "cancelled").exists()
        job = subprocess.Popen(["bash", site / "1.sh"], start_new_session=True)
        assert future.result(PATIENCE) == 45
    os.killpg(job.pid, signal.SIGKILL)  # as scancel would; the mock does not know this process
    job.wait(PATIENCE)
    assert (site / "count").read_text() == "\n" and (site / "cancelled").read_text() == "1\n"


@pytest.mark.thorough
@pytest.mark.parametrize("end", ["NODE_FAIL", ""])
def test_a_job_that_is_requeued_after_its_end_is_cancelled_on_close(site, monkeypatch, end):
    monkeypatch.setattr(control, "POLL_SECONDS_MAX", 0.02)
    with cluster_of(1) as cluster:
        preempt(site, cluster)
        report(site, end)
        until(lambda: not cluster.job_ids)
        (site / "state").write_text("PENDING")
    assert (site / "cancelled").read_text() == "1\n"


def test_a_killed_program_for_dask_leaves_no_jobs(site):
    code = f"""if True:
        import os, time
        from dask_jobqueue import SLURMCluster
        from dask.distributed import Client
        cluster = SLURMCluster(cores=1, memory="1GB", **{LOOPBACK})
        cluster.scale(jobs=1)
        print(Client(cluster).submit(lambda: 7).result(), flush=True)
        open("hold", "w").close()
        cluster.scale(jobs=2)
        while len(cluster.job_ids) < 2: time.sleep(0.01)
        os.kill(os.getpid(), 9)
    """
    words = [sys.executable, "-m", "tessera", "-c", code]
    done = subprocess.run(words, stdout=subprocess.PIPE, timeout=PATIENCE, check=False)
    assert (done.returncode, done.stdout) == (-9, b"7\n")
    until(lambda: (site / "cancelled").exists() and (site / "cancelled").read_text() == "1 2\n")


def test_other_batch_systems_are_refused_by_name():
    with pytest.raises(NotImplementedError, match="PBSCluster"):
        jobqueue.PBSCluster(cores=1, memory="1GB")
