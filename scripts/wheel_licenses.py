# SPDX-License-Identifier: Apache-2.0
"""Adds the licences of the bundled libraries to a wheel. The last step of scripts/wheel.sh.

    wheel_licenses.py WHEEL OUTPUT-DIRECTORY conda PREFIX CZMQ-SOURCE
    wheel_licenses.py WHEEL OUTPUT-DIRECTORY debian DIRECTORY     (as aarch64-root.sh leaves it)

It fails if the wheel holds a library of unknown origin, if a licence text is missing, or if the
wheel is too large.
"""

import email
import hashlib
import json
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
from typing import Any

BYTES_MAX = 60_000_000
CONDA_HEAD = """\
This wheel contains the following libraries. The text of each licence is in the directory that has
the library's name. Each project publishes its source at the address given. Except for CZMQ, the
binaries are those of conda-forge, whose recipes name the exact source and patches of each build.
CZMQ, expat, OpenBLAS and Xbyak are linked statically, as are parts of libstdc++, which has the licence
of libgcc. The others are shared libraries in tessera_array.libs, which you may replace.

Several licences refer to the GNU GPL 3, whose text is in gnutls/COPYING. libquadmath, a part of
libgcc, is under the GNU LGPL 2.1, whose text is in gnutls/COPYING.LESSERv2.
"""
DEBIAN_HEAD = """\
This wheel contains the following libraries, as Debian 12 builds them. `apt-get source NAME=VERSION`
fetches the source of each. The copyright notices and licences are in the directory that has the
library's name, and the texts that they refer to are in common-licenses. expat and OpenBLAS are
linked statically. The others are shared libraries in tessera_array.libs, which you may replace.
"""

Package = dict[str, Any]


def bundled_names(root: pathlib.Path, files: dict[str, list[pathlib.Path]]) -> set[str]:
    """Find the packages of the wheel's libraries, by the digests that auditwheel put in their names."""
    known = {
        hashlib.sha256(path.read_bytes()).hexdigest()[:8]: name
        for name, paths in files.items()
        for path in paths
        if re.search(r"\.so[.\d]*$", path.name) and path.is_file() and not path.is_symlink()
    }
    names = set()
    for library in (root / "tessera_array.libs").iterdir():
        digests = [word for word in re.findall(r"-([0-9a-f]{8})\b", library.name) if word in known]
        if not digests:
            sys.exit(f"wheel_licenses.py: {library.name} is not from a known package")
        names.add(known[digests[0]])
    return names


def copy_license(package: Package, target: pathlib.Path) -> str:
    """Copy the licence texts of a package, and return its line of the index."""
    source = pathlib.Path(package["extracted_package_dir"])
    texts = [*source.glob("info/licenses/**/*"), *source.glob("share/licenses/**/*")]
    if not any(text.is_file() for text in texts):
        sys.exit(f"wheel_licenses.py: the package {package['name']} has no licence text")
    (target / package["name"]).mkdir(parents=True)
    for text in filter(pathlib.Path.is_file, texts):
        name = "-".join(text.relative_to(source).parts[2:])
        shutil.copyfile(text, target / package["name"] / name)
    about = json.loads((source / "info/about.json").read_text("utf-8"))
    name, version, build = package["name"], package["version"], package["build"]
    return f"{name} {version} (build {build}): {about['license']}; {about.get('home', '')}"


def add_conda(
    root: pathlib.Path, target: pathlib.Path, prefix: pathlib.Path, czmq: pathlib.Path
) -> list[str]:
    records = [json.loads(path.read_text("utf-8")) for path in prefix.glob("conda-meta/*.json")]
    files = {one["name"]: [prefix / name for name in one["files"]] for one in records}
    names = bundled_names(root, files) | {"expat", "libopenblas", "xbyak"}
    packages = {one["name"]: one for one in records}
    lines = [copy_license(packages[name], target) for name in names]
    (target / "czmq").mkdir()
    shutil.copyfile(czmq / "LICENSE", target / "czmq" / "LICENSE")
    return [*lines, "czmq 4.2.1: MPL-2.0; https://github.com/zeromq/czmq"]


def add_debian(root: pathlib.Path, target: pathlib.Path, home: pathlib.Path) -> list[str]:
    files = {
        path.stem: [home / "root" / name for name in path.read_text("utf-8").splitlines()]
        for path in home.glob("packages/*.list")
    }
    shutil.copytree("/usr/share/common-licenses", target / "common-licenses")
    lines = []
    for name in bundled_names(root, files) | {"libexpat1", "libopenblas0-pthread"}:
        (target / name).mkdir()
        shutil.copy(home / "root/usr/share/doc" / name / "copyright", target / name)
        fields = email.message_from_string((home / f"packages/{name}.control").read_text("utf-8"))
        lines.append(f"{name} {fields['Version']} {fields.get('Homepage', '')}".strip())
    return lines


def declare_bundled(metadata: pathlib.Path) -> None:
    """Add the bundled libraries to the licence expression, which covers only Tessera's source.

    The bundled libcurl also needs the certificates of certifi.
    """
    own = "\nLicense-Expression: Apache-2.0"
    text = metadata.read_text("utf-8")
    if f"{own}\n" not in text:
        sys.exit(f"wheel_licenses.py: {metadata.name} lacks the line {own.strip()!r}")
    declared = f"{own} AND LicenseRef-bundled\nRequires-Dist: certifi"
    metadata.write_text(text.replace(own, declared, 1), "utf-8")


def main() -> None:
    wheel, output, _, *places = map(pathlib.Path, sys.argv[1:])
    head, add = {"conda": (CONDA_HEAD, add_conda), "debian": (DEBIAN_HEAD, add_debian)}[sys.argv[3]]
    with tempfile.TemporaryDirectory() as scratch:
        tool = [sys.executable, "-m", "wheel"]
        subprocess.run([*tool, "unpack", "--dest", scratch, str(wheel)], check=True)
        (root,) = pathlib.Path(scratch).iterdir()
        (info,) = root.glob("*.dist-info")
        target = info / "licenses" / "bundled"
        lines = add(root, target, *places)
        (target / "README").write_text("\n".join([head, *sorted(lines), ""]), "utf-8")
        declare_bundled(info / "METADATA")
        subprocess.run([*tool, "pack", "--dest-dir", str(output), str(root)], check=True)
    made = output / wheel.name
    size = made.stat().st_size
    if size > BYTES_MAX:
        made.unlink()
        sys.exit(f"wheel_licenses.py: {made} would have {size} bytes; the limit is {BYTES_MAX}")
    print(f"{made}: {size / 1e6:.1f} MB, {len(lines)} bundled libraries")


if __name__ == "__main__":
    main()
