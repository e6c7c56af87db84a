# SPDX-License-Identifier: Apache-2.0
"""The examples in public docstrings run, and the docstrings agree with the signatures."""

import contextlib
import doctest
import importlib
import inspect
import pathlib
import re
from typing import NoReturn

import pytest
import tessera.array
from public_names import is_ours, members_of, names_in

PACKAGE = pathlib.Path(tessera.__file__).parent
PUBLIC = sorted(
    ".".join(("tessera", *parts))
    for path in PACKAGE.rglob("*.py")
    for parts in [path.relative_to(PACKAGE).with_suffix("").parts]
    for parts in [parts[:-1] if parts[-1] == "__init__" else parts]
    if not any(part.startswith("_") for part in parts)
)

# The modules in which every public function, class and method must be documented.
DOCUMENTED = [
    "tessera",
    "tessera.array",
    "tessera.array.core",
    "tessera.array.fft",
    "tessera.array.image",
    "tessera.array.lib.stride_tricks",
    "tessera.array.linalg",
    "tessera.array.ma",
    "tessera.array.ndimage",
    "tessera.array.overlap",
    "tessera.array.random",
    "tessera.array.signal",
    "tessera.array.special",
    "tessera.array.stats",
    "tessera.base",
    "tessera.celery",
    "tessera.celery.app",
    "tessera.celery.app.task",
    "tessera.celery.canvas",
    "tessera.celery.exceptions",
    "tessera.celery.result",
    "tessera.celery.schedules",
    "tessera.celery.signals",
    "tessera.celery.utils",
    "tessera.celery.utils.log",
    "tessera.config",
    "tessera.delayed",
    "tessera.diagnostics",
    "tessera.distributed",
    "tessera.jobqueue",
    "tessera.messages",
    "tessera.mpi.MPI",
    "tessera.utils",
    "tessera.worker",
    "tessera.xarray",
]

# Classes whose instances users receive but never create, so their parameters are not documented.
NOT_CREATED = {
    "Blocks",
    "Entry",
    "Points",
}

# Public classes that no public module exports, by the module whose functions return them.
RETURNED = {
    "tessera.base": ["tessera._graph.visualize.Plan"],
    "tessera.celery": ["tessera.celery._control.Control", "tessera.celery._control.Inspect"],
    "tessera.distributed": ["tessera._distributed.client.futures.Computed"],
    "tessera.mpi.MPI": [
        f"tessera.mpi.MPI.{name}"
        for names in (
            "Cartcomm Comm Compute_dims Datatype Exception Group",
            "Intracomm Op Pickle Prequest Request Status",
        )
        for name in names.split()
    ],
    "tessera.array": [
        *(f"tessera.array._ops.sort.sets.Unique{name}" for name in ("All", "Counts", "Inverse")),
        *(f"tessera.array._ops.inspection.{name}" for name in ("FloatInfo", "Info")),
        "tessera.array._ops.indexing.blocks.Blocks",
        "tessera.array._ops.io.entry.Entry",
        "tessera.array._ops.indexing.keys.Points",
    ],
}


def public_objects(path):
    """Yield the name and the value of each function, class and member, and whether it has self."""
    module = importlib.import_module(path)
    found = {name: getattr(module, name) for name in names_in(module)}
    for place in RETURNED.get(path, ()):
        home, _, name = place.rpartition(".")
        found[name] = getattr(importlib.import_module(home), name)
    for name, value in found.items():
        if not is_ours(value) or not (inspect.isclass(value) or inspect.isroutine(value)):
            continue
        yield f"{path}.{name}", value, False
        for member in members_of(value) if inspect.isclass(value) else ():
            raw = inspect.getattr_static(value, member)
            is_property = isinstance(raw, property) or inspect.isgetsetdescriptor(raw)
            if member[0] != "_" and (is_property or inspect.isroutine(raw)):
                own = raw if is_property else getattr(value, member)
                if own is not None:  # an attribute whose default is a setting, such as a task's
                    yield f"{path}.{name}.{member}", own, inspect.isfunction(raw)


def sections_of(docstring):
    parts = re.split(r"^(\w[\w ]*)\n-{3,}$", docstring, flags=re.M)
    return dict(zip(parts[1::2], parts[2::2], strict=True))


def complaints(value, has_self=False):
    """Yield what is wrong with the docstring of a function, a class or a property."""
    docstring = inspect.getdoc(value)
    if not docstring:
        yield "has no docstring"
        return
    is_class = inspect.isclass(value)
    if not callable(value) or (is_class and value.__name__ in NOT_CREATED):
        return
    if is_class and not (is_ours(value.__init__) and inspect.isfunction(value.__init__)):
        return  # an exception, a named tuple or a class without arguments
    signature, sections = inspect.signature(value), sections_of(docstring)
    actual = list(signature.parameters)[has_self:]
    entries = re.findall(r"^(\S.*?)(?: :.*)?$", sections.get("Parameters", ""), re.M)
    listed = [name.strip().lstrip("\\*") for entry in entries for name in entry.split(",")]
    if sorted(listed) != sorted(actual):
        yield f"lists the parameters {listed}, but has {actual}"
    returns_nothing = signature.return_annotation in (None, "None", NoReturn, "NoReturn")
    if not is_class and not returns_nothing and not sections.keys() & {"Returns", "Yields"}:
        yield "has no Returns section"


@pytest.mark.parametrize("path", DOCUMENTED)
def test_docstrings_agree_with_signatures(path):
    objects = list(public_objects(path))
    wrong = [f"{name} {text}" for name, *rest in objects for text in complaints(*rest)]
    assert importlib.import_module(path).__doc__
    assert objects
    assert not wrong, "\n".join(wrong)


@pytest.mark.parametrize(
    ("docstring", "count"),
    [
        ("Add.\n\nParameters\n---\na, b : int\n    Terms.\n*more\n\nReturns\n---\nint", 0),
        ("Add.\n\nParameters\n---\na, b : int\n    Terms.\n*more", 1),
        ("Add.\n\nParameters\n---\na : int\n    b\n*more\n\nReturns\n---\nint", 1),
        ("Add.\n\nParameters\n---\na, b, c : int\n*more\n\nReturns\n---\nint", 1),
        ("Add.", 2),
        (None, 1),
    ],
)
def test_a_wrong_docstring_is_noticed(docstring, count):
    def add(a, b, *more) -> int:
        return a + b + sum(more)

    add.__doc__ = docstring
    assert len(list(complaints(add))) == count


def test_methods_of_arrays_do_not_mention_the_parameter_that_is_the_array():
    for name, member in vars(tessera.array.Array).items():
        if name[0] != "_" and inspect.isfunction(member):
            first = inspect.unwrap(member).__code__.co_varnames[0]
            assert not re.search(rf"`{first}[`.]|^ *{first} :", member.__doc__, re.M), name


@pytest.fixture(scope="module")
def seen():
    """The examples that have run. Aliases and methods share theirs with a function."""
    return set()


@pytest.mark.parametrize("path", PUBLIC)
def test_examples_run(path, seen, tmp_path):
    report = []
    flags = doctest.ELLIPSIS | doctest.NORMALIZE_WHITESPACE
    for name, value, _ in [(path, importlib.import_module(path), False), *public_objects(path)]:
        test = doctest.DocTestParser().get_doctest(value.__doc__ or "", {}, name, None, None)
        examples = tuple((one.source, one.want) for one in test.examples)
        if examples and examples not in seen:
            seen.add(examples)
            test.globs["__name__"] = "__main__"
            (tmp_path / name).mkdir()
            with contextlib.chdir(tmp_path / name):
                doctest.DocTestRunner(verbose=False, optionflags=flags).run(test, out=report.append)
    assert not report, "".join(report)
