# SPDX-License-Identifier: Apache-2.0
"""Threads that need the same package for the first time do not get in each other's way.

Before 3.15, Python locks a module before its package. A thread that imports a module of
`tessera.array` while another one imports the package can therefore fail with a deadlock.
"""

import pathlib
import pickle
import re
import subprocess
import sys

import pytest
import tessera
from tessera._serialize import pickling

# The second thread starts when the first has begun to run the package's __init__.py.
RACE = """
import sys, time
from concurrent.futures import ThreadPoolExecutor
from tessera._serialize import pickling
from tessera._util import hooks

def meet(event, details):
    if event == "import" and details[0] == {first_module!r} and not second:
        second.append(pool.submit(exec, {statement!r}, globals()))
        time.sleep(0.5)

pool, second = ThreadPoolExecutor(1), []
sys.addaudithook(meet)
import {package}
second[0].result()
"""

# Prints the modules that reach into tessera.array before they have imported it.
FIRST_IMPORTS = """
import importlib, os, sys
import flox, xarray

def note(event, details):
    if event == "import" and f"{details[0]}.".startswith("tessera.array."):
        if details[0] != "tessera.array":
            print(name, "imports", details[0], flush=True)
        os._exit(0)

for name in sys.argv[1:]:
    if os.fork() == 0:
        sys.addaudithook(note)
        importlib.import_module(name)
        os._exit(0)
    assert os.wait()[1] == 0
"""


def run(program, *arguments, **options):
    done = subprocess.run(
        [sys.executable, "-c", program, *arguments],
        capture_output=True,
        text=True,
        timeout=120,
        check=False,
        **options,
    )
    assert done.returncode == 0, done.stderr
    return done.stdout


def unpickling(data):
    return f"pickling.loads({pickling.header() + data!r})"


@pytest.mark.parametrize(
    "statement",
    [
        "import tessera.distributed",
        "hooks.MaskedArray",
        unpickling(b"ctessera.array._ops.creation.basic\nones\n."),
        unpickling(b"ctessera._kernels\nKeeper\n."),
    ],
    ids=["client", "hook", "pickle", "pickle of an earlier release"],
)
def test_a_thread_waits_for_the_arrays_that_another_one_imports(statement):
    run(
        RACE.format(package="tessera.array", first_module="tessera.array.core", statement=statement)
    )


def test_a_pickle_waits_for_any_package_that_another_thread_imports(tmp_path):
    (tmp_path / "outer").mkdir()
    (tmp_path / "outer/__init__.py").write_text("import outer.early\nimport outer.late\n")
    (tmp_path / "outer/early.py").write_text("")
    (tmp_path / "outer/late.py").write_text("def function(): pass\n")
    statement = unpickling(b"couter.late\nfunction\n.")
    run(RACE.format(package="outer", first_module="outer.early", statement=statement), cwd=tmp_path)


@pytest.mark.parametrize("protocol", [0, 2, 5])
def test_a_large_pickle_loads_unless_it_is_cut_off(protocol):
    value = [bytes(range(256)) * 1000, "line\n" * 20000, list(range(30000)), pathlib.PurePath("a")]
    data = pickling.header() + pickle.dumps(value, protocol)
    assert pickling.loads(memoryview(data)) == value
    with pytest.raises((pickle.UnpicklingError, EOFError)):
        pickling.loads(data[:100000])


@pytest.mark.thorough
def test_other_packages_import_the_arrays_before_their_parts():
    top = pathlib.Path(tessera.__file__).parent
    names = [
        ".".join(path.relative_to(top.parent).with_suffix("").parts)
        for path in top.rglob("*.py")
        if not path.is_relative_to(top / "array")
        and re.search(r"^from tessera\.array\.", path.read_text("utf-8"), re.MULTILINE)
    ]
    assert "tessera._distributed.client.persisting" in names
    assert run(FIRST_IMPORTS, *names) == ""
