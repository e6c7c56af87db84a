# SPDX-License-Identifier: Apache-2.0
"""What the code of a function reads, assigns and imports, including the functions inside it."""

import dis
import functools
import importlib.util
import itertools
from collections import defaultdict
from collections.abc import Hashable, Iterable, Iterator
from types import CodeType
from typing import NamedTuple

GLOBAL_LOADS = ("LOAD_GLOBAL", "LOAD_NAME", "LOAD_FROM_DICT_OR_GLOBALS")
VARIABLE_OPCODES = frozenset({*dis.haslocal, *dis.hasfree})
ASSIGNMENTS = ("STORE_GLOBAL", "STORE_DEREF", "STORE_ATTR")
ITEM_CHANGES = ("STORE_SUBSCR", "STORE_SLICE", "DELETE_SUBSCR", "COPY")  # the last is that of `+=`
REPORTERS = ("print", "warn", "debug", "info", "warning", "error")


class Step(NamedTuple):
    """An attribute, or an item with a constant key."""

    key: Hashable
    is_item: bool

    def __str__(self) -> str:
        return f"[{self.key!r}]" if self.is_item else f".{self.key}"


Path = tuple[Step, ...]


class Usage(NamedTuple):
    """How some code uses names.

    `paths` has the steps that follow each load of a variable, such as `.options['gain']`. The code
    may do anything with the value at the end of a path, so an empty path reads the whole variable.
    """

    globals: tuple[str, ...]
    paths: dict[str, list[Path]]
    words: frozenset[str]  # all names and string constants
    texts: frozenset[str]  # the string constants
    assigned: frozenset[str]  # globals, variables of closures and attributes
    changed: frozenset[str]  # those, and variables that it seems to change in other ways
    imports: tuple[tuple[str, tuple[str, ...]], ...]  # modules as written, with their members


def _codes_in(code: CodeType) -> Iterator[CodeType]:
    yield code
    for inner in code.co_consts:
        if isinstance(inner, CodeType):
            yield from _codes_in(inner)


def _texts_in(constants: Iterable[object]) -> Iterator[str]:
    for constant in constants:
        if isinstance(constant, str):
            yield constant
        elif isinstance(constant, (tuple, frozenset)):
            yield from _texts_in(constant)


def _path_at(instructions: list[dis.Instruction], start: int) -> Path:
    path = []
    while start + 1 < len(instructions):
        first, second = instructions[start : start + 2]
        if first.opname == "LOAD_ATTR":
            path.append(Step(first.argval, is_item=False))
            start += 1
        elif first.opname in ("LOAD_CONST", "LOAD_SMALL_INT") and second.argrepr == "[]":
            path.append(Step(first.argval, is_item=True))
            start += 2
        else:
            break
    return tuple(path)


def _loads_in(instructions: list[dis.Instruction]) -> Iterator[tuple[str, Path]]:
    for position, instruction in enumerate(instructions):
        operation, names = instruction.opname, instruction.argval
        is_variable = instruction.opcode in VARIABLE_OPCODES
        if operation in GLOBAL_LOADS or (is_variable and "LOAD" in operation):
            # One instruction may load two variables.
            *others, last = names if isinstance(names, tuple) else (names,)
            yield from ((name, ()) for name in others)
            yield last, _path_at(instructions, position + 1)


def _with_changed_items(instructions: list[dis.Instruction]) -> Iterator[str]:
    """Yield the globals and the variables of closures in statements such as `name[key] = value`."""
    for load, _, change in zip(instructions, instructions[1:], instructions[2:], strict=False):
        if load.opname in (*GLOBAL_LOADS, "LOAD_DEREF") and change.opname in ITEM_CHANGES:
            yield load.argval


@functools.lru_cache(1024)
def usage_of(code: CodeType) -> Usage:
    """Analyze some code. Variables of different scopes that have one name are not told apart."""
    codes = list(_codes_in(code))
    listed = itertools.chain.from_iterable(map(dis.get_instructions, codes))
    instructions = [x for x in listed if x.opname != "EXTENDED_ARG"]
    paths = defaultdict[str, list[Path]](list)
    for name, path in dict.fromkeys(_loads_in(instructions)):
        paths[name].append(path)
    texts = frozenset(text for inner in codes for text in _texts_in(inner.co_consts))
    triples = zip(instructions, instructions[1:], instructions[2:], strict=False)
    words = texts.union(*(inner.co_names for inner in codes))
    assigned = frozenset(x.argval for x in instructions if x.opname in ASSIGNMENTS)
    named = texts if words & {"globals", "setattr"} else ()
    return Usage(
        globals=tuple(sorted({x.argval for x in instructions if x.opname in GLOBAL_LOADS})),
        paths=dict(paths),
        words=words,
        texts=texts,
        assigned=assigned,
        changed=assigned.union(named, _with_changed_items(instructions)),
        imports=tuple(
            ("." * level.argval + statement.argval, members.argval or ())
            for level, members, statement in triples
            if statement.opname == "IMPORT_NAME"
        ),
    )


def _span_of(instruction: dis.Instruction) -> tuple[tuple[int, int], tuple[int, int]]:
    first, last, start, end = (x or 0 for x in instruction.positions or (0,) * 4)
    return (first, start), (last, end)


def reported_only(code: CodeType) -> frozenset[str]:
    """Return the variables that some code uses only to raise an error, to print or to log."""
    instructions = [x for inner in _codes_in(code) for x in dis.get_instructions(inner)]
    starts = {
        _span_of(x)[0]
        for x in instructions
        if x.opname in (*GLOBAL_LOADS, "LOAD_ATTR") and x.argval in REPORTERS
    }
    reports = [
        _span_of(x)
        for x in instructions
        if x.opname == "RAISE_VARARGS" or (x.opname.startswith("CALL") and _span_of(x)[0] in starts)
    ]
    loads = [x for x in instructions if x.opname in (*GLOBAL_LOADS, "LOAD_DEREF")]
    used = {
        x.argval for x in loads if not any(start <= _span_of(x)[0] < end for start, end in reports)
    }
    return frozenset(x.argval for x in loads) - used


def imports_of(code: CodeType, package: str | None) -> Iterator[str]:
    """Yield the modules that code in `package` may import, each after its own packages."""
    for written, members in usage_of(code).imports:
        if package or not written.startswith("."):
            name = importlib.util.resolve_name(written, package)
            yield from itertools.accumulate(name.split("."), "{}.{}".format)
            yield from (f"{name}.{member}" for member in members)
