# SPDX-License-Identifier: Apache-2.0
"""Reading Dask's settings from its files and environment variables into nested dicts.

Names keep their spelling, since some of them name environment variables. They are compared with
hyphens in place of underscores.
"""

import importlib
import os
import site
import sys
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any

SUFFIXES = (".json", ".yaml", ".yml")
INHERITED = "DASK_INTERNAL_INHERIT_CONFIG"
WORDS = {"true": True, "false": False, "none": None, "null": None}


def search_path() -> list[str]:
    """Return the files and directories that are searched, the least important first."""
    places = [
        os.environ.get("DASK_ROOT_CONFIG", "/etc/dask"),
        *(os.path.join(prefix, "etc", "dask") for prefix in (sys.prefix, *site.PREFIXES)),
        os.path.expanduser("~/.config/dask"),
        os.environ.get("DASK_CONFIG", ""),
    ]
    return [place for at, place in enumerate(places) if place and place not in places[at + 1 :]]


def spelling(name: Any, tree: Mapping[Any, Any]) -> Any:
    """Return the key of `tree` that means `name`, or else `name`."""
    if name in tree:
        return name
    plain = str(name).replace("_", "-")
    return next((key for key in tree if str(key).replace("_", "-") == plain), name)


def merge(*trees: Mapping[Any, Any]) -> dict[Any, Any]:
    """Merge nested dicts into a new one. Later values win, but only a dict replaces a dict."""
    merged: dict[Any, Any] = {}
    for tree in trees:
        for name, value in tree.items():
            key = spelling(name, merged)
            old = merged.get(key)
            if isinstance(value, Mapping):
                merged[key] = merge(old if isinstance(old, dict) else {}, value)
            elif not isinstance(old, dict):
                merged[key] = value
    return merged


def _files(places: Iterable[str]) -> Iterator[str]:
    for place in places:
        try:
            names = sorted(os.listdir(place))
        except NotADirectoryError:
            yield place
        except OSError:
            continue
        else:
            yield from (os.path.join(place, one) for one in names if one.lower().endswith(SUFFIXES))


def _read(path: str) -> dict[Any, Any]:
    try:
        with open(path, "rb") as file:
            data = file.read()
    except OSError:  # as in Dask: a site may keep files for some of its users only
        return {}
    # Dask's packages leave templates that hold only comments. They are not worth loading PyYAML.
    if all(line.strip()[:1] in (b"", b"#") for line in data.splitlines()):
        return {}
    try:
        yaml = importlib.import_module("yaml")
    except ImportError:
        raise ValueError(f"the settings file {path} needs PyYAML, which is not installed") from None
    try:
        tree = yaml.safe_load(data)
    except (yaml.YAMLError, ValueError) as error:
        raise ValueError(f"the settings file {path} is malformed: {error}") from None
    if not isinstance(tree, dict | None):
        raise ValueError(
            f"the settings file {path} is malformed: it holds a {type(tree).__name__}, not a mapping"
        )
    return tree or {}


def _value_of(text: str) -> Any:
    """A variable holds a Python literal, one of YAML's words, or else plain text."""
    import ast

    try:
        return ast.literal_eval(text)
    except SyntaxError, TypeError, ValueError:
        return WORDS.get(text.lower(), text)


def _inherited(text: str) -> dict[Any, Any]:
    """The settings that Dask's clusters hand to their child processes, as JSON in base 64."""
    import base64
    import json

    try:
        return dict(json.loads(base64.urlsafe_b64decode(text)))
    except (TypeError, ValueError) as error:
        raise ValueError(f"the variable {INHERITED} is malformed: {error}") from None


def _variables(environment: Mapping[str, str]) -> Iterator[dict[str, Any]]:
    for name in environment:
        if name.startswith("DASK_") and name != INHERITED:
            tree = _value_of(environment[name])
            for part in reversed(name[len("DASK_") :].lower().replace("__", ".").split(".")):
                tree = {part: tree}
            yield tree


def collect(
    paths: Iterable[str] | None = None,
    env: Mapping[str, str] | None = None,
    *,
    on_error: Callable[[str], None] | None = None,
) -> dict[Any, Any]:
    """Return the settings of the files, overridden by those of the variables.

    A source that cannot be parsed raises ValueError. With `on_error`, it is reported and skipped.
    """
    env = os.environ if env is None else env
    files = _files(search_path() if paths is None else map(os.fspath, paths))
    sources: list[tuple[str, Callable[[str], dict[Any, Any]], str]]
    sources = [("file", _read, path) for path in files]
    sources += [("variable", _inherited, env[INHERITED])] if env.get(INHERITED) else []
    trees = []
    for kind, read, source in sources:
        try:
            trees.append(read(source))
        except ValueError as error:
            if on_error is None:
                raise
            on_error(f"{error}\nThe {kind} is ignored.")
    return merge(*trees, *_variables(env))
