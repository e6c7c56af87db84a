#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Prints the integrations whose part has changed since a commit: integrations.py [COMMIT]

tests/integrations.txt lists the parts. Without a commit, or if Git does not know it, all are printed.
"""

import collections
import os
import pathlib
import sys

from lint import changed_since

ROOT = pathlib.Path(__file__).resolve().parent.parent


def read_parts() -> dict[str, list[str]]:
    """Return the starts of the paths of each integration, including the files of its tests."""
    parts = collections.defaultdict(list)
    for line in (ROOT / "tests/integrations.txt").read_text("utf-8").splitlines():
        if not line.startswith("#"):
            name, *starts = line.split()
            if stale := [start for start in starts if not any(ROOT.glob(f"{start}*"))]:
                sys.exit(f"tests/integrations.txt: no path starts with {stale[0]}")
            parts[name] += [f"{ROOT}/{start}" for start in starts]
    for path in ROOT.glob("tests/python/**/*.py"):
        text = path.read_text("utf-8")
        for name, starts in parts.items():
            if f"mark.{name}" in text or f"from test_{name} " in text:
                starts.append(str(path))
    return parts


def main(commits: list[str]) -> None:
    os.chdir(ROOT)
    changed = changed_since(commits[0]) if commits else None
    for name, starts in read_parts().items():
        if changed is None or any(path.startswith(tuple(starts)) for path in changed):
            print(name)


if __name__ == "__main__":
    main(sys.argv[1:])
