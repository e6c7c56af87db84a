# SPDX-License-Identifier: Apache-2.0
"""A translation sees the values that a call would see, although tasks or workers change them."""

import importlib
import sys

import numpy as np
import pytest
import tessera
import tessera.array as da
from numpy.testing import assert_array_equal
from tessera.distributed import Client

SETTINGS = {}
SOURCE = """
GAIN = 1.0


class Sensor:
    gain = 1.0


def by_global(block):
    return block * GAIN


def by_class(block):
    return block * Sensor.gain
"""


@pytest.fixture(autouse=True)
def translation():
    with tessera.config.set({"optimization.translate": "always"}):
        yield


def test_a_function_sees_what_an_earlier_task_assigns(monkeypatch):
    def by_item(block):
        SETTINGS["shift"] = [5]
        return block

    def by_closure(block):
        nonlocal gain
        gain = 3
        return block

    gain = 1
    monkeypatch.setitem(SETTINGS, "shift", [1])
    x = da.ones(4, chunks=2).map_blocks(by_item, meta=np.empty(0))
    x = x.map_blocks(lambda block: block + SETTINGS["shift"][0], meta=np.empty(0))
    x = x.map_blocks(by_closure, meta=np.empty(0))
    assert_array_equal(x.map_blocks(lambda b: b * gain, meta=np.empty(0)).compute(), [18] * 4)


@pytest.mark.parametrize("is_global", [True, False])
def test_a_compute_fails_if_a_task_changes_what_a_translation_has_read(monkeypatch, is_global):
    def changing(block):
        settings.update(shift=[5])
        return block

    monkeypatch.setitem(SETTINGS, "shift", [1])
    settings = SETTINGS if is_global else dict(SETTINGS)
    x = da.ones(4, chunks=2).map_blocks(changing, meta=np.empty(0))
    if is_global:
        x = x.map_blocks(lambda block: block + SETTINGS["shift"][0], meta=np.empty(0))
    else:
        x = x.map_blocks(lambda block: block + settings["shift"][0], meta=np.empty(0))
    with pytest.raises(RuntimeError, match="function lambda was changed during the compute"):
        x.compute()
    assert_array_equal(x.compute(), [6] * 4)


def test_a_temporary_object_that_a_translation_has_read_is_no_change():
    calls = []

    def in_python(block):
        calls.append(block)
        return block

    x = da.ones(4, chunks=2).map_blocks(in_python, meta=np.empty(0))
    x = x.map_blocks(lambda block: block / np.iinfo(np.uint8).max, meta=np.empty(0))
    assert_array_equal(x.compute(), [1 / 255] * 4)


@pytest.fixture(scope="module")
def client(tmp_path_factory):
    folder = tmp_path_factory.mktemp("constants")
    (folder / "calibration.py").write_text(SOURCE)
    with pytest.MonkeyPatch.context() as patch:
        patch.syspath_prepend(folder)
        with Client(n_workers=1, threads_per_worker=1) as started:
            yield started
    sys.modules.pop("calibration", None)


@pytest.mark.parametrize("name", ["by_global", "by_class"])
def test_the_constant_of_the_workers_counts(client, name):
    def calibrate(gain):
        module = importlib.import_module("calibration")
        module.GAIN = module.Sensor.gain = gain

    function = getattr(importlib.import_module("calibration"), name)
    x = da.ones(4, chunks=2).map_blocks(function, meta=np.empty(0))
    for gain in (3.0, 1.0):
        client.run(calibrate, gain)
        assert x.mean().compute() == gain
        (handle,) = tessera._core.lenders(x.session, (x,))
        assert ("is translated" in handle.remark) == (gain == 1)
        assert len(x[x > 2]) == (4 if gain > 2 else 0)
