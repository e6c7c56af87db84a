# SPDX-License-Identifier: Apache-2.0
"""Adds the licences of the bundled libraries to a wheel. The last step of scripts/wheel.sh.

    wheel_licenses.py WHEEL CONDA-PREFIX CZMQ-SOURCE OUTPUT-DIRECTORY

It fails if the wheel holds a library of unknown origin, if a licence text is missing, or if the
wheel is too large.
"""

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
HEAD = """\
This wheel contains the following libraries. The text of each licence is in the directory that has
the library's name. Each project publishes its source at the address given. Except for CZMQ, the
binaries are those of conda-forge, whose recipes name the exact source and patches of each build.
CZMQ, OpenBLAS and Xbyak are linked statically, as are parts of libstdc++, which has the licence of
libgcc. The others are shared libraries in tessera_array.libs, which you may replace.

Several licences refer to the GNU GPL 3, whose text is in gnutls/COPYING. libquadmath, a part of
libgcc, is under the GNU LGPL 2.1, whose text is in gnutls/COPYING.LESSERv2.
"""

Package = dict[str, Any]


def packages_by_digest(prefix: pathlib.Path) -> dict[str, Package]:
    """Map the digest that auditwheel appends to a library's name to its conda package."""
    found = {}
    for record in (prefix / "conda-meta").glob("*.json"):
        package = json.loads(record.read_text("utf-8"))
        for name in package["files"]:
            if re.fullmatch(r"lib/[^/]+\.so[.\d]*", name) and not (prefix / name).is_symlink():
                found[hashlib.sha256((prefix / name).read_bytes()).hexdigest()[:8]] = package
    return found


def bundled_packages(root: pathlib.Path, prefix: pathlib.Path) -> list[Package]:
    known = packages_by_digest(prefix)
    packages = {"libopenblas": next(p for p in known.values() if p["name"] == "libopenblas")}
    (xbyak,) = (prefix / "conda-meta").glob("xbyak-*.json")
    packages["xbyak"] = json.loads(xbyak.read_text("utf-8"))
    for library in (root / "tessera_array.libs").iterdir():
        digests = [word for word in re.findall(r"-([0-9a-f]{8})\b", library.name) if word in known]
        if not digests:
            sys.exit(f"wheel_licenses.py: {library.name} is not from {prefix}")
        packages[known[digests[0]]["name"]] = known[digests[0]]
    return [packages[name] for name in sorted(packages)]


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


def declare_bundled(metadata: pathlib.Path) -> None:
    """Add the bundled libraries to the licence expression, which covers only Tessera's source."""
    own = "\nLicense-Expression: Apache-2.0"
    text = metadata.read_text("utf-8")
    if f"{own}\n" not in text:
        sys.exit(f"wheel_licenses.py: {metadata.name} lacks the line {own.strip()!r}")
    metadata.write_text(text.replace(own, f"{own} AND LicenseRef-bundled", 1), "utf-8")


def main() -> None:
    wheel, prefix, czmq, output = map(pathlib.Path, sys.argv[1:])
    with tempfile.TemporaryDirectory() as scratch:
        tool = [sys.executable, "-m", "wheel"]
        subprocess.run([*tool, "unpack", "--dest", scratch, str(wheel)], check=True)
        (root,) = pathlib.Path(scratch).iterdir()
        (info,) = root.glob("*.dist-info")
        target = info / "licenses" / "bundled"
        lines = [copy_license(package, target) for package in bundled_packages(root, prefix)]
        (target / "czmq").mkdir()
        shutil.copyfile(czmq / "LICENSE", target / "czmq" / "LICENSE")
        lines.append("czmq 4.2.1: MPL-2.0; https://github.com/zeromq/czmq")
        (target / "README").write_text("\n".join([HEAD, *sorted(lines), ""]), "utf-8")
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
