#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Fails if a test was skipped: python3 scripts/skips.py [--sanitized] REPORT...

A report is the JUnit file of a run of ctest. It has the entries that ctest skipped, and in their
output the cases that Criterion and pytest skipped. A skip whose reason mentions a sanitizer is
expected in a build that has one. The tests of several hosts are expected to skip where network
namespaces cannot be made, as in a chroot or most containers.
"""

import argparse
import re
import subprocess
import sys
from collections.abc import Iterator
from xml.etree import ElementTree

CASE = re.compile(r"^SKIPPED .*$", re.MULTILINE)
NEED_NAMESPACES = (
    "cluster.test_addresses",
    "cluster.test_hosts",
    "python.collections",
    "python.collections_client",
    "python.collections_thorough",
    "python.credentials",
    "python.credentials_thorough",
    "python.hosts",
    "python.hosts_thorough",
)


def has_namespaces() -> bool:
    probe = "unshare --net --mount sh -c 'ip link add type veth && ip link add type bridge'"
    return subprocess.run(["sh", "-c", probe], capture_output=True, check=False).returncode == 0


def skips(report: str, is_sanitized: bool) -> Iterator[str]:
    for test in ElementTree.parse(report).iter("testcase"):
        if test.find("skipped") is not None and (
            test.get("name") not in NEED_NAMESPACES or has_namespaces()
        ):
            yield f"{test.get('name')}: skipped as a whole"
        for line in CASE.findall(test.findtext("system-out", "")):
            lacks_namespace = "namespace" in line and not has_namespaces()
            if not lacks_namespace and not (is_sanitized and "sanitizer" in line.lower()):
                yield f"{test.get('name')}: {line}"


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--sanitized", action="store_true")
    parser.add_argument("reports", nargs="+")
    options = parser.parse_args()
    found = [line for report in options.reports for line in skips(report, options.sanitized)]
    for line in found:
        print(f"unexpected skip: {line}", file=sys.stderr)
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())
