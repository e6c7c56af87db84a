# SPDX-License-Identifier: Apache-2.0
"""Lays out the package of a build tree as an installation would: unpack.py BUILD DIRECTORY"""

import compileall
import pathlib
import shutil
import subprocess
import sys
import tomllib

source = pathlib.Path(__file__).resolve().parents[2]
build, site = map(pathlib.Path, sys.argv[1:])
shutil.copytree(source / "python/tessera", site / "tessera")
words = ["cmake", "--install", build, "--component", "python", "--prefix", site]
subprocess.run(words, check=True, stdout=subprocess.DEVNULL)
# Without bytecode, every process that a test starts would compile the package again.
if not compileall.compile_dir(site / "tessera", quiet=1):
    sys.exit("unpack.py: the package does not compile")

project = tomllib.loads((source / "pyproject.toml").read_text("utf-8"))["project"]
version = (source / "include/tessera/version.h").read_text("utf-8").split('TEXT "')[1].split('"')[0]
info = site / f"tessera_array-{version}.dist-info"
info.mkdir()
(info / "METADATA").write_text(
    f"Metadata-Version: 2.1\nName: {project['name']}\nVersion: {version}\n"
)
with open(info / "entry_points.txt", "w") as file:
    for group, entries in project["entry-points"].items():
        print(f"[{group}]", *map(" = ".join, entries.items()), sep="\n", file=file)
