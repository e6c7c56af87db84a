# SPDX-License-Identifier: Apache-2.0
"""The functions that are derived from descriptors: the rows TSI_EXPORT of the C library."""

import re
from typing import Any

from tessera import _core
from tessera.array._base.calls import make
from tessera.array._base.chunks import shape_of
from tessera.array._ops.convert import asarray

# How an argument of each kind is passed on. engine/function/parameters.h explains the kinds.
CONVERSIONS = {
    "ARRAY": "asarray({0})",
    "OPTIONAL": "None if {0} is None else asarray({0})",
    "ARRAYS": "[asarray(x) for x in {0}]",
    "REDUCED": "({0}, keepdims)",
    **dict.fromkeys(("SHAPE", "ORDER", "INT64S"), "shape_of({0})"),
    **dict.fromkeys(("AXIS", "AXES", "INT", "INT64", "DOUBLE", "BOOL", "TEXT"), "{0}"),
}


def parameters_of(name: str) -> list[tuple[str, str, str]]:
    """Return the kind, the name and the default of each argument that Python gives to a row."""
    found = re.findall(r"\((\w+), (\w+)(?:, ([^)]*))?\)", _core.PARAMETERS[name])
    return [
        (kind, word, "" if kind == "ENUM" else default)
        for kind, word, default in found
        if kind not in ("SESSION", "COUNT", "OUT")
    ]


def _source(name: str) -> str:
    parameters = parameters_of(name)
    declared = [f"{word}={default}" if default else word for _, word, default in parameters]
    declared += ["keepdims=False" for kind, _, _ in parameters if kind == "REDUCED"]
    passed = [CONVERSIONS[kind].format(word) for kind, word, _ in parameters]
    return f"def {name}({', '.join(declared)}): return make.{name}({', '.join(passed)})\n"


def _derive() -> dict[str, Any]:
    # The functions are compiled, so that Python itself checks their arguments and help() shows
    # them. The file name makes errors skip these frames like others of the package.
    scope = {"__name__": "tessera.array", "make": make, "asarray": asarray, "shape_of": shape_of}
    functions: dict[str, Any] = {}
    exec(compile("".join(map(_source, _core.EXPORTS)), __file__, "exec"), scope, functions)
    for name, docstring in _core.EXPORTS.items():
        functions[name].__doc__ = docstring
    return functions


FUNCTIONS = _derive()
