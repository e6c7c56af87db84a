#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#
# Runs clang-tidy 22 over every file that a build compiles, or over those whose path begins with one
# of the prefixes:
#
#   python3 scripts/lint.py [--jobs N] [--slowest N] [--nodes N] [--since COMMIT] BUILD-DIRECTORY [PREFIX]...
#
# --since selects the files that differ from a commit, and for each header that differs, one file
# that includes it. It selects all files if the settings differ, or if Git does not know the commit.
#
# --nodes limits the states that the static analyzer explores in one function. Most of the time goes
# into the few functions that reach the default of 225,000. Such a run neither uses nor replaces the
# remembered verdicts.
#
# Each file once, although those for several instruction sets are compiled several times, and each
# in a process of its own: with several files in one, version 14 takes va_start() for missing.
#
# A file without complaints is remembered in BUILD-DIRECTORY/lint by a hash of all that clang-tidy
# saw: the file and every header that it includes, those of the system too, as they stand, since
# comments and macros count; the command; the settings; the version. It is not looked at again until
# one of them changes. Complaints are not remembered, so they are shown until they are mended.

import argparse
import concurrent.futures
import functools
import hashlib
import json
import os
import pathlib
import shlex
import subprocess
import sys
import tempfile
import time

CLANG_TIDY = "clang-tidy-22"
OF_A_COMPILATION = {"-c": 0, "-o": 1, "-MD": 0, "-MMD": 0, "-MF": 1, "-MT": 1, "-MQ": 1}


def first_commands(build):
    """The compilation database with the first command of each file only."""
    commands = {}
    for command in json.loads((build / "compile_commands.json").read_text(encoding="utf-8")):
        commands.setdefault(command["file"], command)
    return commands


@functools.cache
def hash_of(path):
    return hashlib.sha256(pathlib.Path(path).read_bytes()).hexdigest()


def settings_of(path):
    """The files that clang-tidy may take its settings from, nearest first."""
    places = (folder / ".clang-tidy" for folder in pathlib.Path(path).parents)
    return [str(place) for place in places if place.is_file()]


def included(command):
    """The file of the command and every header that it includes; None if it does not compile."""
    words, skip = [], 0
    for word in shlex.split(command["command"]):
        if skip > 0:
            skip -= 1
        elif word in OF_A_COMPILATION:
            skip = OF_A_COMPILATION[word]
        else:
            words.append(word)
    run = subprocess.run(
        [*words, "-M"],
        cwd=command["directory"],
        stdout=subprocess.PIPE,
        stderr=subprocess.DEVNULL,
        text=True,
        check=False,
    )
    if run.returncode != 0:
        return None
    paths = shlex.split(run.stdout.replace("\\\n", " "))[1:]
    return sorted({os.path.join(command["directory"], path) for path in paths})


def key_of(command, paths, version):
    """What the verdict over a file depends on, in one hash; None if it has no good verdict."""
    if paths is None:
        return None
    seen = [version, command["directory"], command["command"]]
    for path in paths + settings_of(command["file"]):
        seen += [path, hash_of(path)]
    return hashlib.sha256("\0".join(seen).encode()).hexdigest()


def changed_since(commit):
    """The absolute paths of the files that differ from a commit or are new; None if Git fails."""
    paths = set()
    for words in (
        ["diff", "--name-only", "--relative", "-z", commit, "--"],
        ["ls-files", "--others", "--exclude-standard", "-z"],
    ):
        run = subprocess.run(["git", *words], capture_output=True, text=True, check=False)
        if run.returncode != 0:
            return None
        paths |= {os.path.abspath(name) for name in run.stdout.split("\0") if os.path.isfile(name)}
    return paths


def covering(changed, paths, commands):
    """Those of the paths that have changed, and enough others to include each changed header."""
    if changed is None or any(path.endswith("/.clang-tidy") for path in changed):
        return paths
    headers_of = functools.cache(
        lambda path: set(map(os.path.normpath, included(commands[path]) or []))
    )
    selected = [path for path in paths if path in changed]
    for header in sorted(path for path in changed if path.endswith((".h", ".def"))):
        nearest = sorted(paths, key=lambda path: -len(os.path.commonpath([path, header])))
        user = next((path for path in selected + nearest if header in headers_of(path)), None)
        if user is not None and user not in selected:
            selected.append(user)
    return selected


class Linter:
    def __init__(self, build, database, nodes):
        self.verdicts = build / "lint"
        self.verdicts.mkdir(exist_ok=True)
        self.database = database
        self.version = subprocess.run(
            [CLANG_TIDY, "--version"], stdout=subprocess.PIPE, text=True, check=True
        ).stdout
        limit = ["-Xclang", "-analyzer-config", "-Xclang", f"max-nodes={nodes}"] if nodes else []
        self.arguments = [f"--extra-arg={word}" for word in limit]

    def lint(self, command):
        """Whether the file is clean, whether it was looked at, and the seconds that took."""
        path = command["file"]
        verdict = self.verdicts / hashlib.sha256(path.encode()).hexdigest()
        paths = None if self.arguments else included(command)
        key = key_of(command, paths, self.version)
        if key is not None and verdict.is_file() and verdict.read_text(encoding="ascii") == key:
            return True, False, 0
        start = time.monotonic()
        run = subprocess.run(
            [CLANG_TIDY, "--quiet", *self.arguments, "-p", self.database, path],
            capture_output=True,
            text=True,
            check=False,
        )
        if run.returncode != 0:
            print(run.stdout or run.stderr, end="", flush=True)
        elif key is not None and key == self.key_again(command, paths):
            verdict.write_text(key, encoding="ascii")
        return run.returncode == 0, True, time.monotonic() - start

    def key_again(self, command, paths):
        """The key as the files stand now: one that was edited meanwhile has no verdict."""
        hash_of.cache_clear()
        return key_of(command, paths, self.version)


def arguments():
    parser = argparse.ArgumentParser(description="clang-tidy over every file that a build compiles")
    parser.add_argument("--jobs", type=int, default=len(os.sched_getaffinity(0)))
    parser.add_argument(
        "--slowest", type=int, default=0, metavar="N", help="tell the slowest N files"
    )
    parser.add_argument("--nodes", type=int, metavar="N", help="a limit for the static analyzer")
    parser.add_argument("--since", metavar="COMMIT", help="look only at what has changed")
    parser.add_argument("build", type=pathlib.Path)
    parser.add_argument("prefixes", nargs="*", type=os.path.abspath)
    return parser.parse_args()


def main():
    options = arguments()
    commands = first_commands(options.build)
    paths = [
        path
        for path in commands
        if not options.prefixes or path.startswith(tuple(options.prefixes))
    ]
    has_files = bool(paths)
    if options.since:
        paths = covering(changed_since(options.since), paths, commands)
    # The largest files first, so that no processor waits for a large one at the end.
    paths.sort(key=os.path.getsize, reverse=True)
    with tempfile.TemporaryDirectory() as database:
        pathlib.Path(database, "compile_commands.json").write_text(
            json.dumps(list(commands.values())), encoding="utf-8"
        )
        linter = Linter(options.build, database, options.nodes)
        with concurrent.futures.ThreadPoolExecutor(options.jobs) as pool:
            results = list(pool.map(lambda path: linter.lint(commands[path]), paths))
    for seconds, path in sorted(
        ((result[2], path) for result, path in zip(results, paths, strict=True)), reverse=True
    )[: options.slowest]:
        print(f"{seconds:6.1f} s {os.path.relpath(path)}")
    complaints = sum(not clean for clean, _, _ in results)
    looked = sum(looked for _, looked, _ in results)
    print(f"{len(results)} files, {looked} looked at, {complaints} with complaints")
    return 1 if complaints > 0 or not has_files else 0


if __name__ == "__main__":
    sys.exit(main())
