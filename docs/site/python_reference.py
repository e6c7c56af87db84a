# SPDX-License-Identifier: Apache-2.0
"""The pages of the Python reference. python.toml says which names go on which page."""

import importlib
import inspect
import pathlib
import tomllib

CONTENTS = tomllib.loads(pathlib.Path(__file__).with_name("python.toml").read_text("utf-8"))


def is_ours(value):
    return str(getattr(value, "__module__", "")).startswith("tessera")


def public_names(path):
    """The functions and classes that a module offers, without those that it only uses."""
    module = importlib.import_module(path)
    names = getattr(module, "__all__", None) or [
        name
        for name, value in vars(module).items()
        if path in CONTENTS["namespaces"] or getattr(value, "__module__", None) == path
    ]
    values = {name: getattr(module, name) for name in names if not name.startswith("_")}
    return sorted(
        name
        for name, value in values.items()
        if is_ours(value) and (inspect.isclass(value) or inspect.isroutine(value))
    )


def heading(title, rule):
    return f"{title}\n{rule * len(title)}\n\n"


def entries(path, names):
    """A table of the names, followed by the documentation of each."""
    if not names:
        return ""
    module = importlib.import_module(path)
    text = f".. currentmodule:: {path}\n\n.. autosummary::\n   :signatures: none\n\n"
    text += "".join(f"   {name}\n" for name in names)
    for name in names:
        value = getattr(module, name)
        if not inspect.isclass(value):
            text += f"\n.. autofunction:: {name}\n"
        elif issubclass(value, tuple):
            text += f"\n.. autoclass:: {name}\n"
        elif issubclass(value, BaseException):
            text += f"\n.. autoexception:: {name}\n"
        else:
            text += f"\n.. autoclass:: {name}\n   :members:\n"
            text += "   :inherited-members: object, dict, list, int\n"
    return text + "\n"


def module_page(path, submodules):
    shown = public_names(path)
    text = heading(path, "=") + f".. automodule:: {path}\n\n" + entries(path, shown)
    for name in submodules:
        text += heading(name, "-") + f".. automodule:: {name}\n\n"
        text += entries(name, [one for one in public_names(name) if one not in shown])
        shown += public_names(name)
    return text


def array_pages():
    """tessera.array is divided by topic. A name that no topic lists goes on the last page."""
    topics = {title: names.split() for title, names in CONTENTS["array"].items()}
    listed = {name for names in topics.values() for name in names}
    *_, last = topics
    topics[last] += [name for name in public_names("tessera.array") if name not in listed]
    return {
        "array-" + title.lower().replace(",", "").replace(" ", "-"): heading(title, "=")
        + entries("tessera.array", sorted(names))
        for title, names in topics.items()
    }


def contents(names):
    return ".. toctree::\n   :titlesonly:\n\n" + "".join(f"   {name}\n" for name in names)


def pages():
    """Return the text of each page by its path in the site."""
    topics = array_pages()
    modules = {path: module_page(path, more) for path, more in CONTENTS["modules"].items()}
    array = heading("tessera.array", "=") + ".. automodule:: tessera.array\n\n" + contents(topics)
    index = heading("Python reference", "=") + contents(["tessera.array", *modules])
    found = {**topics, **modules, "tessera.array": array, "index": index}
    return {f"api/{name}.rst": text for name, text in found.items()}
