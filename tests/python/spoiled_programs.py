# SPDX-License-Identifier: Apache-2.0
"""Tries the generator of programs on mistakes that are made on purpose, and prints JSON.

It is a program of its own, because the generator's parent process must not import Tessera.
"""

import json
import sys

from random_programs import coverage, engines, files
from random_programs.generating import Selection, generate
from random_programs.judging import first_fault

ON_TESSERA = "__import__('random_programs').libraries.IS_TESSERA"
LABELLED = "labelled=True"
# The options of a source, and what a step gives on Tessera in place of `a`.
MISTAKES = {
    "nothing": ("", "a + 0"),
    "value": ("", "assigned(a, (1, 2), a[1, 2] + 0.001)"),
    "dtype": ("", "a.astype('f4')"),
    "mask": ("mask='numpy'", "xp.ma.getdata(a)"),
    "label": (LABELLED, "a.assign_coords(x=a.x[::-1].values)"),
    "attribute": (LABELLED, "a.assign_attrs(units='km')"),
    "error": ("", "a[99]"),
}
SEEDS = range(12)


def verdict_on(options, mistake, before=()):
    source = f"a = first = source((4, 3), chunks=[2, 2], {options})"
    step = f"a = {mistake} if {ON_TESSERA} else a"
    verdict = first_fault(["setup()", source, *before, step], None)[1]
    return f"{verdict.kind} {verdict.facet}".strip()


def programs():
    return [generate(seed, Selection(families=["arrays", "xarray"]))[0] for seed in SEEDS]


def gaps_with_a_new_function():
    import tessera.array

    tessera.array.unheard_of = tessera.array.flip
    coverage.EXPANSIONS, coverage.VOCABULARIES["routines"] = 2, ["arrays"]  # to save time
    return list(coverage.complaints("operation", *coverage.operations_without_vocabulary(), {}))


def main():
    found = {name: verdict_on(*mistake) for name, mistake in MISTAKES.items()}
    found["value without Dask"] = verdict_on(*MISTAKES["value"], ["a = xp.sort(a, axis=0)"])
    found["programs"] = programs(), engines.call("usual", programs)
    found["gaps"] = engines.call("usual", gaps_with_a_new_function)
    found["modules"] = [name for name in sys.modules if name.startswith("tessera")]
    return found


if __name__ == "__main__":
    import spoiled_programs  # under which name the child finds the functions

    with files.shared_folder():
        print(json.dumps(spoiled_programs.main()))
        engines.stop()
