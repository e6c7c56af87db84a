# SPDX-License-Identifier: Apache-2.0
"""Two writers of one array on a server, and commits that are interrupted."""

import itertools
import json
import os
import subprocess
import sys

import numpy as np
import pytest
import tessera.array as da
import zarr
from daemons import PATIENCE
from object_server import failure
from test_servers import server  # noqa: F401
from test_zarr import equal

# ruff: noqa: F811
pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")
MODES = {"create": {}, "append": {"append_axis": 0}, "overwrite": {"overwrite": True}}
OLD, FIRST, SECOND = [1, 1, 1], [2, 2, 2, 2, 2], [3, 0, 0, 0, 3]


def stored(folder):
    """What zarr-python reads, or None if there is no array."""
    try:
        return zarr.open_array(folder, mode="r")[...].tolist()
    except FileNotFoundError:
        return None


def succeeds(url, values, mode):
    try:
        da.from_array(np.array(values), 2).to_zarr(url, **MODES[mode])
    except (OSError, ValueError) as error:
        assert "writer" in str(error) or "exists" in str(error)
        return False
    return True


@pytest.fixture
def rival(server):
    """Calls `succeeds` in another process."""
    program = """if True:
        import json, sys, test_claims
        for line in sys.stdin:
            print(json.dumps(test_claims.succeeds(*json.loads(line))), flush=True)
    """

    def call(*arguments):
        print(json.dumps(arguments), file=process.stdin, flush=True)
        return json.loads(process.stdout.readline())

    environment = os.environ | {"PYTHONPATH": os.pathsep.join(sys.path)}
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
    with subprocess.Popen([sys.executable, "-c", program], env=environment, **pipes) as process:
        yield call


def abandon(folder):
    """Spare the next writer its wait for the holder of a claim that is known to be stopped."""
    if (claim := folder / "writer.partial").exists():
        claim.write_text(json.dumps(json.loads(claim.read_text()) | {"abandoned": True}))


def is_change(request):
    return request.command != "GET"


def race(server, rival, mode, is_held, waits=False):
    """Run a whole second write while the first request of the first that `is_held` is delayed.

    Return the outcomes and the folder. That of the second is missing if nothing was held.
    """
    name = f"a{len(list(server.root.iterdir()))}"
    folder, outcomes = server.root / "b" / name, {}
    (server.root / name).touch()
    if mode != "create":
        zarr.create_array(folder, data=np.array(OLD), chunks=(2,))

    def hook(request):
        if "second" not in outcomes and is_held(request):
            outcomes["second"] = None
            waits or abandon(folder)
            outcomes["second"] = rival(f"s3://b/{name}", SECOND, mode)

    server.hook = hook
    outcomes["first"] = succeeds(f"s3://b/{name}", FIRST, mode)
    return outcomes, folder


@pytest.mark.parametrize("mode", ["create", "append"])
def test_a_race_at_any_request_leaves_the_values_of_the_winners(server, rival, mode):
    for step in itertools.count():
        count = itertools.count()
        outcomes, folder = race(server, rival, mode, lambda _, c=count, s=step: next(c) == s)
        if "second" not in outcomes:
            break
        winners = [v for v, name in [(FIRST, "first"), (SECOND, "second")] if outcomes[name]]
        assert len(winners) in ((1,) if mode == "create" else (1, 2)), step
        start = OLD if mode == "append" else []
        allowed = [[*start, *itertools.chain(*order)] for order in itertools.permutations(winners)]
        assert stored(folder) in allowed, (step, outcomes)
        assert not (folder / "writer.partial").exists()
    assert step > 8


@pytest.mark.parametrize("end", [".partial/c/1", "/c/1"])
def test_of_two_overwrites_one_is_stored_whole(server, rival, end):
    def is_held(request):
        is_staged = ".partial/" in request.key
        return is_change(request) and request.key.endswith(end) and is_staged == (end != "/c/1")

    outcomes, folder = race(server, rival, "overwrite", is_held)
    assert outcomes["second"]
    assert stored(folder) == SECOND


@pytest.mark.thorough
def test_a_commit_that_shows_no_sign_of_life_is_completed(server, rival):
    outcomes, folder = race(
        server, rival, "create", lambda r: is_change(r) and r.key.endswith("zarr.json"), waits=True
    )
    assert (outcomes, stored(folder)) == ({"first": True, "second": False}, FIRST)


def test_a_commit_that_goes_on_is_not_disturbed(server):
    def renew(request):
        commit = {"version": 1, "write": "1", "run": "1", "renewals": next(count), "commit": {}}
        (server.root / "plain/writer.partial").write_text(json.dumps(commit))

    count, server.hook = itertools.count(), renew
    before = stored(server.root / "plain")
    with pytest.raises(OSError, match="another writer is committing"):
        da.ones(2).to_zarr("s3://plain", overwrite=True)
    assert stored(server.root / "plain") == before


@pytest.mark.parametrize("version", [2, 3])
@pytest.mark.parametrize("is_lasting", [False, True])
def test_an_overwrite_that_fails_at_any_step_is_completed_or_undone(server, version, is_lasting):
    """A lasting failure stands for a kill, since the writer cannot clean up."""
    new, outcomes = [5, 5, 0, 0, 5], set()
    for step in itertools.count():
        group = zarr.create_group(server.root / f"b{step}", zarr_format=version)
        group.create_array("a", data=np.ones(9, int), chunks=(2,))
        zarr.consolidate_metadata(group.store)
        folder, url, count = server.root / f"b{step}/a", f"s3://b{step}/a", itertools.count()

        def hook(request, count=count, step=step):
            number = next(count) if is_change(request) else -1
            return (number >= step if is_lasting else number == step) and (400, failure("No"))

        server.hook = hook
        try:
            da.from_array(np.array(new), 2).to_zarr(url, overwrite=True)
            allowed = [new]
        except OSError:
            allowed = [[1] * 9, None, new]
        server.hook = lambda request: None
        if next(count) <= step:
            break
        seen = stored(folder)
        assert seen in allowed
        outcomes.add(seen and len(seen))
        abandon(folder)
        da.full(1, 7).to_zarr(url, append_axis=0)
        equal(zarr.open_consolidated(folder.parent)["a"][...], np.array([*(seen or new), 7]))
        assert not (folder / "writer.partial").exists()
    assert outcomes == {9, None, 5}


def test_a_killed_append_does_not_block_the_next_one(server):
    program = "import tessera.array as da; da.full(6, 2).to_zarr('s3://b/a', append_axis=0)"
    zarr.create_array(server.root / "b/a", data=np.array(OLD), chunks=(2,))

    def kill(request):
        if is_change(request) and request.key == "b/a/zarr.json":
            writer.kill()
            return "silent"
        return None

    server.hook = kill
    with subprocess.Popen([sys.executable, "-c", program]) as writer:
        assert writer.wait(PATIENCE) < 0
    server.hook = lambda request: None
    assert stored(server.root / "b/a") == OLD
    assert succeeds("s3://b/a", SECOND, "append")
    assert stored(server.root / "b/a") == OLD + SECOND


def test_a_new_array_takes_few_requests_beside_its_chunks(server):
    da.ones(50, chunks=1).to_zarr("s3://b/a")
    assert sum("/c/" in key for key, _ in server.log) == 50
    assert sum(key.endswith("writer.partial") for key, _ in server.log) < 10
