# SPDX-License-Identifier: Apache-2.0
"""Makes a program with a fault simpler, as long as it has the same fault."""

import ast
import re

NEEDED_KEYWORDS = "labelled", "axis", "dask", "depth", "dtype", "output_dtypes"


def _without_a_keyword(line):
    tree = ast.parse(line)
    for call in [node for node in ast.walk(tree) if isinstance(node, ast.Call)]:
        keywords = call.keywords
        for keyword in keywords:
            if keyword.arg and keyword.arg not in NEEDED_KEYWORDS:
                call.keywords = [one for one in keywords if one is not keyword]
                yield ast.unparse(tree)
        call.keywords = keywords


def _simpler(lines):
    """Yield programs with a step or a keyword less, or with a shorter axis. Bold ones come first."""
    setup, source, *steps = lines
    shape = ast.literal_eval(re.search(r"source\((\([^)]*\))", source)[1])
    kept = "".join(re.findall(r", (?:labelled|dtype|flavour|mask)=[^,)]+", source))
    yield ["setup(flox=False)" if "flox=False" in setup else "setup()", source, *steps]
    yield [setup, source, *steps[-1:]]
    yield [setup, f"a = first = source({tuple(min(n, 4) for n in shape)}{kept})", *steps]
    for at in range(2, len(lines) - 1):
        yield lines[:at] + lines[at + 1 :]
    for at, line in enumerate(lines):
        for shorter in _without_a_keyword(line):
            yield [*lines[:at], shorter, *lines[at + 1 :]]
    for axis, length in enumerate(shape):
        for less in (2, 9, 33):
            if less < length:
                smaller = (*shape[:axis], less, *shape[axis + 1 :])
                yield [setup, source.replace(str(shape), str(smaller), 1), *steps]


def shrink(lines, verdict, judge):
    """Return a simpler program and its verdict, which `judge` gives."""
    failed = 0  # candidates that have lost the fault, and are not tried again
    while failed < len(candidates := list(_simpler(lines))):
        candidate = candidates[failed]
        found = judge(candidate) if candidate != lines else None
        if (
            found
            and found.is_fault
            and (found.facet, found.place) == (verdict.facet, verdict.place)
        ):
            lines, verdict = candidate, found
        else:
            failed += 1
    return lines, verdict
