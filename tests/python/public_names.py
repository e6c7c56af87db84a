# SPDX-License-Identifier: Apache-2.0
"""Lists the public names of a tree and of its package, one a line:

    python public_names.py SOURCE BUILD > names-RELEASE.txt

A line of C, C++ or Fortran has what must not change: the number of parameters, the value of a
constant, the offset of a field. In a Python signature, `=` marks a parameter that has a default.
"""

import importlib
import inspect
import os
import pathlib
import pkgutil
import re
import subprocess
import sys
import tempfile

import tessera

KIND = inspect.Parameter
NAMESPACES = ("tessera.array", "tessera.array_api", "tessera.array.lib")
IMPORTED = {
    "tessera.array.lib.stride_tricks": "sliding_window_view",
    "tessera.array.linalg": "LinAlgError matmul matrix_transpose tensordot vecdot",
    "tessera.array.ma": "MaskedArray masked nomask",
    "tessera.array.overlap": "push sliding_window_view",
}
UNLISTED = ("__init__", "__new__", "__del__", "__getattr__", "__getnewargs__")
# Macros that only other macros use.
INNER = re.compile(
    r"TESS_(AXES_(ADVICE|GIVEN|LEAVE|LOOK_|OF_)|BUFFER_|COMPUTE_|SITED|TEXT|NINTH|COUNT_OF"
    r"|STATUS_ROW|(ARANGE|FULL|NUMBER)$)"
)


def output(*words, text=None):
    return subprocess.run(words, input=text, stdout=subprocess.PIPE, text=True, check=True).stdout


def preprocessed(source, header, language, *flags):
    """The lines of `header` that come from the project."""
    compiler = os.environ.get("CC", "cc")
    text = output(compiler, "-E", "-x", language, *flags, f"-I{source}/include", header)
    parts = re.split(r'^# \d+ "(.*?)".*\n', text, flags=re.M)
    pairs = zip(parts[1::2], parts[2::2], strict=True)
    return "".join(part for path, part in pairs if path.startswith(f"{source}/include"))


def c_numbers(source, code):
    """Constants of enums and offsets of fields, as a program prints them."""
    rows = {}
    for body in re.findall(r"\benum\b[\w\s]*\{(.*?)\}", code, re.S):
        for name in re.findall(r"(?:^|,)\s*(TESS_\w+)", body):
            grows = name.endswith("_COUNT")
            rows[f"enum {name}"] = "0" if grows else name
    for body, kind in re.findall(r"typedef struct[\w\s]*\{([^{}]*)\}\s*(tess_\w+);", code):
        bare = re.sub(r"\(\*(\w+)\)\([^;]*\)", r"\1", re.sub(r"\[.*?\]", "", body))
        for field in re.findall(r"(\w+)\s*[,;]", bare):
            rows[f"field {kind}.{field}"] = f"offsetof({kind}, {field})"
    calls = "".join(
        f'printf("{row} %lld\\n", (long long)({value}));' for row, value in rows.items()
    )
    text = f"#include <stdio.h>\n#include <tessera.h>\nint main(void) {{ {calls} }}\n"
    with tempfile.TemporaryDirectory() as room:
        compiler = os.environ.get("CC", "cc")
        output(compiler, "-x", "c", f"-I{source}/include", "-o", f"{room}/a", "-", text=text)
        return output(f"{room}/a").splitlines()


def c_names(source, build):
    header = f"{source}/include/tessera.h"
    code = preprocessed(source, header, "c")
    macros = re.findall(
        r"^#define (?:(TESS_\w+)|(tess_\w+))", preprocessed(source, header, "c", "-dD"), re.M
    )
    functions = dict(
        reversed(re.findall(r"\b(tess_\w+)\)?\(((?:[^();{]|\([^()]*\))*)\)\s*[;{]", code))
    )
    exported = re.findall(
        r" (tess_\w+)", output("nm", "-D", "--defined-only", f"{build}/lib/libtessera.so")
    )
    for name, parameters in functions.items():
        count = 0 if parameters == "void" else re.sub(r"\(.*?\)", "", parameters).count(",") + 1
        yield f"{'symbol' if name in exported else 'inline'} {name} {count}"
    yield from (f"symbol {name}" for name in exported if name not in functions)
    yield from (
        f"macro {big or small}"
        for big, small in macros
        if small not in functions and not INNER.match(big)
    )
    yield from (
        f"type {name}" for name in re.findall(r"(?:\}|typedef [\w ]+?)[ *]+(tess_\w+)[;(]", code)
    )
    yield from c_numbers(source, code)


def cpp_names(source):
    """What the namespace and the public parts of its classes declare."""
    code = preprocessed(source, f"{source}/include/tessera.hpp", "c++", "-std=c++17")
    scopes = []  # of each open brace: a name, or None if nothing in it is public
    for text, end in re.findall(r"([^{};]*)([{};])", code[code.index("namespace tessera") :]):
        for access in re.findall(r"\b(public|private|protected):", text):
            scopes[-1] = [scopes[-1][0], access == "public"]
        head = re.sub(r"template\s*<[^<>]*>|\b(?:public|private|protected):", "", text)
        scope = re.match(r"\s*(namespace|class|struct) (\w+)", head)
        name = re.search(r"(operator\s*(?:\(\)|[^\s(]+)|~?\w+)\s*(?:\(|=|$)", head.strip())
        word = scope[2] if scope else name[1].replace(" ", "") if name else ""
        is_name = word not in ("", "const", "detail") and not word.startswith("TESS_")
        if is_name and scopes and all(is_public for _, is_public in scopes):
            yield "c++ " + "::".join([*(one for one, _ in scopes), word])
        if end == "{":
            is_open = scope and scope[1] != "class" and scope[2] != "detail"
            scopes.append([scope[2] if scope else "", bool(is_open)])
        elif end == "}":
            scopes.pop()


def fortran_names(source):
    with tempfile.TemporaryDirectory() as room:
        script = f"{source}/cmake/fortran/module.cmake"
        output("cmake", f"-DINCLUDE={source}/include", f"-DOUT={room}/a", "-P", script)
        code = re.sub(r"&\s*\n\s*&?", "", pathlib.Path(room, "a").read_text())
    for name, words in re.findall(r"(?:function|subroutine) (tess_\w+)\((.*?)\)", code):
        yield f"fortran {name}({words.replace(' ', '')})"
    declared = r"^ *(?:interface (\S+)|(?:type,|enumerator|.*parameter).*?:: (\w+))"
    yield from (f"fortran {one or other}" for one, other in re.findall(declared, code, re.M))


def signature_of(value):
    try:
        parameters = inspect.signature(value).parameters.values()
    except TypeError, ValueError:
        return ""
    if inspect.isclass(value) and not is_ours(value):
        return ""
    bare = [
        one.replace(annotation=KIND.empty, default=KIND.empty if one.default is KIND.empty else 0)
        for one in parameters
    ]
    return str(inspect.Signature(bare)).replace("=0", "=").replace(" ", "")


def is_ours(value):
    return str(getattr(value, "__module__", "")).startswith("tessera")


def members_of(kind):
    owners = [base for base in kind.__mro__ if is_ours(base)]
    for name in sorted({name for base in owners for name in vars(base)}):
        is_special = name.startswith("__") and inspect.isroutine(getattr(kind, name, None))
        if not name.startswith("_") or (is_special and name not in UNLISTED):
            yield name


def names_in(module):
    """Its own names, and those that it imports for its users."""
    path = module.__name__
    names = {*getattr(module, "__all__", ()), *IMPORTED.get(path, "").split()}
    for name, value in vars(module).items():
        is_own = getattr(value, "__module__", None) == path or path in NAMESPACES
        if is_own and name[0] != "_" and name not in ("Any", "annotations", "importlib", "np"):
            names.add(name)
    return sorted(names)


def python_names():
    found = [one.name for one in pkgutil.walk_packages(tessera.__path__, "tessera.")]
    listed = set()
    for path in ["tessera", *(name for name in found if not re.search(r"\.(_|libtessera)", name))]:
        module = importlib.import_module(path)
        yield f"python {path}"
        for name in names_in(module):
            value = getattr(module, name)
            is_alias = path == "tessera.array_api"
            yield f"python {path}:{name}{'' if is_alias else signature_of(value)}"
            if inspect.isclass(value) and value not in listed:
                listed.add(value)
                for member in members_of(value):
                    is_operator = member.startswith("__") and member != "__call__"
                    signature = "" if is_operator else signature_of(getattr(value, member))
                    yield f"python {path}:{name}.{member}{signature}"


def compiled_names(source, build):
    return {*c_names(source, build), *cpp_names(source), *fortran_names(source)}


if __name__ == "__main__":
    print(*sorted({*compiled_names(*sys.argv[1:]), *python_names()}), sep="\n")
