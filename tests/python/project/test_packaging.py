# SPDX-License-Identifier: Apache-2.0
"""The conda recipe, and the decisions of the scripts that install and check Tessera.

The scripts run in a copy, on a PATH that has only basic commands and mocks of the package managers.
"""

import shutil
import subprocess
import tomllib

import folders
import pytest
import tessera
import yaml

SOURCE = folders.SOURCE
BASIC_COMMANDS = [
    "awk",
    "cat",
    "dirname",
    "fold",
    "grep",
    "head",
    "mkdir",
    "mktemp",
    "paste",
    "rm",
    "sed",
    "sh",
    "sort",
    "tr",
    "uname",
]
BUILD_SCRIPT = """set -eu
. scripts/dependencies.sh
need_dependencies "$1" sh build.sh "$@"
echo "built with ${CONDA_PREFIX:-the system}"
"""
CONDA = """case $1 in
run) while [ "$1" != --prefix ]; do shift; done; export CONDA_PREFIX=$2; shift 2; exec "$@" ;;
*) mkdir -p build/conda-env ;;
esac"""


def read_yaml(name):
    return yaml.safe_load((SOURCE / name).read_text("utf-8"))


def test_the_recipe_agrees_with_the_project():
    recipe = read_yaml("scripts/conda/recipe.yaml")
    project = tomllib.loads((SOURCE / "pyproject.toml").read_text("utf-8"))["project"]
    needs = recipe["requirements"]
    listed = {
        need if isinstance(need, str) else need["then"] for need in needs["build"] + needs["host"]
    }
    unlisted = set(read_yaml("environment.yml")["dependencies"]) - listed

    assert recipe["package"] == {"name": project["name"], "version": tessera.__version__}
    assert [need.replace(" ", "") for need in needs["run"]] == [
        "libopenblas",
        "python",
        *project["dependencies"],
    ]
    assert unlisted == {"binutils", "c-compiler", "cxx-compiler", "make", "pyyaml"}


class System:
    def __init__(self, root):
        self.root = root
        shutil.copytree(SOURCE / "scripts", root / "scripts")
        (root / "tests").mkdir()
        for name in ["environment.yml", "tests/environment.yml"]:
            shutil.copy(SOURCE / name, root / name)
        (root / "build.sh").write_text(BUILD_SCRIPT)
        (root / "calls").touch()
        (root / "bin").mkdir()
        for name in BASIC_COMMANDS:
            (root / "bin" / name).symlink_to(shutil.which(name))

    def mock(self, name, body=""):
        path = self.root / "bin" / name
        path.write_text(f'#!/bin/sh\necho "{name} $*" >>"{self.root}/calls"\n{body}\n')
        path.chmod(0o755)

    def mock_apt(self, body):
        self.mock("id", "echo 0")
        self.mock("dpkg-query", "echo installed 1")
        self.mock("dpkg", "exit 1")  # every version is too old
        self.mock("apt-get", body)

    def calls(self, start):
        lines = (self.root / "calls").read_text().splitlines()
        return [line for line in lines if line.startswith(start)]

    def build(self, group="build"):
        return subprocess.run(
            ["sh", "build.sh", group],
            cwd=self.root,
            env={"PATH": str(self.root / "bin")},
            capture_output=True,
            text=True,
            timeout=60,
            check=False,
        )


@pytest.fixture
def system(tmp_path):
    return System(tmp_path)


def test_a_system_without_libraries_is_told_what_to_install(system):
    done = system.build()
    assert (done.returncode, done.stdout) == (1, "")
    assert "micromamba" in done.stderr and "libsleef-dev" in done.stderr


def test_libraries_that_cmake_finds_are_preferred_to_conda(system):
    system.mock("cmake")
    system.mock("micromamba", CONDA)
    assert system.build().stdout == "built with the system\n"


def test_apt_upgrades_only_what_is_too_old(system):
    system.mock_apt("")
    assert system.build().stdout.endswith("built with the system\n")
    [call] = system.calls("apt-get satisfy -y")
    assert "cmake (>= 3.25)" in call and "ninja" not in call


def test_a_failed_download_stops_the_script(system):
    system.mock_apt('[ "$2" != -y ]')
    system.mock("micromamba", CONDA)
    assert system.build().returncode == 1
    assert system.calls("micromamba") == []


@pytest.mark.parametrize("tool", ["micromamba", "mamba", "conda"])
def test_conda_replaces_packages_that_are_too_old(system, tool):
    system.mock_apt('[ "$1" = update ]')
    system.mock(tool, CONDA)

    for group in ["build", "build", "test", "build"]:
        assert system.build(group).stdout.endswith(f"built with {system.root}/build/conda-env\n")

    assert system.calls("apt-get satisfy -y") == []
    verbs = [call.split()[1] for call in system.calls(tool)]
    assert verbs == ["create", "run", "run", "install", "run", "run"]
    installed = (system.root / "build/conda-env/installed.txt").read_text().splitlines()
    wanted = read_yaml("environment.yml")["dependencies"]
    wanted += read_yaml("tests/environment.yml")["dependencies"]
    assert set(installed) | {"xbyak"} == set(wanted)


def test_checks_resume_only_on_the_same_sources(tmp_path):
    def run(command):
        done = subprocess.run(
            ["sh", "-c", command], cwd=tmp_path, capture_output=True, text=True, check=False
        )
        return done.stdout

    def gates_that_ran():
        return run(
            "sh scripts/check.sh --resume python gcc >&2; cat build/ran; rm build/ran"
        ).split()

    scripts = tmp_path / "scripts"
    scripts.mkdir()
    shutil.copy(SOURCE / "scripts/check.sh", scripts)
    (scripts / "install-deps.sh").touch()
    (scripts / "python-env.sh").touch()
    (scripts / "python-lint.sh").write_text("echo python >>build/ran\n")
    (scripts / "test.sh").write_text("echo gcc >>build/ran; test -e build/passes\n")
    (tmp_path / ".gitignore").write_text("build\n")
    run("git init && git add . && git -c user.name=test -c user.email=test commit -m test")

    assert gates_that_ran() == ["python", "gcc"]
    run("touch build/passes")
    assert gates_that_ran() == ["gcc"]
    assert gates_that_ran() == []
    for change in ["touch new.c", "echo >>new.c", "echo >>scripts/test.sh"]:
        run(change)
        assert gates_that_ran() == ["python", "gcc"]
