# SPDX-License-Identifier: Apache-2.0
"""The decisions of the scripts that install and check Tessera.

The scripts run in a copy, on a PATH that has only basic commands and mocks of the tools and of apt.
"""

import shutil
import subprocess
import sys

import folders
import pytest

SOURCE = folders.SOURCE
BASIC_COMMANDS = ["cat", "dirname", "grep", "head", "realpath", "sed", "sh", "sort", "tr", "uname"]
PYTHON = "python" + (SOURCE / ".python-version").read_text().strip()


class System:
    """A Debian that has all tools, and of the packages only ninja-build."""

    def __init__(self, root):
        self.root = root
        shutil.copytree(SOURCE / "scripts", root / "scripts")
        shutil.copy(SOURCE / ".python-version", root)
        (root / "calls").touch()
        (root / "bin").mkdir()
        for name in BASIC_COMMANDS:
            (root / "bin" / name).symlink_to(shutil.which(name))
        for name in ["cc", "c++", "python3", PYTHON, "apt-get"]:
            self.mock(name)
        self.mock("cmake", "echo cmake version 4.10.0")
        self.mock("id", "echo 0")
        self.mock("dpkg-query", "echo installed ninja-build; echo config-files libsleef-dev")

    def mock(self, name, body=""):
        path = self.root / "bin" / name
        path.write_text(f'#!/bin/sh\necho "{name} $*" >>"{self.root}/calls"\n{body}\n')
        path.chmod(0o755)

    def calls_of_apt(self):
        lines = (self.root / "calls").read_text().splitlines()
        return [line.split() for line in lines if line.startswith("apt-get")]

    def run(self, script, *words, **variables):
        return subprocess.run(
            ["sh", f"scripts/{script}", *words],
            cwd=self.root,
            env={"PATH": str(self.root / "bin"), **variables},
            capture_output=True,
            text=True,
            timeout=60,
            check=False,
        )


@pytest.fixture
def system(tmp_path):
    return System(tmp_path)


@pytest.mark.parametrize(
    ("script", "python"),
    [("demo.sh", None), ("install.sh", "python3"), ("test.sh", PYTHON)],
)
def test_missing_tools_are_named_before_anything_is_installed(system, script, python):
    for name in ["python3", PYTHON]:
        (system.root / "bin" / name).unlink()
    system.mock("cc", '[ "$1" = --version ] && echo gcc 12.2')
    system.mock("cmake", "echo cmake version 3.25.1")

    done = system.run(script)

    assert done.returncode == 1 and system.calls_of_apt() == []
    assert "GCC 16 or Clang 22 (cc is gcc 12.2)" in done.stderr
    assert "CMake 4.4 (cmake is cmake version 3.25.1)" in done.stderr
    assert f"({python} is not on PATH)" in done.stderr if python else "Python" not in done.stderr
    assert "environment.yml" in done.stderr


def test_apt_installs_only_the_libraries_that_are_missing(system):
    assert system.run("install-deps.sh", "python").returncode == 0
    installed = set(system.calls_of_apt()[-1])
    assert "libsleef-dev" in installed
    assert not installed & {"ninja-build", "gcc", "g++", "cmake", "python3-dev"}


def test_a_user_without_root_is_told_what_to_install(system):
    system.mock("id", "echo 1000")
    done = system.run("install-deps.sh")
    assert done.returncode == 1
    assert "apt-get install binutils" in done.stderr and "environment.yml" in done.stderr


def test_a_conda_environment_takes_the_place_of_apt(system, tmp_path):
    (tmp_path / "conda/lib/pkgconfig").mkdir(parents=True)
    (tmp_path / "conda/lib/pkgconfig/sleef.pc").touch()
    done = system.run("install-deps.sh", "test", CONDA_PREFIX=str(tmp_path / "conda"))
    assert done.returncode == 0 and system.calls_of_apt() == []


def test_an_unknown_group_is_refused(system):
    done = system.run("install-deps.sh", "tests", "build")
    assert done.returncode == 1 and "no group is called tests" in done.stderr


def test_checks_resume_only_on_the_same_sources(tmp_path):
    def run(command):
        done = subprocess.run(
            ["sh", "-c", command], cwd=tmp_path, capture_output=True, text=True, check=False
        )
        return done.stdout

    def gates_that_ran():
        check = "sh scripts/check.sh --resume instructions tests >&2"
        return run(f"{check}; cat build/ran; rm build/ran").split()

    scripts = tmp_path / "scripts"
    scripts.mkdir()
    shutil.copy(SOURCE / "scripts/check.sh", scripts)
    for name in "install-deps.sh", "python-env.sh", "skips.py", "test-programs.sh":
        (scripts / name).touch()
    (scripts / "instructions.sh").write_text("echo instructions >>build/ran\n")
    (scripts / "test.sh").write_text("echo tests >>build/ran; test -e build/passes\n")
    (tmp_path / ".gitignore").write_text("build\n")
    run("git init && git add . && git -c user.name=test -c user.email=test commit -m test")

    assert gates_that_ran() == ["instructions", "tests"]
    run("touch build/passes")
    assert gates_that_ran() == ["tests"]
    assert gates_that_ran() == []
    for change in ["touch new.c", "echo >>new.c", "echo >>scripts/test.sh"]:
        run(change)
        assert gates_that_ran() == ["instructions", "tests"]


def test_an_integration_is_selected_when_its_part_or_its_tests_change(tmp_path):
    def selected(*commit):
        words = [sys.executable, "-B", "scripts/integrations.py", *commit]
        return subprocess.check_output(words, cwd=tmp_path, text=True).split()

    texts = {
        "tests/integrations.txt": "# A comment\nbrowser page/\nhelm chart/\nhelm flags\n",
        "tests/python/test_page.py": "@pytest." + "mark.browser",
        **dict.fromkeys(["page/a.js", "chart/a.yaml", "flags.c", "other.c"], ""),
    }
    texts |= {x: (SOURCE / x).read_text() for x in ("scripts/integrations.py", "scripts/lint.py")}
    for name, text in texts.items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(text)
    commit = "git init && git add . && git -c user.name=test -c user.email=test commit -m test"
    subprocess.run(["sh", "-c", commit], cwd=tmp_path, capture_output=True, check=True)

    assert selected() == selected("0123abcd") == ["browser", "helm"]
    for name, wanted in [
        ("other.c", []),
        ("flags.c", ["helm"]),
        ("page/a.js", ["browser"]),
        ("tests/python/test_page.py", ["browser"]),
    ]:
        (tmp_path / name).write_text(texts[name] + "\n")
        assert selected("HEAD") == wanted
        (tmp_path / name).write_text(texts[name])
