# SPDX-License-Identifier: Apache-2.0
"""A signed URL leaves no trace in errors, the status, logs and journals."""

import contextlib
import pickle
import time
import traceback

import numpy as np
import pytest
import tessera.array as da
from daemons import PATIENCE, Daemons, until
from tessera.distributed import Client, wait

SECRET = "0a1b2c3d4e5f"
URL = f"https://host.invalid/a.zarr?sig={SECRET}"


class RefusalError(Exception):
    def __str__(self):
        return f"403 for {self.args[0]['url']}"


def refusing(kind, *args):
    def refuse(block):
        try:
            raise KeyError(args)
        except KeyError:
            raise kind(*args) from None

    return da.ones(4, chunks=2).map_blocks(refuse, meta=np.empty(0))


@pytest.mark.parametrize(
    ("kind", "args"),
    [(ValueError, [URL]), (FileNotFoundError, [2, "gone", URL]), (RefusalError, [{"url": URL}])],
)
def test_an_exception_keeps_its_class_and_prints_no_signature(kind, args):
    with pytest.raises(kind) as caught:
        refusing(kind, *args).compute()
    shown = "".join(traceback.format_exception(caught.value)) + repr(caught.value)
    assert f"{kind.__name__}: " in shown
    assert "a.zarr?***" in shown
    assert SECRET not in shown
    assert type(pickle.loads(pickle.dumps(caught.value))) is kind


def test_a_cluster_keeps_no_signature_and_says_what_a_restart_has_lost(tmp_path, capfd):
    url, gate = URL, tmp_path / "gate"

    def fail(block):
        raise ValueError(url)

    def waiting(block, *texts):
        while not gate.exists():
            time.sleep(0.01)
        return block

    with Daemons(tmp_path) as daemons:
        flags = "--journal", tmp_path / "journal", "--log-level=debug"
        scheduler = daemons.scheduler(*flags)
        daemons.worker("--allow-pickle", "--nthreads=4")
        with (
            Client(daemons.file, timeout=PATIENCE, allow_pickle=True) as client,
            contextlib.ExitStack() as stack,
        ):
            stack.callback(gate.touch)
            with pytest.raises(ValueError, match=r"a\.zarr\?\*\*\*"):
                da.ones(2).map_blocks(fail, meta=np.empty(0)).compute()
            wait([client.submit(fail, 1)], PATIENCE)
            assert client.submit(str, URL).result(PATIENCE) == URL
            status = daemons.tessera("status", "--json")
            assert "a.zarr?***" in status

            signed, plain = (
                client.compute(da.ones(2).map_blocks(waiting, text, meta=np.empty(0)))
                for text in (URL, "https://host.invalid/a.zarr")
            )
            until(lambda: len(daemons.status()["jobs"]) == 2)
            call = client.submit(waiting, 1, URL)
            client.submit(abs, 1).result(PATIENCE)
            scheduler.kill()
            scheduler.wait()
            stored = b"".join(path.read_bytes() for path in tmp_path.glob("journal*"))
            daemons.scheduler(*flags)
            gate.touch()
            assert plain.result(PATIENCE).tolist() == [1, 1]
            for future in (signed, call):
                assert "has a secret" in str(future.exception(PATIENCE))
    assert b"host.invalid" in stored
    assert SECRET not in stored.decode("latin-1") + status + "".join(capfd.readouterr())
