# SPDX-License-Identifier: Apache-2.0
"""Finds the public operations and the patches that the vocabulary does not reach.

Both lists come from the package. An operation is covered if a step that names it gives a result,
both in memory and on Tessera. A patch is covered if a step on lazy data calls its wrapper.
"""

import ast
import fnmatch
import importlib
import inspect
import pathlib
import pkgutil
import random
import sys

from random_programs import draws, engines, excuses, exemptions, templates, wrappers
from random_programs.generating import VOCABULARIES, fields_of
from random_programs.running import execute

EXPANSIONS = 600  # of a template, so that each of its choices occurs
ATTEMPTS = 12  # to find a step with which an operation gives a result
WRAPPER_EXPANSIONS = 3
ARRAY_SOURCES = [
    f"a = first = source((9, 8), chunks=[4, 3], dtype='{dtype}')" for dtype in ("f8", "i8", "M8[s]")
]
LABELLED_SOURCES = [
    f"a = first = source((9, 4), labelled=True, chunks=[4, 3], {options})"
    for options in ("dtype='f8'", "dtype='M8[ns]'", "dtype='U3'", "file='series'")
]
OPERATORS = {
    ast.Add: "add", ast.Sub: "sub", ast.Mult: "mul", ast.Div: "truediv", ast.FloorDiv: "floordiv",
    ast.Mod: "mod", ast.Pow: "pow", ast.MatMult: "matmul", ast.LShift: "lshift",
    ast.RShift: "rshift", ast.BitAnd: "and", ast.BitOr: "or", ast.BitXor: "xor", ast.USub: "neg",
    ast.UAdd: "pos", ast.Invert: "invert", ast.Lt: "lt", ast.LtE: "le", ast.Gt: "gt", ast.GtE: "ge",
    ast.Eq: "eq", ast.NotEq: "ne", ast.In: "contains",
}  # fmt: skip
# The special methods of arrays that a call of these functions runs.
SPECIAL_METHODS = {
    "abs": "abs", "assigned": "setitem", "bool": "bool", "complex": "complex", "copy.copy": "copy",
    "copy.deepcopy": "deepcopy", "float": "float", "int": "int", "len": "len", "list": "iter",
    "np.add": "array_ufunc", "np.asarray": "array", "np.sum": "array_function",
    "operator.index": "index", "pickle.dumps": "reduce", "xp.from_dlpack": "dlpack",
}  # fmt: skip


def _is_operation(value):
    """Whether a name of a module is a function of Tessera, or an object such as `mgrid`."""
    is_function = inspect.isroutine(value) or inspect.isclass(value)
    owner = value if is_function else type(value)
    return (getattr(owner, "__module__", None) or "").startswith("tessera")


def _names_of_module(module):
    prefix = f"{module.__name__}.".removeprefix("tessera.array.")
    for name in getattr(module, "__all__", vars(module)):
        if not name.startswith("_") and _is_operation(getattr(module, name)):
            yield prefix + name
    for inner in pkgutil.iter_modules(getattr(module, "__path__", [])):
        if not inner.name.startswith("_"):
            yield from _names_of_module(importlib.import_module(f"{module.__name__}.{inner.name}"))


def public_operations():
    import tessera.array

    names = set(_names_of_module(tessera.array))
    for kind in tessera.array.Array.__mro__[:-1]:
        for name, value in vars(kind).items():
            if not name.startswith("_") or (name.endswith("__") and callable(value)):
                names.add(f"Array.{name}")
    for kind in tessera.array.random.Generator, tessera.array.random.RandomState:
        names |= {f"random.{name}" for name in dir(kind) if not name.startswith("_")}
    return names


def _has_array(node):
    return any(getattr(inner, "id", None) in ("a", "x") for inner in ast.walk(node))


def _operator(name, left, right):
    if _has_array(left) or _has_array(right):
        is_reflected = not _has_array(left) and name != "contains"
        yield f"Array.__{'r' * is_reflected}{name}__"


def _names_of_node(node):
    match node:
        case ast.Attribute(value, attribute):
            root, _, rest = ast.unparse(node).partition(".")
            if root in ("xp", "da") and "(" not in rest:
                yield rest
            elif root == "rng":
                yield f"random.{rest}"
            elif _has_array(value):
                yield f"Array.{attribute}"
        case ast.BinOp(left, op, right) | ast.Compare(left, [op], [right]):
            yield from _operator(OPERATORS[type(op)], left, right)
        case ast.UnaryOp(op, operand):
            yield from _operator(OPERATORS[type(op)], operand, operand)
        case ast.Subscript(ast.Name("a")):
            yield "Array.__getitem__"
        case ast.Call(ast.Name("divmod"), [left, right]):
            yield from _operator("divmod", left, right)
        case ast.Call(function) if _has_array(node) and ast.unparse(function) in SPECIAL_METHODS:
            yield f"Array.__{SPECIAL_METHODS[ast.unparse(function)]}__"


def names_in(text):
    """Return the operations that an expression names."""
    return {name for node in ast.walk(ast.parse(text)) for name in _names_of_node(node)}


def _expansions(template, sample, count):
    rng = random.Random(template.text)
    texts = (templates.expand(template.text, rng, fields_of(sample, rng)) for _ in range(count))
    return list(dict.fromkeys(texts))


def _samples(sources):
    return {source: execute(["setup()", source], "numpy").result for source in sources}


def _gives_result(source, text):
    lines = ["setup()", source, f"a = {text}"]
    return not any(execute(lines, way).error for way in ("numpy", "lazy"))


def operations_without_vocabulary():
    """Return all public operations, and those that no template reaches."""
    operations, samples = public_operations(), _samples(ARRAY_SOURCES)
    missing = operations - {"random.default_rng", "random.Generator", "random.RandomState"}
    missing -= names_in(" + ".join(draws.GENERATORS)) | {"random.seed"}
    for template in templates.read(*VOCABULARIES["routines"]):
        sources = [source for source, a in samples.items() if template.applies_to(a)]
        attempts = dict.fromkeys(missing, ATTEMPTS)
        for text in _expansions(template, samples[sources[0]], EXPANSIONS):
            wanted = {name for name in names_in(text) & missing if attempts[name]}
            if wanted and any(_gives_result(source, text) for source in sources[:2]):
                missing -= wanted
            attempts.update((name, attempts[name] - 1) for name in wanted)
    for template in templates.read("draws"):
        for text in _expansions(template, (), EXPANSIONS):
            if wanted := names_in(text) & missing:
                draws.draw(draws.GENERATORS[0], text, 0, (3,), -1)
                missing -= wanted
    return operations, missing


def called_wrappers():
    """Return the wrappers that this process has installed, and those that the vocabulary calls."""
    importlib.import_module("rioxarray")
    samples = _samples(LABELLED_SOURCES)
    wrappers.called.clear()
    for template in templates.read(*VOCABULARIES["xarray"]):
        source, sample = next(pair for pair in samples.items() if template.applies_to(pair[1]))
        for number, text in enumerate(_expansions(template, sample, WRAPPER_EXPANSIONS)):
            execute([f"setup(flox={number % 2 == 0})", source, f"a = {text}"], "lazy")
    execute(["setup()", LABELLED_SOURCES[-1]], "lazy")
    return wrappers.installed, wrappers.called


def unloaded_patches():
    """Return the modules that patch libraries which no program imports."""
    import tessera

    folder = pathlib.Path(tessera.__file__).parent
    names = {
        ".".join(path.relative_to(folder).with_suffix("").parts)
        for path in folder.glob("_compat/**/*.py")
        if "\n@wraps(" in path.read_text("utf-8")
    }
    return {name for name in names if f"tessera.{name}" not in sys.modules}


def known_differences():
    from tessera._verify import known

    return set(known.BY_NAME)


def complaints(kind, everything, missing, exempt):
    """Yield what is wrong with the coverage. `exempt` maps reasons to patterns of names."""
    unexplained = set(missing)
    for pattern in " ".join(exempt.values()).split():
        if not fnmatch.filter(everything, pattern):
            yield f"the exemption {pattern} matches no {kind}"
        unexplained -= set(fnmatch.filter(missing, pattern))
    yield from (f"the {kind} {name} has no vocabulary" for name in sorted(unexplained))


def _patches():
    (installed, called), (direct, direct_called) = (
        engines.call(engine, called_wrappers) for engine in ("usual", "direct")
    )
    patches = installed | direct | engines.call("usual", unloaded_patches)
    return patches, patches - called - direct_called


def run():
    """Print the gaps of the vocabulary, and return them."""
    found = []
    for kind, (everything, missing), exempt in [
        ("operation", engines.call("usual", operations_without_vocabulary), exemptions.OPERATIONS),
        ("patch", _patches(), exemptions.PATCHES),
    ]:
        print(f"{kind}: {len(everything) - len(missing)} of {len(everything)} have vocabulary")
        found += complaints(kind, everything, missing, exempt)
    unknown = excuses.EXCUSES.keys() - engines.call("usual", known_differences)
    found += [f"the excuse {name} is not a known difference" for name in sorted(unknown)]
    print(*found, sep="\n")
    return found
