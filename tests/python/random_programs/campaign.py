# SPDX-License-Identifier: Apache-2.0
"""Judges the programs of many seeds, and prints one shrunk program for each group of faults."""

import collections
import re
import shlex

from random_programs import files
from random_programs.generating import generate
from random_programs.judging import engine_of, first_fault, judge
from random_programs.shrinking import shrink

COMMAND = "sh tests/python/run.sh --programs build/test"
INCIDENTAL_CALLS = re.compile(r"ar(ra|an)|Variable|assign_|\w+t\d")


def group_of(lines, verdict):
    """Return a name that faults with the same cause are likely to share."""
    if verdict.place:
        return f"{verdict.results['tessera'].split(':')[0]} at {verdict.place}"
    calls = re.findall(r"\.(?:nan)?(\w+)\(|(assigned|written)|func='(?:nan)?(\w+)", lines[-1])
    names = [name for name in map("".join, calls) if not INCIDENTAL_CALLS.match(name)]
    if verdict.facet in ("dims", "labels", "attrs"):  # which do not depend on the statistic
        names = names[:-1] or names
    return f"{verdict.facet} of {'.'.join(dict.fromkeys(names)) or 'an operator or index'}"


def _needs_its_engine(lines, verdict):
    """Whether a fault disappears with the usual settings. Such faults are grouped separately."""
    if (engine := engine_of(lines)) == "usual" or verdict.facet == "bits":
        return engine != "usual"
    return not judge([lines[0].replace(f"'{engine}'", "'usual'"), *lines[1:]]).is_fault


def describe(title, lines, verdict):
    results = [f"{name}: {text}" for name, text in (verdict.results or {}).items()]
    print(title, *lines, *results, sep="\n    ", flush=True)


def run(seeds, selection, stops_early=False):
    """Print the faults of some seeds, and return how many there are."""
    kinds, groups = collections.Counter(), collections.defaultdict(list)
    for seed in seeds:
        lines, verdict = first_fault(*generate(seed, selection))
        kinds[verdict.kind] += 1
        if verdict.is_fault:
            group = group_of(lines, verdict)
            if _needs_its_engine(lines, verdict):
                group += f", in the engine {engine_of(lines)}"
            groups[group].append(seed)
            if len(groups[group]) == 1:
                if verdict.facet != "crash":  # for which each attempt would start a process
                    lines, verdict = shrink(lines, verdict, judge)
                describe(f"\nSeed {seed}: {group}", lines, verdict)
                print(f"    repeat: {COMMAND} judge {shlex.join(lines)}", flush=True)
            if stops_early:
                break
        files.clear()
    print()
    for group, members in sorted(groups.items()):
        print(f"{len(members)} x {group}: seeds {' '.join(map(str, members[:8]))}")
    print(f"{kinds.total()} programs:", ", ".join(f"{n} {kind}" for kind, n in kinds.most_common()))
    print(f"{1000 * kinds['fault'] / kinds.total():.1f} faults in 1,000 programs")
    return kinds["fault"]
