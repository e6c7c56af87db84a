# SPDX-License-Identifier: Apache-2.0
"""Lists the names that the manual and the headers of a release document, one a line:

    python public_names.py SOURCE > names-VERSION.txt     (with the package of that release)

A function of C has the number of its parameters. In a Python signature, `=` marks a parameter that
has a default.
"""

import importlib
import inspect
import itertools
import os
import pathlib
import pkgutil
import re
import runpy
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
    r"TESS_(AXES_(?!ALL$|NONE$)|AXIS_ADVICE|GIVEN_|OPERAND_|BUFFER_|COMPUTE_|SITED|TEXT|NINTH"
    r"|COUNT_OF|STATUS_ROW|ARGS_|\w+_H$|(ARANGE|FULL|NUMBER)$)"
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


def c_names(source):
    header = f"{source}/include/tessera.h"
    code = preprocessed(source, header, "c", "-std=c23")
    definitions = preprocessed(source, header, "c", "-std=c23", "-dD")
    functions = dict(
        reversed(re.findall(r"\b(tess_\w+)\)?\(((?:[^();{]|\([^()]*\))*)\)\s*[;{]", code))
    )
    for name, parameters in functions.items():
        count = (
            0 if parameters in ("", "void") else re.sub(r"\(.*?\)", "", parameters).count(",") + 1
        )
        yield f"c {name}({count})"
    names = re.findall(r"^#define ((?:TESS|tess)_\w+)", definitions, re.M)
    names += re.findall(r"(?:\}|typedef [\w ]+?)[ *]+(tess_\w+)[;(]", code)
    names += re.findall(r"\bconstexpr [\w ]+ (TESS_\w+)", code)
    for body in re.findall(r"\benum\b[\w\s:]*\{(.*?)\}", code, re.S):
        names += re.findall(r"(?:^|,)\s*(TESS_\w+)", body)
    for body, kind in re.findall(r"typedef struct[\w\s]*\{([^{}]*)\}\s*(tess_\w+);", code):
        bare = re.sub(r"\(\*(\w+)\)\([^;]*\)", r"\1", re.sub(r"\[.*?\]", "", body))
        names += [f"{kind}.{field}" for field in re.findall(r"(\w+)\s*[,;]", bare)]
    yield from (f"c {name}" for name in names if name not in functions)


def cpp_names(source):
    """What the namespace and the public parts of its classes declare."""
    code = preprocessed(source, f"{source}/include/tessera.hpp", "c++", "-std=c++23")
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


def compiled_names(source):
    return {*c_names(source), *cpp_names(source), *fortran_names(source)}


def words_in(paths):
    return {word for path in paths for word in re.findall(r"\w+", path.read_text())}


def reference_of(source):
    """Return the names that have an entry in the Python reference."""
    site = runpy.run_path(source / "docs/site/python_reference.py")
    pages = site["CONTENTS"]["modules"]
    paths = ["tessera.array", *pages, *itertools.chain(*pages.values())]
    return {f"{path}:{name}" for path in paths for name in site["public_names"](path)}


def documented(source):
    """Yield the lines whose names are in a reference, or on a page for users."""
    pages = [path for path in source.glob("docs/*/*.md") if path.parent.name != "internals"]
    pages = [source / "README.md", *(path for path in pages if path.name != "CHANGELOG.md")]
    manual, reference = words_in(pages), reference_of(source)
    # The macros of these two only implement others, and the C reference leaves them out.
    headers = {path.name: path for path in source.glob("include/tessera/*.h")}
    inner = re.findall(
        r"#define (\w+)", headers["arguments.h"].read_text() + headers["export.h"].read_text()
    )
    for line in {*compiled_names(source), *python_names()}:
        language, name = line.partition("(")[0].split(" ", 1)
        word = re.split("[.:]", name)[-1]
        if language == "python":
            module, _, attributes = name.partition(":")
            owner = attributes.partition(".")[0]
            has_entry = f"{module}:{owner}" in reference
            is_documented = has_entry or (
                module != "tessera.array_api" and {owner or word, word} <= manual
            )
        else:
            is_internal = language == "fortran" or word in inner or INNER.match(word)
            is_documented = word in manual or not is_internal
        if is_documented:
            yield line


if __name__ == "__main__":
    print(*sorted(documented(pathlib.Path(sys.argv[1]))), sep="\n")
