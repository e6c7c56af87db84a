# SPDX-License-Identifier: Apache-2.0
"""Prints the public functions of the installed dask.array that Tessera has not, and their keywords."""

import importlib
import inspect

from tessera.array._base.catalog import traits_of

MODULES = ("", ".fft", ".image", ".lib.stride_tricks", ".linalg", ".ma", ".random", ".stats")


def keywords(function):
    """The names that a function takes, and whether it takes any."""
    found = inspect.signature(function).parameters.values()
    named = {p.name for p in found if p.kind in (p.POSITIONAL_OR_KEYWORD, p.KEYWORD_ONLY)}
    return named, any(p.kind == p.VAR_KEYWORD for p in found)


def gaps(path):
    theirs, ours = (importlib.import_module(f"{top}.array{path}") for top in ("dask", "tessera"))
    for name, function in inspect.getmembers(theirs, callable):
        home = getattr(function, "__module__", "")
        is_helper = path not in ("", ".lib.stride_tricks") and not home.startswith(
            (theirs.__name__, "numpy.ma")
        )
        if name.startswith("_") or inspect.isclass(function) or is_helper:
            continue
        if not hasattr(ours, name):
            yield name
            continue
        taken, takes_any = keywords(getattr(ours, name))
        lacking = keywords(function)[0] - taken - set(traits_of(name).dask_names)
        yield from (f"{name}({key}=)" for key in sorted(lacking) if not takes_any and key[0] != "_")


for module in MODULES:
    print(f"dask.array{module}:", *gaps(module))
