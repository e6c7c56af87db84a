# SPDX-License-Identifier: Apache-2.0
"""The syntax tree of a function.

A file may have been edited since it was loaded, and tools such as pytest rewrite code. A tree is
therefore used only if it compiles to the instructions that the function really has.
"""

import __future__

import ast
import copy
import dis
import functools
import inspect
import linecache
import re
import sys
from collections.abc import Iterator
from types import CodeType
from typing import Any

from tessera.array._translate.declined import Declined

Function = ast.FunctionDef | ast.Lambda

PARENTHESES_MAX = 4  # that may close after the last instruction of a lambda
# These depend on the code around a function, and not on its meaning.
IGNORED = {"EXTENDED_ARG", "NOP", "NOT_TAKEN", "PUSH_NULL"}
RENAMED = {"LOAD_FAST_BORROW": "LOAD_FAST"}
FLAGS = inspect.CO_VARARGS | inspect.CO_VARKEYWORDS | inspect.CO_GENERATOR | inspect.CO_COROUTINE


def lines_of(path: str) -> list[str]:
    """Return the lines of a file, of a notebook's cell, or of the program after `python -c`."""
    if path == "<string>" and "-c" in sys.orig_argv[:-1]:
        return sys.orig_argv[sys.orig_argv.index("-c") + 1].splitlines(keepends=True)
    return linecache.getlines(path)


def _constant(value: Any) -> Any:
    if isinstance(value, CodeType):
        return _meaning(value)
    return sorted(map(repr, value)) if isinstance(value, frozenset) else repr(value)


def _meaning(code: CodeType) -> Any:
    """Return a value that is equal for two code objects if they do the same."""
    kept: list[dis.Instruction] = []
    places = {}
    for one in dis.get_instructions(code):
        places[one.offset] = len(kept)
        kept += [] if one.opname in IGNORED else [one]

    def operand(one: dis.Instruction) -> Any:
        if one.opcode in dis.hasjrel:
            return places[one.argval]
        return _constant(code.co_consts[one.arg or 0]) if one.opcode in dis.hasconst else one.argval

    count = code.co_argcount + code.co_kwonlyargcount
    parameters = code.co_varnames[:count], code.co_posonlyargcount, code.co_argcount
    instructions = [(RENAMED.get(one.opname, one.opname), operand(one)) for one in kept]
    return parameters, code.co_flags & FLAGS, instructions


def _bytecode(code: CodeType) -> Any:
    """The same, but it is quicker to find, and may differ for code that does the same."""
    constants = [_bytecode(x) if isinstance(x, CodeType) else _constant(x) for x in code.co_consts]
    names = code.co_names, code.co_varnames, code.co_freevars, code.co_cellvars
    counts = code.co_posonlyargcount, code.co_argcount, code.co_kwonlyargcount
    return code.co_code, code.co_exceptiontable, code.co_flags & FLAGS, constants, names, counts


@functools.lru_cache(256)
def _imported_names(path: str) -> set[str]:
    lines = (line for line in lines_of(path) if line.startswith(("import ", "from ")))
    return {name for line in lines for name in re.findall(r"\w+", line.partition("import ")[2])}


def _compiled(tree: Function, like: CodeType) -> CodeType:
    """Compile a function inside another one that has its free variables."""
    bare = copy.copy(tree)
    if isinstance(bare, ast.FunctionDef):
        bare.decorator_list, bare.name = [], "<translated>"
    # Calls of an attribute have other instructions if the file imports its owner.
    imports = "".join(f"import {x}\n" for x in _imported_names(like.co_filename) & {*like.co_names})
    module = ast.parse(f"{imports}def outer({', '.join(like.co_freevars)}): pass")
    outer: Any = module.body[-1]
    outer.body = [bare if isinstance(bare, ast.stmt) else ast.copy_location(ast.Expr(bare), bare)]
    flags = like.co_flags & __future__.annotations.compiler_flag
    code: CodeType = compile(module, like.co_filename, "exec", flags, dont_inherit=True)
    for _ in range(2):
        code = [one for one in code.co_consts if isinstance(one, CodeType)][-1]
    return code


def _texts(code: CodeType) -> Iterator[tuple[str, int]]:
    """Yield texts that may be the function's, each with the number of lines that were prefixed."""
    lines, first = lines_of(code.co_filename), code.co_firstlineno - 1
    last, column = max((one[1] or 0, one[3] or 0) for one in code.co_positions())
    if not first < last <= len(lines):
        return
    if code.co_name != "<lambda>":
        indent = len(lines[first]) - len(lines[first].lstrip())
        inside = re.compile(rf"\s*(#|$|[)\]}}])|\s{{{indent + 1}}}")
        while last < len(lines) and inside.match(lines[last]):
            last += 1
        prefix = "if 1:\n" if indent > 0 else ""
        yield prefix + "".join(lines[first:last]), indent > 0
        return
    text = "".join([*lines[first : last - 1], lines[last - 1].encode()[:column].decode()])
    for match in re.finditer(r"\blambda\b", lines[first]):
        for count in range(1, PARENTHESES_MAX + 2):
            yield f"({text[match.start() :]}{')' * count}", 0


@functools.lru_cache(1024)
def _find(code: CodeType, _path: str) -> Function | None:
    """Code objects of different files can be equal, so the path is a part of the key."""
    for text, prefixed in _texts(code):
        try:
            tree: Any = ast.parse(text).body[0]
            if prefixed:
                tree = tree.body[0]
            elif type(tree) is ast.Expr:
                tree = tree.value
            if not isinstance(tree, Function):
                continue
            compiled = _compiled(tree, code)
            if _bytecode(compiled) == _bytecode(code) or _meaning(compiled) == _meaning(code):
                return ast.increment_lineno(tree, code.co_firstlineno - 1 - prefixed)
        except SyntaxError, IndexError:
            continue
    return None


def tree_of(code: CodeType) -> Function:
    """Return the syntax tree of a function, or decline."""
    if (tree := _find(code, code.co_filename)) is not None:
        return tree
    if lines_of(code.co_filename) and code.co_filename != "<string>":
        raise Declined(f"runs {code.co_name}, whose source differs from the loaded code; reload it")
    raise Declined(f"runs {code.co_name}, whose source is not available; define it in a file")


def _bound(node: ast.AST) -> Iterator[str]:
    if isinstance(node, ast.Name) and not isinstance(node.ctx, ast.Load):
        yield node.id
    elif isinstance(node, ast.alias):
        yield (node.asname or node.name).partition(".")[0]
    elif isinstance(node, (ast.FunctionDef, ast.ClassDef, ast.ExceptHandler)) and node.name:
        yield node.name
    if isinstance(node, (ast.Yield, ast.YieldFrom, ast.Await)):
        raise Declined("runs a generator function")
    if not isinstance(node, (ast.FunctionDef, ast.ClassDef, ast.Lambda)):
        for child in ast.iter_child_nodes(node):
            if not (isinstance(node, ast.comprehension) and child is node.target):
                yield from _bound(child)


@functools.lru_cache(1024)
def local_names(tree: Function | ast.For) -> frozenset[str]:
    """Return the names that the body of a function assigns, or that a loop does."""
    body = [tree.body] if isinstance(tree, ast.Lambda) else tree.body
    body = [tree.target, *body] if isinstance(tree, ast.For) else body
    return frozenset(name for node in body for name in _bound(node))


def is_literal_constant(path: str, name: str, value: Any) -> bool:
    """Whether a module gives a global this value in its only assignment, which is of a literal."""
    text = "".join(lines_of(path))
    found = re.findall(rf"(?m)^(\s*){name}\s*(?::[^=\n]*)?=(?!=)(.*)", text)
    if len(found) != 1 or found[0][0].strip("\n") or re.search(rf"\bglobal\b.*\b{name}\b", text):
        return False
    try:
        literal = ast.literal_eval(found[0][1].strip())
    except SyntaxError, ValueError:
        return False
    return not isinstance(literal, (list, dict, set)) and repr(literal) == repr(value)
