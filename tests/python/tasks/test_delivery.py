# SPDX-License-Identifier: Apache-2.0
"""Every call of a task is delivered or reported, and so are its result and its failure."""

import json
import subprocess
import sys
import time

import by_name
import folders
import offered_tasks as offered
import pytest
from daemons import PATIENCE, Daemons, until
from tessera.distributed import Client

MODULE = ("--python-module", offered.__file__)


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with Daemons(tmp_path_factory.mktemp("delivery")) as daemons:
        daemons.scheduler()
        with open(daemons.room / "log", "w") as log:
            daemons.start(
                "tessera-worker", "--nthreads=1", "--log-format=json", *MODULE, stderr=log
            )
        with Client(daemons.file, timeout=PATIENCE):
            yield daemons


def program(daemons, *lines, is_named=True):
    return subprocess.run(
        [sys.executable, "-c", "\n".join(["from offered_tasks import *", *lines])],
        cwd=folders.HELPERS,
        env=daemons.environment | ({"TESSERA_SCHEDULER": daemons.file} if is_named else {}),
        capture_output=True,
        text=True,
        check=False,
        timeout=PATIENCE,
    )


def noted(path):
    """What has been noted once all earlier tasks have run."""
    offered.add.delay(0, 0).get(PATIENCE)
    return sorted(path.read_text().split())


@pytest.mark.parametrize("method", ["fork", "forkserver", "spawn"])
def test_calls_of_child_processes_arrive(cluster, tmp_path, method):
    log = tmp_path / "log"
    done = program(
        cluster,
        f"import multiprocessing; context = multiprocessing.get_context({method!r})",
        f"child = context.Process(target=call_note, args=({str(log)!r}, 'a'))",
        "child.start(); child.join()",
        "with context.Pool(2) as pool:",
        f"    pool.starmap(call_note, [({str(log)!r}, text) for text in 'bcdef'])",
    )
    assert (done.returncode, done.stderr, noted(log)) == (0, "", list("abcdef"))


def test_a_forked_child_calls_the_cluster_of_its_parent_s_client(cluster, tmp_path):
    log = tmp_path / "log"
    done = program(
        cluster,
        f"from tessera.distributed import Client; client = Client({cluster.file!r})",
        f"if os.fork() == 0: note.delay({str(log)!r}, 'child'); os._exit(0)",
        "assert os.wait()[1] == 0",
        is_named=False,
    )
    assert (done.returncode, noted(log)) == (0, ["child"])


@pytest.mark.parametrize("end", ["os._exit(0)", "os.kill(os.getpid(), signal.SIGKILL)"])
def test_calls_survive_an_immediate_exit(cluster, tmp_path, end):
    log = tmp_path / "log"
    program(cluster, f"for number in range(100): note.delay({str(log)!r}, str(number))", end)
    assert noted(log) == sorted(map(str, range(100)))


def test_a_call_by_a_task_outlives_its_runner(cluster, tmp_path):
    offered.delegate.delay(str(tmp_path / "log")).get(PATIENCE)
    assert noted(tmp_path / "log") == ["delegated"]


def test_a_full_queue_is_reported(tmp_path):
    call = "clock.delay(bytes(2 << 20))"
    with Daemons(tmp_path) as daemons:
        daemons.scheduler("--queue-limit=1MiB")
        done = program(
            daemons,
            "for _ in range(2):",
            "    clock.delay()",
            f"    try: {call}",
            "    except RuntimeError as error: print('queue is full' in str(error))",
        )
        assert (done.returncode, done.stdout, done.stderr) == (0, "True\nTrue\n", "")


def test_a_refused_future_that_nobody_looks_at_is_reported(tmp_path):
    with Daemons(tmp_path) as daemons:
        daemons.scheduler("--queue-limit=1MiB")
        lines = (
            "from tessera.distributed import Client; client = Client(os.environ['TESSERA_SCHEDULER'])",
            "held = client.submit('offered_tasks.clock', bytes(2 << 20))",
        )
        done = program(daemons, *lines, "print('end')")
        assert (done.returncode, done.stdout) == (1, "end\n")
        assert "1 call was not delivered: the scheduler's queue is full" in done.stderr
        assert program(daemons, *lines, "raise SystemExit(7)").returncode == 7


def test_a_call_whose_inputs_exceed_the_limit_names_it(tmp_path):
    with Daemons(tmp_path) as daemons:
        daemons.scheduler("--queue-limit=1MiB")
        daemons.worker("--allow-pickle", *MODULE)
        with Client(daemons.file, timeout=PATIENCE, allow_pickle=True) as client:
            pickled = client.map(bytes, [20_000] * 150)
            client.gather(pickled)
            named = []
            for _ in range(30):
                named.append(client.submit("offered_tasks.add", b"", bytes(100_000)))
                named[-1].result(PATIENCE)
            for inputs in (pickled, pickled, pickled[:100], named):
                with pytest.raises(RuntimeError, match=r"--queue-limit.* 1048576 bytes"):
                    client.submit(abs, client.submit(len, inputs)).result(PATIENCE)
            assert client.submit(len, pickled[:10] + named[:3]).result(PATIENCE) == 13


def test_held_futures_outlast_the_limit_and_the_scheduler(tmp_path):
    with Daemons(tmp_path) as daemons:
        scheduler = daemons.scheduler("--queue-limit=1MiB")
        daemons.worker(*MODULE)
        with Client(daemons.file, timeout=PATIENCE, set_as_default=False) as client:

            def doubled(future):
                return client.submit("offered_tasks.add", future, future).result(PATIENCE)

            failed = client.submit("offered_tasks.add", 1, "one")
            held = []
            for number in range(30):
                held.append(client.submit("offered_tasks.add", bytes([number]), bytes(100_000)))
                held[-1].result(PATIENCE)
            for number, future in enumerate(held):
                assert doubled(future) == 2 * (bytes([number]) + bytes(100_000))
            with pytest.raises(TypeError, match="unsupported operand"):
                doubled(failed)
            scheduler.kill()
            scheduler.wait()
            daemons.scheduler()
            until(lambda: daemons.status()["workers"])
            client.submit("offered_tasks.add", 0, 0).exception(PATIENCE)  # it has reconnected
            client.submit("offered_tasks.add", 0, 1).result(PATIENCE)
            assert doubled(held[-1]) == 2 * (bytes([29]) + bytes(100_000))


def test_a_dead_scheduler_is_reported(tmp_path):
    with Daemons(tmp_path) as daemons:
        scheduler = daemons.scheduler()
        done = program(
            daemons,
            f"add.delay(1, 1).id; os.kill({scheduler.pid}, signal.SIGKILL)",
            f"while open('/proc/{scheduler.pid}/stat').read().split()[2] != 'Z': time.sleep(0.01)",
            "try: add.delay(1, 1)",
            "except exceptions.OperationalError as error: print(error)",
        )
    assert (done.returncode, done.stderr) == (0, "")
    assert "the scheduler does not answer" in done.stdout


def test_a_result_is_known_at_the_first_look(cluster):
    large = bytes(1 << 20)
    good, bad = offered.add.delay(large, b""), offered.refuse.delay()
    names = good.id, bad.id
    bad.get(PATIENCE, propagate=False)
    del good, bad
    for _ in range(10):
        assert offered.app.AsyncResult(names[0]).result == large
        assert offered.app.AsyncResult(names[0]).ready()
        assert offered.app.AsyncResult(names[0]).state == "SUCCESS"
        assert offered.app.AsyncResult(names[1]).failed()
        assert "it will not" in offered.app.AsyncResult(names[1]).traceback


def test_a_failure_is_logged_with_its_traceback(cluster, tmp_path):
    name, args = "offered_tasks.fail_until", (str(tmp_path / "log"), 9)
    result = by_name.app.send_task(name, args, max_retries=1, default_retry_delay=0)
    result.get(PATIENCE, propagate=False)
    rows = [json.loads(line) for line in (cluster.room / "log").read_text().splitlines()]
    label = f"name={name} id={by_name.id_in_queue(result)}"
    rows = [row for row in rows if label in row["text"]]
    heads = [(row["event"], row["text"][-16:]) for row in rows if row["event"] != "task traceback"]
    assert heads == [
        ("task will be retried", "OSError: not yet"),
        ("task failed", "OSError: not yet"),
    ]
    assert any("offered_tasks.py" in row["text"] for row in rows)


def test_a_result_expires_only_when_its_caller_has_let_go(tmp_path):
    with Daemons(tmp_path) as daemons:
        daemons.scheduler("--result-lease=50ms")
        daemons.worker(*MODULE)
        with Client(daemons.file, timeout=PATIENCE) as client:
            held = offered.add.delay(1, 2)
            name = held.id
            held.get(PATIENCE)
            time.sleep(0.2)
            assert client.submit(offered.add, held._ticket(), 1).result(PATIENCE) == 4
            del held
            until(
                lambda: (
                    offered.add.delay(0, 0).get()
                    or time.sleep(0.2)
                    or offered.app.AsyncResult(name).state == "PENDING"
                )
            )


def test_a_countdown_in_a_chain_survives_the_scheduler(tmp_path):
    with Daemons(tmp_path) as daemons:
        scheduler = daemons.scheduler("--journal", tmp_path)
        daemons.worker(*MODULE)
        with Client(daemons.file, timeout=PATIENCE):
            start = offered.clock.delay().get(PATIENCE)
            result = (offered.clock.s() | offered.clock.s().set(countdown=1))()
            assert result.id
            scheduler.kill()
            scheduler.wait()
            daemons.scheduler("--journal", tmp_path)
            assert result.get(PATIENCE) - start > 0.99
