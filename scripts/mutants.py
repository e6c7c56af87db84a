#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#
# What scripts/mutants.sh does; its head tells how to call it.
#
# The tests that judge a mistake are found by names: those that call functions of the changed file,
# then those that call functions that do, and so on. For files that are only reached through
# processes of their own, or matter when something breaks, the table BROAD names more. All are
# linked with LeakSanitizer, so that a free left out is noticed too; of the other mistakes it says
# nothing. tests/planted.cmake names those that cannot be.

import argparse
import collections
import contextlib
import ctypes
import fcntl
import fnmatch
import functools
import itertools
import json
import os
import pathlib
import random
import re
import shlex
import signal
import subprocess
import sys
import time

from mutants_kinds import Mistake, mistakes_in
from mutants_known import KNOWN

ROOT = pathlib.Path(__file__).resolve().parent.parent
COPY = ROOT / "build" / "mutants" / "source"
BUILD = COPY / "build" / "test"
PRODUCT = ("engine", "scheduler", "worker")
SHARE_MIN = 0.9
TESTS_MAX = 8  # found by names, for one mistake
TESTS_OF_BUILD = 4  # whose programs are linked at once
SECONDS_OF_TEST = 90  # then it hangs, which is noticed
PR_SET_CHILD_SUBREAPER = 36  # of <sys/prctl.h>
FAILURE = re.compile(rb"(Address|Leak)Sanitizer|runtime error:|Assertion Failed")

# Programs and libraries of their own that tests start or load.
STARTED_TOO = {
    "cluster.firewall": {"detour_worker"},
    "cluster.nanny": {"blas_that_exits"},
    "cluster.open_door": {"open_scheduler", "open_worker"},
}

FAULTS = [
    "cluster.comeback",
    "cluster.journal",
    "cluster.scheduler_faults",
    "cluster.worker_faults",
    "cluster.detached",
    "cluster.drain",
    "cluster.clients",
    "cluster.record",
]
BROAD = [
    ("scheduler/core/", ["unit.sched_*", "sim.seeds_0", "sim.seeds_1"]),
    ("worker/core/", ["unit.worker*", "sim.seeds_0", "sim.seeds_1"]),
    ("scheduler/daemon/", [*FAULTS, "cluster.claims"]),
    ("worker/loop/", [*FAULTS, "cluster.memory", "cluster.hosted"]),
    ("worker/daemon/", [*FAULTS, "cluster.memory", "cluster.nanny"]),
    (
        "engine/runtime/remote",
        ["cluster.test_identity", *FAULTS, "cluster.save", "cluster.firewall"],
    ),
    (
        "engine/net/",
        [
            "race.transfer",
            "race.auth",
            "cluster.worker_faults",
            "cluster.security",
            "cluster.keys",
            "cluster.firewall",
        ],
    ),
    ("engine/storage/npy/", ["api.save", "cluster.save"]),
    ("engine/exec/", ["api.identity", "api.expressions"]),
    ("engine/kernel/", ["api.elementwise", "api.reduce"]),
    ("engine/runtime/", ["api.future", "api.memory", "race.session"]),
]


# ---- the copy


def project_files():
    listed = subprocess.run(
        ["git", "ls-files", "-co", "--exclude-standard", "-z"],
        cwd=ROOT,
        check=True,
        capture_output=True,
    ).stdout.decode()
    return [name for name in listed.split("\0") if name and (ROOT / name).is_file()]


def update_copy():
    """Makes the copy what the work tree is; files that are the same keep their times."""
    names = set(project_files())
    for name in names:
        target, text = COPY / name, (ROOT / name).read_bytes()
        if not target.is_file() or target.read_bytes() != text:
            target.parent.mkdir(parents=True, exist_ok=True)
            target.write_bytes(text)
            target.chmod((ROOT / name).stat().st_mode)
    for folder, folders, files in os.walk(COPY):
        if pathlib.Path(folder) == COPY:
            folders[:] = [name for name in folders if name != "build"]
        for name in files:
            path = pathlib.Path(folder) / name
            if path.relative_to(COPY).as_posix() not in names:
                path.unlink()


def run_quietly(words, cwd=COPY):
    return subprocess.run(
        words, cwd=cwd, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False
    )


def configure():
    done = run_quietly(["cmake", "--preset", "test", "-DCMAKE_EXE_LINKER_FLAGS=-fsanitize=leak"])
    if done.returncode != 0:
        sys.exit(done.stdout.decode(errors="replace"))


def build(targets):
    """None, or what went wrong."""
    done = run_quietly(["ninja", "-C", str(BUILD), *sorted(targets)])
    return None if done.returncode == 0 else done.stdout.decode(errors="replace")[-3000:]


@functools.cache
def compilations():
    return json.loads((BUILD / "compile_commands.json").read_text(encoding="utf-8"))


def object_code(path):
    """The code of a file of the copy by itself, for each instruction set; None if it has none."""
    full = str(COPY / path)
    found = [item for item in compilations() if item["file"] == full]
    if not found:  # it is compiled as one with its folder
        layer = "tess_" + "_".join(path.split("/")[:2]) + ".dir"
        found = [item for item in compilations() if f"/{layer}/Unity/" in item["file"]]
    codes = []
    for item in found:
        out = BUILD / "mutant.o"
        words = [full if word == item["file"] else word for word in shlex.split(item["command"])]
        words[words.index("-o") + 1] = str(out)
        if run_quietly(words, item["directory"]).returncode != 0:
            return None
        codes.append(out.read_bytes())
    return codes


# ---- the tests


@functools.cache
def test_commands():
    """The command of each test, by its name."""
    commands = {}
    text = (BUILD / "tests" / "CTestTestfile.cmake").read_text(encoding="utf-8")
    for match in re.finditer(r"^add_test\((?:\[=\[(.+?)\]=\]|(\S+)) (.*)\)$", text, re.M):
        commands[match.group(1) or match.group(2)] = re.findall(
            r'"((?:\\.|[^"\\])*)"', match.group(3)
        )
    return commands


def targets_of(test):
    program = pathlib.Path(test_commands()[test][0])
    targets = {program.name} if BUILD in program.parents else {"cluster_run_programs"}
    if test.startswith(("cluster.", "bench.")):
        targets |= {"tessera-scheduler", "tessera-worker", "held_worker", "sim_main"}
        targets |= STARTED_TOO.get(test, set())
    return targets


@functools.cache
def words_of(name):
    return collections.Counter(re.findall(r"\w+", text_of(name)))


@functools.cache
def functions_of(name):
    """The functions of a file that others may call."""
    lines = text_of(name).split("\n")
    return frozenset(
        match.group(1) or match.group(2)
        for before, line in itertools.pairwise(lines)
        for match in [re.match(r"(?:\w[\w *]*)?\((\w+)\)\(|(\w+)\(", line)]
        if match and not before.startswith("static") and match.group(2) != "main"
    )


@functools.cache
def c_files():
    return [
        path.relative_to(COPY).as_posix()
        for folder in (*PRODUCT, "tests")
        for path in sorted((COPY / folder).rglob("*.c"))
    ]


def test_of_source(name):
    folder, stem = name.split("/")[-2:]
    test = folder + "." + re.sub(r"^(test|race|fuzz)_", "", stem[:-2])
    return test if test in test_commands() else None


def tests_of(path):
    """Tests for a changed file, the likeliest first."""
    found, seen, files = [], {path}, [path]
    while files and len(found) < TESTS_MAX:
        names = set().union(*(functions_of(name) for name in files))
        files, tests = [], []
        for name in c_files():
            uses = 0 if name in seen else sum(words_of(name)[word] for word in names)
            if uses > 0:
                seen.add(name)
                test = test_of_source(name) if name.startswith("tests/") else None
                stem = pathlib.Path(path).stem.split("_")[0]
                is_slow = name.startswith("tests/cluster")
                tests += [(stem not in name, is_slow, -uses, test)] if test else []
                files += [] if test else [name]
        found += [test for *_, test in sorted(tests)]
    own = fnmatch.filter(test_commands(), "unit." + pathlib.Path(path).stem)
    found = own + [test for test in found[:TESTS_MAX] if test not in own]
    for start, patterns in BROAD:
        if path.startswith(start):
            found += [
                name
                for pattern in patterns
                for name in fnmatch.filter(test_commands(), pattern)
                if name not in found
            ]
    return found


def end_children():
    """Ends what a test left running; what was started by what is gone has become ours."""
    while True:
        children = pathlib.Path("/proc/thread-self/children").read_text(encoding="ascii").split()
        if not children:
            break
        for child in children:
            os.kill(int(child), signal.SIGKILL)
            with contextlib.suppress(ChildProcessError):
                os.waitpid(int(child), 0)


def fails(test, seconds, looks_for_leaks):
    """Whether a test fails, hangs or leaks; and whether it hangs."""
    environment = dict(
        os.environ,
        TESSERA_BIN=str(BUILD / "bin"),
        TESSERA_SOURCE=str(COPY),
        TESSERA_SCHEDULER="",
        TESSERA_CHECK_MEMORY="1",
        TESSERA_SANITIZED="leak",
        LSAN_OPTIONS=f"handle_sigbus=0:detect_leaks={int(looks_for_leaks)}",
    )
    log, hangs = BUILD / "mutant.log", False
    with log.open("wb") as out:
        process = subprocess.Popen(
            test_commands()[test],
            cwd=BUILD,
            env=environment,
            stdout=out,
            stderr=out,
            stdin=subprocess.DEVNULL,
            start_new_session=True,
        )
        try:
            code = process.wait(seconds)
        except subprocess.TimeoutExpired:
            code, hangs = -1, True
        finally:
            end_children()
    return code not in (0, 77) or FAILURE.search(log.read_bytes()) is not None, hangs


# ---- the mistakes


def text_of(name):
    return (COPY / name).read_text(encoding="utf-8")


def line_of(mistake):
    return text_of(mistake.path).count("\n", 0, mistake.start) + 1


def random_mistakes(rng, places):
    """Without end: a kind, and one of its mistakes."""
    sites = collections.defaultdict(list)
    for name in c_files():
        if name.startswith(places):
            for kind, found in mistakes_in(name, text_of(name)).items():
                sites[kind] += found
    if not sites:
        sys.exit("mutants: there is nothing to change in " + " ".join(places))
    while any(sites.values()):
        kind = rng.choice(sorted(kind for kind, found in sites.items() if found))
        yield sites[kind].pop(rng.randrange(len(sites[kind])))


def known_mistakes(names):
    unknown = set(names) - {known.name for known in KNOWN}
    if unknown:
        sys.exit(
            f"mutants: not known: {' '.join(sorted(unknown))}; there are: "
            + " ".join(known.name for known in KNOWN)
        )
    for known in KNOWN:
        if names and known.name not in names:
            continue
        text = text_of(known.path)
        if text.count(known.old) != 1:
            sys.exit(
                f"mutants: {known.name}: its text is not once in {known.path}: "
                "mend scripts/mutants_known.py"
            )
        start = text.index(known.old)
        yield (
            known,
            Mistake(
                known.path,
                start,
                start + len(known.old),
                known.new,
                known.name,
                "free" in known.old,
            ),
        )


# ---- the judgement


class Judge:
    def __init__(self):
        self.codes = {}  # of files without a mistake
        self.sound = {}  # whether a test passes without one

    def is_sound(self, test, looks_for_leaks, is_slow):
        """A test that was slow is asked again: the machine may be busier than before."""
        what = (test, looks_for_leaks)
        if is_slow or what not in self.sound:
            self.sound[what] = (
                build(targets_of(test)) is None
                and not fails(test, SECONDS_OF_TEST, looks_for_leaks)[0]
            )
            if not self.sound[what]:
                print(f"  {test} fails without a mistake too, and says nothing", flush=True)
        return self.sound[what]

    def judge(self, mistake, tests):
        """The test that notices a mistake, "" if none does, None if it is none; how many judged."""
        file = COPY / mistake.path
        text = file.read_text(encoding="utf-8")
        if mistake.path not in self.codes:
            self.codes[mistake.path] = object_code(mistake.path)
        doubted, hangs, judged = "", False, 0
        tests = [test for test in tests if self.sound.get((test, mistake.leaks), True)]
        file.write_text(
            text[: mistake.start] + mistake.text + text[mistake.end :], encoding="utf-8"
        )
        try:
            code = object_code(mistake.path)
            if code is None or code == self.codes[mistake.path]:
                return None, 0
            for i, test in enumerate(tests):
                if doubted:
                    break
                targets = set().union(*map(targets_of, tests[i : i + TESTS_OF_BUILD]))
                if i % TESTS_OF_BUILD == 0 and build(targets) is not None:
                    return None, 0
                judged += 1
                failed, hangs = fails(test, SECONDS_OF_TEST, mistake.leaks)
                doubted = test if failed else ""
        finally:
            file.write_text(text, encoding="utf-8")
        if doubted and not self.is_sound(doubted, mistake.leaks, hangs):
            doubted, more = self.judge(mistake, tests[tests.index(doubted) + 1 :])
            return doubted, judged - 1 + more
        return doubted, judged


def show(mistake, test, judged, seconds):
    verdict = f"noticed by {test}" if test else f"SURVIVES {judged} tests"
    print(
        f"{mistake.path}:{line_of(mistake)}: {mistake.what}: {verdict}, {seconds:.0f} s", flush=True
    )


def main():
    parser = argparse.ArgumentParser(prog="mutants.sh")
    parser.add_argument("--count", type=int, default=20)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--known", action="store_true")
    parser.add_argument("places", nargs="*", metavar="FOLDER, FILE or, with --known, NAME")
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1)
    COPY.mkdir(parents=True, exist_ok=True)
    lock = (COPY.parent / "lock").open("w")
    try:
        fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        sys.exit("mutants: another run uses the copy")
    update_copy()
    configure()
    judge, noticed, survivors = Judge(), 0, []
    if options.known:
        work = ((mistake, known.tests) for known, mistake in known_mistakes(options.places))
        count, share = len(KNOWN), 1.0
    else:
        places = tuple(options.places) or PRODUCT
        work = (
            (mistake, tests_of(mistake.path))
            for mistake in random_mistakes(random.Random(options.seed), places)
        )
        count, share = options.count, SHARE_MIN
    for mistake, tests in work:
        start = time.monotonic()
        test, judged = judge.judge(mistake, tests)
        if test is None and options.known:
            sys.exit(f"mutants: {mistake.what}: it does not compile, or changes nothing")
        if test is None:
            continue
        show(mistake, test, judged, time.monotonic() - start)
        noticed += test != ""
        survivors += [mistake] if test == "" else []
        if noticed + len(survivors) == count:
            break
    total = noticed + len(survivors)
    print(f"mutants: {noticed} of {total} noticed")
    for mistake in survivors:
        print(f"  nobody notices {mistake.path}:{line_of(mistake)}: {mistake.what}")
    sys.exit(0 if noticed >= share * total else 1)


if __name__ == "__main__":
    main()
