# SPDX-License-Identifier: Apache-2.0
"""Makes the wheel and the source archive of the package, for pip and other frontends (PEP 517).

It needs nothing from PyPI, so it works offline: CMake builds the extension, the library and the
daemons, and this file puts them into a wheel with the Python sources. What was built stays in
build/python, so the next installation from the same checkout is quick. An existing build tree with
TESSERA_PYTHON is used instead where it is named:

    pip install --config-settings build-dir=build/test .
"""

from __future__ import annotations

import base64
import hashlib
import os
import pathlib
import re
import shutil
import subprocess
import sys
import sysconfig
import tarfile
import tempfile
import tomllib
import zipfile

ROOT = pathlib.Path(__file__).resolve().parent.parent
PACKAGE = ROOT / "python" / "tessera"
# With the targets that make them.
PROGRAMS = {
    "tessera": "tessera-cli",
    "tessera-scheduler": "tessera-scheduler",
    "tessera-store": "tessera-store",
    "tessera-worker": "tessera-worker",
}
TOOLS = ("cmake", "pkg-config")

Settings = dict[str, str] | None


def version() -> str:
    """The version of the C library, which is written in its header alone."""
    text = (ROOT / "include/tessera/version.h").read_text(encoding="utf-8")
    match = re.search(r'TESS_VERSION_TEXT "([^"]+)"', text)
    assert match is not None
    return match.group(1)


def build(directory: pathlib.Path) -> None:
    """Configures and builds the extension and the daemons, with CMake's own words on errors."""
    missing = [tool for tool in TOOLS if shutil.which(tool) is None]
    if missing:
        sys.exit(
            f"tessera: {' and '.join(missing)} not found; on Debian 12, "
            "'sh scripts/install-deps.sh python' installs all that the build needs"
        )
    generator = ["-G", "Ninja"] if shutil.which("ninja") else []
    options = {
        "CMAKE_BUILD_TYPE": "Release",
        "CMAKE_C_FLAGS_RELEASE": "-O2 -DNDEBUG",
        "TESSERA_PYTHON": "ON",
        "TESSERA_TESTS": "OFF",
        "TESSERA_BENCH": "OFF",
        "TESSERA_EXAMPLES": "OFF",
        "Python3_EXECUTABLE": sys.executable,
    }
    words = [f"-D{name}={value}" for name, value in options.items()]
    subprocess.run(["cmake", "-S", ROOT, "-B", directory, *generator, *words], check=True)
    jobs = str(len(os.sched_getaffinity(0)))
    targets = ["python_core", *PROGRAMS.values()]
    subprocess.run(["cmake", "--build", directory, "-j", jobs, "--target", *targets], check=True)


def built_files(directory: pathlib.Path) -> dict[str, pathlib.Path]:
    """What CMake made, by its name in the package. The library goes by the name that is loaded."""
    library = next(path for path in (directory / "lib").glob("libtessera.so.?") if path.exists())
    extensions = ("_core.abi3.so", "_daemon.abi3.so", "_ranks.abi3.so")
    files = {name: directory / "lib" / name for name in extensions}
    files[library.name] = library.resolve()
    return files | {f"bin/{name}": directory / "bin" / name for name in PROGRAMS}


def metadata() -> dict[str, str]:
    """The files of the .dist-info folder but RECORD, by name."""
    project = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))["project"]
    lines = [
        "Metadata-Version: 2.1",
        f"Name: {project['name']}",
        f"Version: {version()}",
        f"Summary: {project['description']}",
        f"License: {project['license']['text']}",
        f"Requires-Python: {project['requires-python']}",
        *(f"Requires-Dist: {need}" for need in project["dependencies"]),
        "Description-Content-Type: text/markdown",
        "",
        (ROOT / project["readme"]).read_text(encoding="utf-8"),
    ]
    platform = sysconfig.get_platform().replace("-", "_").replace(".", "_")
    wheel = [
        "Wheel-Version: 1.0",
        "Generator: tessera",
        "Root-Is-Purelib: false",
        f"Tag: cp311-abi3-{platform}",
    ]
    entries = []
    groups = {"console_scripts": project.get("scripts", {})} | project.get("entry-points", {})
    for group, names in groups.items():
        entries += [f"[{group}]", *(f"{name} = {value}" for name, value in names.items()), ""]
    return {
        "METADATA": "\n".join(lines),
        "WHEEL": "\n".join(wheel) + "\n",
        "entry_points.txt": "\n".join(entries),
        "LICENSE": (ROOT / "LICENSE").read_text(encoding="utf-8"),
    }


def dist_info() -> str:
    return f"tessera-{version()}.dist-info"


class Wheel:
    """A wheel that is being written, with the hashes that its RECORD needs."""

    def __init__(self, path: pathlib.Path) -> None:
        self.archive = zipfile.ZipFile(path, "w", zipfile.ZIP_DEFLATED)
        self.record: list[str] = []

    def add(self, name: str, data: bytes, mode: int = 0o644) -> None:
        entry = zipfile.ZipInfo(name)  # dated 1980, so that equal sources make equal wheels
        entry.external_attr = (0o100000 | mode) << 16
        entry.compress_type = zipfile.ZIP_DEFLATED
        self.archive.writestr(entry, data)
        digest = base64.urlsafe_b64encode(hashlib.sha256(data).digest()).rstrip(b"=").decode()
        self.record.append(f"{name},sha256={digest},{len(data)}")

    def close(self) -> None:
        name = f"{dist_info()}/RECORD"
        self.record.append(f"{name},,")
        self.archive.writestr(name, "\n".join(self.record) + "\n")
        self.archive.close()


def build_wheel(
    wheel_directory: str, config_settings: Settings = None, metadata_directory: str | None = None
) -> str:
    """Hook of PEP 517."""
    named = (config_settings or {}).get("build-dir")
    directory = ROOT / (named or "build/python")
    if named is None and not os.access(ROOT, os.W_OK):
        directory = pathlib.Path(tempfile.mkdtemp(prefix="tessera-"))
    if named is None:
        build(directory)
    texts = metadata()
    tag = texts["WHEEL"].rsplit("Tag: ", 1)[1].strip()
    name = f"tessera-{version()}-{tag}.whl"
    wheel = Wheel(pathlib.Path(wheel_directory) / name)
    for path in sorted(PACKAGE.rglob("*")):
        if path.is_file() and path.suffix in (".py", ".pyi", ".typed"):
            wheel.add(f"tessera/{path.relative_to(PACKAGE).as_posix()}", path.read_bytes())
    for inside, path in built_files(directory).items():
        wheel.add(f"tessera/{inside}", path.read_bytes(), 0o755)
    for file, text in texts.items():
        wheel.add(f"{dist_info()}/{file}", text.encode())
    wheel.close()
    return name


def prepare_metadata_for_build_wheel(
    metadata_directory: str, config_settings: Settings = None
) -> str:
    """Hook of PEP 517: lets a frontend see the dependencies before anything is built."""
    folder = pathlib.Path(metadata_directory) / dist_info()
    folder.mkdir()
    for file, text in metadata().items():
        (folder / file).write_text(text, encoding="utf-8")
    return folder.name


def build_sdist(sdist_directory: str, config_settings: Settings = None) -> str:
    """Hook of PEP 517: what git knows of the checkout, or all of it but build trees."""
    name = f"tessera-{version()}"
    listed = subprocess.run(
        ["git", "ls-files", "-z"], cwd=ROOT, stdout=subprocess.PIPE, check=False
    )
    if listed.returncode == 0:
        files = [ROOT / word for word in listed.stdout.decode().split("\0") if word]
    else:
        files = [path for path in ROOT.rglob("*") if path.relative_to(ROOT).parts[0] != "build"]
    with tarfile.open(pathlib.Path(sdist_directory) / f"{name}.tar.gz", "w:gz") as archive:
        for path in sorted(files):
            if path.is_file():
                archive.add(path, f"{name}/{path.relative_to(ROOT).as_posix()}")
        info = metadata()["METADATA"].encode()
        entry = tarfile.TarInfo(f"{name}/PKG-INFO")
        entry.size = len(info)
        with tempfile.TemporaryFile() as file:
            file.write(info)
            file.seek(0)
            archive.addfile(entry, file)
    return f"{name}.tar.gz"
