# SPDX-License-Identifier: Apache-2.0
"""Every public function warns of an argument of the wrong kind, and of no correct one.

The functions and their parameters come from the headers, so a new one without a check fails here.
Each call is one line of a program that GCC and Clang compile as C and as C++.

    arguments.py
"""

import concurrent.futures
import pathlib
import re
import shutil
import subprocess
import sys

INCLUDE = pathlib.Path(__file__).resolve().parents[2] / "include"

# Parameters of type int that are no axis. Every other one must be checked as an axis.
NO_AXES = {
    "enabled",
    "count",
    "pair_count",
    "location_count",
    "path_count",
    "index",
    "ndim",
    "decimals",
    "degree",
    "iterations",
    "order",
    "edge_order",
    "flags",
    "steady_count",
}
# What macros call, after they have made the check.
INNER = re.compile(r"tess_(number_\w+|operand_\w+|as_\w+|\w+_typed)")

HEAD = """
extern float floats[4], cube[2][2][2][2];
extern const double grid[2][2];
extern const int32_t ints[4];
extern uint16_t halves[4];
extern unsigned char bytes[4];
extern struct opaque *opaque;
extern void *memory;
extern COMPLEX z;
extern tess_axes set;
extern tess_dtype dtype;
extern tess_array *x;
extern int number;
extern unsigned small;
extern size_t size;
extern struct fields { unsigned axis : 4; } fields;
"""
# For each kind of parameter: correct arguments, and wrong ones.
AXIS = (
    ["1", "small", "size", "size - 1", "fields.axis"],
    ["TESS_AXIS(0)", "TESS_AXIS(number) | TESS_AXIS(1)"],
)
AXES = ["TESS_AXIS(0)", "set | TESS_KEEPDIMS"], ["1", "number"]
MEMORY = (
    ["floats, TESS_F32", "cube, TESS_F32", "grid, TESS_C128", "ints, TESS_U32", "halves, TESS_F16",
     "bytes, TESS_F64", "memory, TESS_F64", "opaque, TESS_F64", "NULL, TESS_F64", "&z, TESS_C128",
     "floats, dtype"],
    ["floats, TESS_F64", "cube, TESS_I32", "grid, TESS_F32", "ints, TESS_I64", "&z, TESS_F64"],
)  # fmt: skip
# Calls that the parameters do not suggest; a wrong one begins with "!".
BOTH = [
    "tess_transpose(x, TESS_ORDER(1, number, (int)size))",
    "!tess_transpose(x, TESS_ORDER(1, TESS_AXIS(0)))",
    "tess_cumsum(x, (set & TESS_AXIS(0)) != 0 ? 0 : 1)",
    "tess_transpose(x, TESS_ORDER(((set & TESS_AXIS(0)) != 0 ? 0 : 1), 2))",
    "tess_coarsen(x, TESS_SHAPE(2), tess_median, false)",
]
C_ONLY = [
    "!tess_full(NULL, TESS_SHAPE(2), TESS_CHUNKS_AUTO, TESS_C128, 2 * z)",
    "tess_split_at(x, 0, (int64_t[]){1, 2}, 2, NULL)",
    "!tess_split_at(x, TESS_AXIS(0), (int64_t[]){1, 2}, 2, NULL)",
    "tess_stack((tess_array *[]){x, x, x}, 3, 0)",
    "!tess_stack((tess_array *[]){x, x, x}, 3, TESS_AXIS(0))",
    "!tess_concatenate((tess_array *[]){x, x, x, x, x, x, x, x, x, x}, 10, TESS_AXIS(0))",
    "tess_stack((tess_array *[]){" + "x, " * 40 + "}, 40, (int[]){0, 1}[number])",
    "tess_stack((tess_array *[]){x, x}, 2, (int[]){0, (1)}[number])",
    "tess_sum((tess_array *[]){x, x, x, x, x, x, x, x, x, x}[number], set)",
    "tess_from_memory(NULL, (float[]){1, 2}, TESS_F32, TESS_SHAPE(2), NULL, TESS_CHUNKS_AUTO)",
    "tess_transpose(x, TESS_ORDER((int[]){0, 1}[number], 1))",
    "(tess_array *(*[])(tess_array *, uint64_t)){tess_median}[0](x, *(uint64_t *[]){&set}[0])",
]
CPP_ONLY = [
    "tess_cumsum(x, {})",
    "::tess_array_chunk_count(x, std::integral_constant<int, 1>())",
    "!tessera::call(tess_median, std::as_const(y), std::as_const(number))",
    "y[size]",
    "!y[0.5]",
]


def functions():
    """The name, the result and the parameters (type, name) of each function in the headers."""
    for path in sorted(INCLUDE.glob("tessera/*.h")):
        text = " ".join(re.sub(r"//.*|^#(.*\\\n)*.*", "", path.read_text(), flags=re.M).split())
        pattern = r"(?:TESS_API|static inline) ([\w *]+?) ?(tess_\w+)\((.*?)\) ?[;{]"
        for result, name, rest in re.findall(pattern, text):
            parts = [part.strip() for part in re.split(r",(?![^(]*\))", rest)]
            named = [re.fullmatch(r"(.*?) ?(\w+)", part) for part in parts]
            if not INNER.fullmatch(name):
                yield name, result, [one.groups() if one else ("*", "") for one in named]


def filler(kind):
    if kind.endswith("*"):
        return "NULL"
    return "dtype" if kind == "tess_dtype" else f"*({kind} *)memory"


def choices(kind, name, following, is_c):
    """Correct and wrong arguments for a parameter, and how many parameters each one fills."""
    if kind == "int" and name not in NO_AXES:
        return AXIS[0], AXIS[1] + ["set"] * is_c, 1
    if kind == "tess_axes":
        return *AXES, 1
    if kind == "double" and is_c:  # C++ has no conversion from a complex number.
        return ["1", "0.5"], ["z"], 1
    if kind == "const void *" and following == "tess_dtype":
        return *MEMORY, 2
    return [], [], 1


def calls(is_c):
    for name, result, parameters in functions():
        kinds = [kind for kind, _ in parameters] + [""]
        for i, (kind, word) in enumerate(parameters):
            right, wrong, width = choices(kind, word, kinds[i + 1], is_c)
            for given in right + wrong:
                words = [filler(kind) for kind, _ in parameters]
                words[i : i + width] = [given]
                mark = "!" * (given in wrong)
                yield f"{mark}{name}({', '.join(words)})"
                if not is_c and result == "tess_array *" and given in AXES[1] + AXIS[1] + ["size"]:
                    yield from class_calls(mark, name, kinds, words)
    yield from BOTH + (C_ONLY if is_c else CPP_ONLY)


def class_calls(mark, name, kinds, words):
    """The same call through tessera.hpp."""
    words = [
        "y" if kind == "tess_array *" else word for kind, word in zip(kinds, words, strict=False)
    ]
    rest = ", ".join(words).replace("NULL", "nullptr")
    if "y" in words:
        yield f"{mark}tessera::call({name}, {rest})"
    elif kinds[0] == "tess_session *":
        yield f"{mark}y.home().make({name}, {rest.partition(', ')[2]})"


def check(compiler, is_c, way):
    """The calls of which the compiler says the wrong thing."""
    head = "#include <tessera.h>\n#define COMPLEX double _Complex"
    if not is_c:
        head = (
            "#include <tessera.hpp>\n#define COMPLEX std::complex<double>\nextern tessera::array y;"
        )
    lines = (head + HEAD).splitlines()
    wanted = {}
    for call in calls(is_c):
        if call == "!y[0.5]" and way == "-isystem":
            continue  # This warning is located in the header.
        lines.append(f"void f{len(lines)}(void) {{ KEEP({call.lstrip('!')}); }}")
        wanted[len(lines)] = call
    language = ["-x", "c", "-std=c11"] if is_c else ["-x", "c++", "-std=c++17"]
    keep = (
        "-DKEEP(...)="
        + ("__extension__ __auto_type" if is_c else "auto")
        + " r = __VA_ARGS__; (void)r"
    )
    options = ["-fsyntax-only", "-Wall", "-Wextra", "-Wpedantic", "-Wshadow", keep, way, INCLUDE]
    options += ["-ferror-limit=0"] if "clang" in compiler else []
    done = subprocess.run(
        [compiler, *language, *options, "-"],
        input="\n".join(lines) + "\n",
        text=True,
        capture_output=True,
        check=False,
    )
    # C++ refuses a set as an axis; every other diagnostic is a warning.
    errors = re.findall(r"^.*error: (?!.*deleted).*", done.stderr, re.M)
    if errors:
        return errors
    warned = {int(line) for line in re.findall(r"^<stdin>:(\d+):", done.stderr, re.M)}
    return [
        f"{'no warning' if call[0] == '!' else 'a warning'}: {call.lstrip('!')}"
        for line, call in wanted.items()
        if (line in warned) != (call[0] == "!")
    ] + list(check_rounding(compiler, is_c) if way == "-I" else [])


def check_rounding(compiler, is_c):
    """An integer constant that a double rounds. GCC finds it only when it generates code."""
    language = "c" if is_c else "c++"
    for number, is_exact in (("9007199254740993", False), ("(1LL << 60)", True), ("n", True)):
        call = f"tess_scalar(NULL, {number})"
        text = f"#include <tessera.h>\nvoid *f(long n) {{ return {call}; }}\n"
        words = [compiler, "-x", language, "-I", INCLUDE, "-Werror", "-S", "-o", "-", "-"]
        done = subprocess.run(words, input=text, text=True, capture_output=True, check=False)
        if (done.returncode == 0) != is_exact:
            yield f"{'a' if is_exact else 'no'} warning: {call}"


def main():
    compilers = [("gcc", True), ("clang-22", True), ("g++", False), ("clang++-22", False)]
    runs = [(*one, way) for one in compilers if shutil.which(one[0]) for way in ("-I", "-isystem")]
    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        results = list(pool.map(lambda run: check(*run), runs))
    for (compiler, is_c, way), faults in zip(runs, results, strict=True):
        print(f"{compiler} {way}: {len(list(calls(is_c)))} calls, {len(faults)} wrong")
        print("".join(f"    {fault}\n" for fault in faults[:20]), end="")
    return not runs or any(results)


if __name__ == "__main__":
    sys.exit(main())
