# SPDX-License-Identifier: Apache-2.0
"""The layers of the Python package. tidy.py checks them, and docs/ARCHITECTURE.md describes them.

A module may import modules of its own layer and of earlier ones. Imports inside functions count,
and so does a module's name in `import_module` or `sys.modules`. Imports under `TYPE_CHECKING` do
not count, because they never run.

The hooks of _util/hooks.py lead to later layers. The lines that use one are counted, and their number
may only fall.
"""

import ast
import collections
import posixpath
import re
from collections.abc import Iterator, Mapping

PACKAGE = "python/tessera/"
TOP_FILES_MAX = 20
FOLDER_FILES_MAX = 30

# From the lowest to the highest. A module belongs to the longest entry that its name starts with.
# The last layer is tessera/__init__.py.
LAYERS = [
    "_core",
    "_daemon",
    "_ranks",
    "_util",
    "_stored",
    "utils",
    "_runtime",
    "config",
    "_serialize",
    "_graph",
    "delayed",
    "array._base",
    "array._functions",
    "array._grid",
    "array._chunking",
    "array._ops",
    "array._ops.elementwise",
    "array._ops.creation",
    "array._ops.manipulation",
    "array._ops.apply",
    "array._ops.indexing",
    "array._ops.scan",
    "array._ops.reduction",
    "array._ops.sort",
    "array._ops.statistics",
    "array._ops.signal",
    "array.overlap",
    "array._ops.random",
    "array.random",
    "array._ops.linalg",
    "array._ops.fft",
    "array._ops.io",
    "array._encodings",
    "array._classes",
    "array",
    "array_api",
    "array._translate",
    "array._classes.internal",
    "array._classes.masked",
    "array._classes.masked_rules",
    "array.ma",
    "array._encodings.dispatch",
    "array._grid.ufuncs",
    "array._grid.gather",
    "array._grid.reductions",
    "array._grid.products",
    "array._grid.composed",
    "array._grid.primitives",
    "array._grid.rules",
    "_stored.kernels",
    "_stored.objects",
    "_stored.tails",
    "_serialize.values",
    "base",
    "diagnostics",
    "_distributed",
    "_distributed.calls",
    "_distributed.client",
    "_distributed.cluster",
    "_distributed.slurm",
    "jobqueue",
    "distributed",
    "messages",
    "worker",
    "celery",
    "_stored.signatures",
    "mpi",
    "_worker",
    "_compat",
    "_compat.flox",
    "_compat.xarray",
    "_compat.dask",
    "xarray",
    "_timing",
    "_verify",
    "__main__",
    "",
]
REMEDY = "move the code, or call a method of an interface (docs/ARCHITECTURE.md)"
HOOKS = PACKAGE + "_util/hooks.py"
HOOK_LINES = 29  # lower this when you remove a use
LOOKUPS = ("importlib.import_module", "import_module", "__import__", "sys.modules.get")


def _layer_of(module: str) -> str | None:
    """Return the layer of a module, whose name lacks "tessera.". The package itself is ""."""
    found = [layer for layer in LAYERS if f"{module}.".startswith(f"{layer}.")]
    return max(found, key=len, default=None)


def _named(node: ast.AST) -> str | None:
    """Return the module that `node` looks up by a name in a string."""
    name: ast.AST | None = None
    if isinstance(node, ast.Call) and node.args and ast.unparse(node.func) in LOOKUPS:
        name = node.args[0]
    elif isinstance(node, ast.Subscript) and ast.unparse(node.value) == "sys.modules":
        name = node.slice
    return str(name.value) if isinstance(name, ast.Constant) else None


def _imports(node: ast.AST, package: str) -> Iterator[tuple[int, str]]:
    """Yield the line and the dotted name of everything that is imported below `node`."""
    if isinstance(node, ast.Import):
        yield from ((node.lineno, alias.name) for alias in node.names)
    elif isinstance(node, ast.ImportFrom):
        base = [package.rsplit(".", node.level - 1)[0]] if node.level else []
        module = ".".join([*base, *filter(None, [node.module])])
        yield from ((node.lineno, f"{module}.{alias.name}") for alias in node.names)
    elif isinstance(node, ast.expr) and (name := _named(node)):
        yield node.lineno, name
    is_typing = isinstance(node, ast.If) and ast.unparse(node.test) == "TYPE_CHECKING"
    for child in node.orelse if is_typing else ast.iter_child_nodes(node):
        yield from _imports(child, package)


def _import_breaches(path: str, text: str) -> Iterator[tuple[str, int, str]]:
    parts = path.removeprefix(PACKAGE).removesuffix(".py").split("/")
    own = _layer_of(".".join(parts).removesuffix("__init__").rstrip("."))
    if own is None:
        yield path, 0, "this module is in no layer of scripts/layers.py"
        return
    for line, name in _imports(ast.parse(text), ".".join(["tessera", *parts[:-1]])):
        root, _, module = name.partition(".")
        layer = _layer_of(module) or ""
        if root == "tessera" and LAYERS.index(layer) > LAYERS.index(own):
            yield path, line, f"{name} is in a later layer than {own} (scripts/layers.py); {REMEDY}"


def _hook_uses(tree: ast.Module) -> Iterator[tuple[int, str | None]]:
    """Yield the line and the name of each use of a hook. None means a use that could hide others."""
    names = set()
    for node in ast.walk(tree):
        if isinstance(node, ast.ImportFrom) and f".{node.module}".endswith("._util"):
            names |= {x.asname or x.name for x in node.names if x.name == "hooks"}
        elif isinstance(node, (ast.Import, ast.ImportFrom)) and "_util.hooks" in ast.unparse(node):
            yield node.lineno, None
    aliases = [x.value for x in tree.body if isinstance(x, (ast.Assign, ast.AnnAssign))]
    for node in ast.walk(tree):
        for child in ast.iter_child_nodes(node):
            if isinstance(child, ast.Name) and child.id in names:
                is_plain = isinstance(node, ast.Attribute) and node not in aliases
                yield child.lineno, node.attr if is_plain else None


def _is_defined(home: str, files: Mapping[str, str]) -> bool:
    module, _, name = home.partition(":")
    stem = PACKAGE + module.replace(".", "/")
    text = files.get(f"{stem}.py") or files.get(f"{stem}/__init__.py")
    return bool(text and (not name or re.search(rf"^(def|class) {name}\b", text, re.M)))


def hook_breaches(files: Mapping[str, str]) -> Iterator[tuple[str, int, str]]:
    """Yield those breaches that concern hooks."""
    (table,) = (x.value for x in ast.parse(files[HOOKS]).body if isinstance(x, ast.Assign))
    homes, lines, used = ast.literal_eval(table), set(), set()
    for path, text in files.items():
        if path.startswith(PACKAGE) and path.endswith(".py") and "hooks" in text:
            for line, name in _hook_uses(ast.parse(text)):
                lines.add((path, line))
                used.add(name)
                if name not in homes:
                    yield path, line, "write a hook as hooks.name where it is used, and declare it"
    for name, home in homes.items():
        if name not in used or not _is_defined(home, files):
            yield HOOKS, 0, f"the hook {name} is not used, or there is no {home}"
    if len(lines) != HOOK_LINES:
        remedy = REMEDY if len(lines) > HOOK_LINES else "lower HOOK_LINES in scripts/layers.py"
        yield HOOKS, 0, f"{len(lines)} lines use a hook instead of {HOOK_LINES}; {remedy}"


def breaches(files: Mapping[str, str]) -> Iterator[tuple[str, int, str]]:
    """Yield the path, line and description of each breach. `files` has the texts by their paths."""
    paths = [path for path in files if path.startswith(PACKAGE)]
    for folder, count in collections.Counter(map(posixpath.dirname, paths)).items():
        limit = TOP_FILES_MAX if f"{folder}/" == PACKAGE else FOLDER_FILES_MAX
        if count > limit:
            yield folder, 0, f"{count} files, at most {limit}"
    for path in paths:
        if path.endswith(".py"):
            yield from _import_breaches(path, files[path])
    yield from hook_breaches(files)
