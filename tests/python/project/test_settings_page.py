# SPDX-License-Identifier: Apache-2.0
"""The tables of docs/reference/settings.md have exactly the names that the product's sources use."""

import ast
import re

import folders
from tessera._runtime import settings, settings_known

SOURCE = folders.SOURCE
PAGE = SOURCE / "docs/reference/settings.md"
PACKAGE = SOURCE / "python/tessera"
PRODUCT = ("bench", "engine", "include", "python", "scheduler", "worker")
VARIABLE = r"_?TESSERA_[A-Z0-9_]*[A-Z0-9]"
TABLE = re.compile(r"^(\|.*)\n\|[-|]+\n((?:\|.*\n)+)", re.M)
MODULES = {("tessera", "config"), ("tessera._runtime", "settings")}
READERS = ("get", "flag")


def listed(title):
    """The names in backticks in all columns of the page that have this title."""
    names = set()
    for head, body in TABLE.findall(PAGE.read_text("utf-8")):
        for row in body.splitlines():
            cells = dict(zip(head.split("|"), row.split("|"), strict=True))
            names.update(re.findall("`(.+?)`", cells.get(f" {title} ", "")))
    return names


def variables_in_sources():
    """A variable counts if its name is a whole string literal, since not every read is a getenv."""
    paths = (path for folder in PRODUCT for path in (SOURCE / folder).rglob("*"))
    texts = (path.read_text("utf-8") for path in paths if path.suffix in (".c", ".h", ".py"))
    return {name for text in texts for name in re.findall(f'"({VARIABLE})"', text)}


def key_of(node, constants):
    """The setting that an argument names, "section.*" if only its start is fixed, or else None."""
    if isinstance(node, ast.Name):
        node = constants.get(node.id)
    if isinstance(node, ast.JoinedStr) and isinstance(node.values[0], ast.Constant):
        return f"{node.values[0].value}*"
    return node.value if isinstance(node, ast.Constant) else None


def settings_read_in(path):
    text = path.read_text("utf-8")
    defines_readers = path.relative_to(PACKAGE).as_posix() in ("config.py", "_runtime/settings.py")
    if not defines_readers and not re.search(r"(config|settings)\.(get|flag)\(", text):
        return set()
    tree = ast.parse(text)
    nodes = list(ast.walk(tree))
    readers = {
        f"{name.asname or name.name}.{reader}"
        for node in nodes
        if isinstance(node, ast.ImportFrom)
        for name in node.names
        if (node.module, name.name) in MODULES
        for reader in READERS
    }
    if defines_readers:
        readers.update(READERS)
    assignments = (node for node in tree.body if isinstance(node, ast.Assign))
    constants = {ast.unparse(node.targets[0]): node.value for node in assignments}
    calls = (node for node in nodes if isinstance(node, ast.Call) and node.args)
    keys = {key_of(call.args[0], constants) for call in calls if ast.unparse(call.func) in readers}
    return keys - {None}


def settings_in_sources():
    """Keys that are built at run time are in the package's own lists."""
    read = {key for path in PACKAGE.rglob("*.py") for key in settings_read_in(path)}
    known = {*settings_known.HONOURED, *settings_known.CLUSTERS, *settings.SESSION_OPTIONS}
    return {settings.plain(key) for key in read | known} - {"distributed"}  # a whole section


def test_the_page_lists_exactly_the_variables_of_the_product():
    assert {name for name in listed("Variable") if "TESSERA_" in name} == variables_in_sources()


def test_the_page_lists_exactly_the_settings_of_the_product():
    assert set(map(settings.plain, listed("Setting"))) == settings_in_sources()
