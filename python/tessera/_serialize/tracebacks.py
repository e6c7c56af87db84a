# SPDX-License-Identifier: Apache-2.0
"""Tracebacks as plain data, and real traceback objects that are made from that data.

Debuggers and formatters read a location from the traceback, from its frame, or from the position of
the last instruction, so all three must agree. Each frame therefore belongs to a generator that was
compiled to pause at that location. Such a frame keeps no caller alive, and has no local variables.
"""

import ast
import functools
import itertools
import types
from collections.abc import Sequence
from typing import Any, NamedTuple


class Location(NamedTuple):
    """One entry of a traceback. Those in older journals lack the fields that have defaults."""

    path: str
    function: str
    line: int | None
    end_line: int | None = None
    column: int | None = None
    end_column: int | None = None
    first_line: int | None = None  # of the function
    module: str = ""


def describe(entry: types.TracebackType | None) -> list[tuple[Any, ...]]:
    """Return the fields of a `Location` for each entry, the outermost first."""
    found = []
    while entry is not None:
        code, module = entry.tb_frame.f_code, str(entry.tb_frame.f_globals.get("__name__", ""))
        positions = itertools.islice(code.co_positions(), max(0, entry.tb_lasti // 2), None)
        span = next(positions, None)
        if span is None or span[0] != entry.tb_lineno:
            span = entry.tb_lineno, None, None, None
        found.append((code.co_filename, code.co_name, *span, code.co_firstlineno, module))
        entry = entry.tb_next
    return found


@functools.lru_cache(maxsize=256)
def _generator_code(where: Location) -> types.CodeType:
    line = max(1, where.line or where.first_line or 1)
    tree = ast.parse("def generator(): yield")
    for node in ast.walk(tree):
        if isinstance(node, (ast.stmt, ast.expr)):
            node.lineno, node.end_lineno = line, max(line, where.end_line or line)
            node.col_offset = node.end_col_offset = -1  # unknown
            if where.column is not None and where.end_column is not None:
                node.col_offset, node.end_col_offset = where.column, where.end_column
    tree.body[0].lineno = min(line, where.first_line or line)
    constants = compile(tree, where.path, "exec").co_consts
    code = next(one for one in constants if isinstance(one, types.CodeType))
    return code.replace(co_name=where.function, co_qualname=where.function)


def rebuild(locations: Sequence[tuple[Any, ...]]) -> types.TracebackType | None:
    """Return a traceback with the entries that `describe` has found."""
    entry = None
    for where in itertools.starmap(Location, reversed(locations)):
        scope = {"__name__": where.module, "__file__": where.path}
        generator = types.FunctionType(_generator_code(where), scope)()
        next(generator)
        frame = generator.gi_frame
        entry = types.TracebackType(entry, frame, frame.f_lasti, frame.f_lineno)
    return entry
