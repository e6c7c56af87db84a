# SPDX-License-Identifier: Apache-2.0
"""Runs the code of the README and the tutorials, and checks the output that they show.

The language of a fenced block says what happens to it. `pycon` blocks are doctests that share their
variables. A `c` block is saved under the file name in its first line. In a `console` block, each
line that starts with `$` is run by the shell, and must print the lines below it. In both kinds of
output, `...` matches any text.
"""

import doctest
import os
import pathlib
import re
import subprocess
import sys

import folders
import pytest
import tessera
from daemons import PATIENCE
from tessera._runtime.programs import path_of

SOURCE = folders.SOURCE
BLOCK = re.compile(r"^```(\w+)\n(.*?)^```$", re.M | re.S)
COMMAND = re.compile(r"^\$ (.*)\n((?:(?!\$ ).*\n)*)", re.M)


def blocks(page, language):
    found = BLOCK.findall((SOURCE / page).read_text("utf-8"))
    texts = [text for kind, text in found if kind == language]
    assert texts, f"{page} has no block of {language}"
    return texts


@pytest.fixture
def run(tmp_path):
    """A function that runs a shell command as if this build were installed, and returns its output."""
    (library,) = pathlib.Path(tessera._core.__file__).parent.glob("libtessera.so.*")
    (tmp_path / "lib").mkdir()
    (tmp_path / "lib/libtessera.so").symlink_to(library)
    (tmp_path / "lib/tessera.pc").write_text(
        f"Name: tessera\nDescription: this build\nVersion: {tessera.__version__}\n"
        f"Cflags: -I{SOURCE}/include -Wall -Wextra -Werror\n"
        f"Libs: -L{tmp_path}/lib -ltessera -Wl,-rpath,{library.parent}\n"
    )
    environment = os.environ | {
        "PATH": f"{os.path.dirname(path_of('tessera'))}:{os.environ['PATH']}",
        "PKG_CONFIG_PATH": str(tmp_path / "lib"),
        "XDG_RUNTIME_DIR": str(tmp_path),
        "TESSERA_SCHEDULER": "",
    }

    def run(command):
        done = subprocess.run(
            ["timeout", str(PATIENCE), "sh", "-c", command],
            cwd=tmp_path,
            env=environment,
            capture_output=True,
            text=True,
            check=False,
        )
        assert done.returncode == 0, f"{command}\n{done.stdout}{done.stderr}"
        return done.stdout

    return run


@pytest.mark.parametrize(
    "page", ["README.md", "docs/start/tutorial-python.md", "docs/start/tutorial-xarray.md"]
)
def test_python_examples_print_what_the_page_shows(page, run, tmp_path):
    (tmp_path / "examples.txt").write_text("\n".join(blocks(page, "pycon")), "utf-8")
    report = run(f"{sys.executable} -m doctest -v -o ELLIPSIS examples.txt")
    assert re.search(r"^[1-9]\d* passed", report, re.M)


@pytest.mark.parametrize("page", ["README.md", "docs/start/tutorial-c.md"])
def test_c_examples_print_what_the_page_shows(page, run, tmp_path):
    commands = COMMAND.findall("".join(blocks(page, "console")))
    for program in blocks(page, "c"):
        name = re.match(r"// (\S+\.c)\n", program)[1]
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(program, "utf-8")
        assert any(name in command for command, _ in commands), f"{name} is never compiled"
    for command, shown in commands:
        printed = run(command)
        matches = doctest.OutputChecker().check_output(shown, printed, doctest.ELLIPSIS)
        assert matches, f"$ {command}\n{printed}"
