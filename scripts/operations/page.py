# SPDX-License-Identifier: Apache-2.0
"""Writes docs/reference/operations.md. Names come from the headers and the package, dtypes
and errors from calls of the library, and the rest from notes.toml."""

import math
import pathlib
import sys
import tomllib
import warnings

import headers
import probe
import tessera.array as da
import ulps

HERE = pathlib.Path(__file__).parent
NOTES = tomllib.loads((HERE / "notes.toml").read_text())
COSTS = headers.costs()
OPERANDS = {"b": "bool", "i": "int32", "h": "float16", "f": "float32", "c": "complex64"}
SHORT = {"complex": "c", "float": "f", "uint": "u", "int": "i"}
MODULES = ("", "random", "linalg", "fft", "stats", "ndimage", "signal", "special")


def python_functions():
    """The public functions of the package by their names, such as "linalg.qr"."""
    found = {}
    for prefix in MODULES:
        module = getattr(da, prefix) if prefix else da
        home = "tessera" if not prefix or hasattr(module, "__all__") else module.__name__
        for name in getattr(module, "__all__", dir(module)):
            value = getattr(module, name)
            is_ours = getattr(value, "__module__", "").startswith(home)
            if name[0] != "_" and callable(value) and is_ours and not isinstance(value, type):
                found[f"{prefix}.{name}".lstrip(".")] = value
    return found


PYTHON = python_functions()


def python_names(name):
    if name in NOTES["python"]:
        return NOTES["python"][name].split()
    wanted = (
        name.replace("random_", "random."),
        *(f"{module}.{name}" for module in ("linalg", "fft", "stats")),
    )
    same = [PYTHON[x] for x in wanted if x in PYTHON]
    return [
        x for x, function in PYTHON.items() if x in wanted or (function in same and "." not in x)
    ]


def shorten(dtype):
    for word, letter in SHORT.items():
        dtype = dtype.replace(word, letter)
    return dtype


def dtypes_of(function):
    """Such as "b i → f64; h f", and whether float32 makes floats."""
    groups = {}
    makes_floats = False
    for letter, dtype in OPERANDS.items():
        found = probe.results(function, dtype)
        if isinstance(found, list):
            made = dict.fromkeys("=" if x.dtype == dtype else shorten(x.dtype.name) for x in found)
            groups.setdefault(", ".join(made), []).append(letter)
            makes_floats |= letter == "f" and found[0].dtype.kind in "fc"
    if groups.get("=") == ["b"] and "bool" in groups:
        groups["bool"][:0] = groups.pop("=")
    parts = (" ".join(x) + (f" → {made}" if made != "=" else "") for made, x in groups.items())
    return "; ".join(parts), makes_floats


def errors_of(function):
    if function.name in ulps.FUNCTIONS:
        errors = [ulps.of_elements(function.name, dtype) for dtype in ("float32", "float64")]
    else:
        errors = [ulps.of_arrays(function)]
    return " / ".join(
        f"{math.ceil(x * 100) / 100 if x < math.inf else x:g}" for x in errors if x is not None
    )


def cells_of(function, family):
    """Return the C name, the Python names, and the remaining cells of a function's row."""
    note = dict(family)
    for names, own in family.get("own", {}).items():
        note |= own if function.name in names.split() else {}
    dtypes, makes_floats = (note["dtypes"], False) if "dtypes" in note else dtypes_of(function)
    if not dtypes:
        print(f"notes.toml should say the dtypes of tess_{function.name}", file=sys.stderr)
    properties = (
        dtypes,
        note["chunks"],
        f"{COSTS[function.name]} n" if function.name in COSTS else note["cost"],
        errors_of(function) if makes_floats else "",
    )
    return function.name, python_names(function.name), properties


def quoted(names):
    return " ".join(f"`{name}`" for name in names)


def rows_of(functions, family):
    """Functions with equal properties share a row, unless Python has other names for them."""
    groups = {}
    for name, python, properties in (cells_of(function, family) for function in functions):
        is_alike = [x.replace("random.", "random_").rpartition(".")[2] for x in python] == [name]
        key = (properties, bool(python), name if python and not is_alike else "")
        groups.setdefault(key, []).append((name, python))
    for (properties, _, _), members in groups.items():
        c_names = quoted(name for name, _ in members)
        python = quoted(name for _, names in members for name in names)
        yield f"| {' | '.join([c_names, python, *properties])} |"


def section_of(title, family, functions):
    links = ", ".join(
        f"[{x}.h](../../include/tessera/{x}.h)" for x in dict.fromkeys(f.header for f in functions)
    )
    head = "| C | Python | Dtypes | Input chunks | Cost | Error (ULP) |\n"
    head += "|---" * 6 + "|"
    rows = "\n".join(rows_of(functions, family))
    return f"## {title}\n\n{links}\n\n{head}\n{rows}\n"


def main():
    warnings.simplefilter("ignore")
    functions = list(headers.functions())
    counts, sections, known = [], [], set()
    for title, family in NOTES["family"].items():
        own = [x for header in family["headers"].split() for x in functions if x.header == header]
        known |= {x.header for x in own}
        counts.append(f"| [{title}](#{title.lower().replace(' ', '-')}) | {len(own)} |")
        sections.append(section_of(title, family, own))
    for header in sorted({x.header for x in functions} - known):
        sys.exit(f"{header}.h is in no family of notes.toml")
    others = PYTHON.keys() - {name for x in functions for name in python_names(x.name)}
    page = (
        (HERE / "page.md.in")
        .read_text()
        .format(
            c_count=len(functions),
            python_count=len(PYTHON),
            arguments=ulps.COUNT,
            side=probe.SIDE,
            chunk=probe.CHUNK,
            counts="\n".join(counts),
            sections="\n".join(sections),
            others=quoted(sorted(others)),
        )
    )
    (headers.ROOT / "docs/reference/operations.md").write_text(page)


if __name__ == "__main__":
    main()
