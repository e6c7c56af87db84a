# SPDX-License-Identifier: Apache-2.0
"""Lays out the package of a build tree as an installation would: unpack.py BUILD DIRECTORY

A directory that is up to date stays as it is, so that runs at the same time can share it.
"""

import compileall
import fcntl
import pathlib
import shutil
import subprocess
import sys
import tomllib

SOURCE = pathlib.Path(__file__).resolve().parents[2]


def state_of_inputs(build):
    paths = [SOURCE / "pyproject.toml", *(SOURCE / "python/tessera").rglob("*")]
    paths += [*build.glob("bin/*"), *build.glob("lib/*.so*")]
    files = sorted(path for path in paths if path.is_file() and path.suffix != ".pyc")
    return "\n".join([sys.version, *(f"{path} {path.stat().st_mtime_ns}" for path in files)])


def remove_package(site):
    """Keep only the bytecode of the modules that still exist. The next copy can use most of it."""
    for folder in site.glob("tessera_array-*"):
        shutil.rmtree(folder)
    for folder, _, names in (site / "tessera").walk(top_down=False):
        source = SOURCE / "python" / folder.relative_to(site).parent
        for name in names:
            if folder.name != "__pycache__" or not (source / f"{name.split('.')[0]}.py").exists():
                (folder / name).unlink()
        if not any(folder.iterdir()):
            folder.rmdir()


def copy_package(build, site):
    ignore = shutil.ignore_patterns("__pycache__")
    shutil.copytree(SOURCE / "python/tessera", site / "tessera", ignore=ignore, dirs_exist_ok=True)
    words = ["cmake", "--install", build, "--component", "python", "--prefix", site]
    subprocess.run(words, check=True, stdout=subprocess.DEVNULL)
    # Without bytecode, every process that a test starts would compile the package again.
    if not compileall.compile_dir(site / "tessera", quiet=1):
        sys.exit("unpack.py: the package does not compile")


def write_metadata(site):
    project = tomllib.loads((SOURCE / "pyproject.toml").read_text("utf-8"))["project"]
    header = (SOURCE / "include/tessera/version.h").read_text("utf-8")
    version = header.split('TEXT "')[1].split('"')[0]
    info = site / f"tessera_array-{version}.dist-info"
    info.mkdir()
    (info / "METADATA").write_text(
        f"Metadata-Version: 2.1\nName: {project['name']}\nVersion: {version}\n"
    )
    with open(info / "entry_points.txt", "w") as file:
        for group, entries in project["entry-points"].items():
            print(f"[{group}]", *map(" = ".join, entries.items()), sep="\n", file=file)


def main(build, site):
    site.mkdir(parents=True, exist_ok=True)
    with open(site / "inputs.txt", "a+") as record:
        fcntl.flock(record, fcntl.LOCK_EX)
        record.seek(0)
        if record.read() != (state := state_of_inputs(build)):
            record.truncate(0)
            remove_package(site)
            copy_package(build, site)
            write_metadata(site)
            record.write(state)


main(*map(pathlib.Path, sys.argv[1:]))
