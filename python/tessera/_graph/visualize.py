# SPDX-License-Identifier: Apache-2.0
"""Drawings of what a compute would do: the operations of its plan, and its delayed calls."""

from __future__ import annotations

import contextlib
import functools
import os
import re
from collections import Counter
from typing import TYPE_CHECKING, Any

from tessera import _core
from tessera._graph.collections import as_deferred, is_expression
from tessera._graph.layout.parts import in_parts
from tessera._graph.plan import EXPLAIN_DOT, EXPLAIN_TEXT
from tessera._graph.snapshots import Captured
from tessera._graph.sources import Sources
from tessera._graph.task_graph import ArrayReference, Call, TaskGraph
from tessera._graph.unknown_sizes import REMARK, is_unknown, known_inputs
from tessera._graph.writes import perform
from tessera._util import hooks, policy
from tessera._util.nested import leaves, mapped, parts_of
from tessera._util.warnings import warn, warn_unknown
from tessera.utils import funcname

FORMATS = ("png", "pdf", "dot", "svg", "jpeg", "jpg")
CALLS_MAX = 300  # beyond which the calls of one function share a node
DEFAULT_NAME = "mydask"
STYLE = "graph [fontname=Helvetica]; node [fontname=Helvetica, fontsize=11]; edge [fontsize=9];\n"
GRAPH_OPTIONS = ("rankdir", "size", "ratio", "dpi", "bgcolor", "ranksep", "nodesep", "splines")
HINTS = ("collapse_outputs", "verbose")  # about tasks, which are not drawn


def _quoted(text: object) -> str:
    plain = re.sub(r"[\0-\x1f]", " ", str(text)).replace("&", "&amp;")
    return '"' + re.sub(r'(["\\])', r"\\\1", plain) + '"'


def _attributes(attributes: dict[str, Any] | None) -> str:
    return ", ".join(
        f"{_quoted(key)}={_quoted(value)}" for key, value in (attributes or {}).items()
    )


class Explanation(str):
    """A text that a notebook shows as lines, without quotes and escapes."""

    __slots__ = ()

    def _repr_pretty_(self, printer: Any, is_cycle: bool) -> None:
        printer.text(self.rstrip("\n"))


class Plan:
    """The plan of a computation, as `visualize` returns it.

    A notebook shows it as a drawing if Graphviz is installed. Its `repr` is the plan as text.

    Parameters
    ----------
    values : object
        The lazy objects to compute.
    style : str, optional
        Graphviz statements to put before the nodes.
    """

    def __init__(self, values: Any, style: str = "") -> None:
        self.values, self._style = values, style

    @functools.cached_property
    def _task_graph(self) -> TaskGraph:
        graph = TaskGraph()
        graph.add(mapped(as_deferred, self.values))
        return graph

    def _explained(self, form: int) -> str:
        planned = [
            known_inputs(x) if is_unknown(x) else [in_parts(x)] for x in self._task_graph.arrays
        ]
        # The drawing of the calls refers to the first arrays by their numbers.
        computed = [*(some[0] for some in planned), *(x for some in planned for x in some[1:])]
        arrays = [x if x._encoded is None else _core.annotated(x) for x in computed]
        text = str(_core.routines.explain_many(arrays, form)) if arrays else ""
        if text.startswith("explain: "):
            raise ValueError(text)
        if not any(map(is_unknown, self._task_graph.arrays)):
            return text
        if form == EXPLAIN_TEXT:
            return REMARK + text
        return text.removesuffix("}\n") + f"  label={_quoted(REMARK.strip())};\n}}\n"

    def _shown_calls(self) -> dict[int, str]:
        """The names of the calls, without those that only load an object around its arrays."""
        calls = enumerate(self._task_graph.calls)
        names = {number: funcname(call[0]) for number, call in calls}
        read = {number for reads in self._task_graph.calls.reads for number in reads}
        return {n: name.lstrip("_") for n, name in names.items() if n in read or name != "_loaded"}

    def _calls_as_dot(self) -> str:
        names, calls = self._shown_calls(), self._task_graph.calls
        kinds = {name: number for number, name in names.items()}
        node = {n: kinds[name] if len(names) > CALLS_MAX else n for n, name in names.items()}
        lines = [
            f"  call{n} [label={_quoted(names[n] + (f' × {count}' if count > 1 else ''))}];\n"
            for n, count in Counter(node.values()).items()
        ]
        for n in names:
            lines += [f"  call{node[read]} -> call{node[n]};\n" for read in calls.reads[n]]
            lines += [
                f"  result{x.number} -> call{node[n]};\n" for x in leaves(calls[n], ArrayReference)
            ]
        return "".join(dict.fromkeys(lines))

    def to_dot(self) -> str:
        """Describe the drawing in the language of Graphviz.

        Returns
        -------
        str
            The source of a directed graph.
        """
        body = self._explained(EXPLAIN_DOT).partition("\n")[2].removesuffix("}\n")
        return f"digraph plan {{\n{STYLE}{self._style}{body}{self._calls_as_dot()}}}\n"

    def render(self, format: str) -> bytes | None:
        """Render the drawing as an image.

        Parameters
        ----------
        format : str
            An output format of Graphviz, such as "svg", or "dot" for the source.

        Returns
        -------
        bytes or None
            The contents of the file, or None if Graphviz is needed and not installed.
        """
        import shutil
        import subprocess

        source = self.to_dot().encode(errors="replace")
        if format == "dot":
            return source
        if (program := shutil.which("dot")) is None:
            return None
        done = subprocess.run(
            [program, f"-T{format}"], input=source, capture_output=True, check=False
        )
        if done.returncode != 0:
            raise RuntimeError(
                f"visualize: Graphviz failed: {done.stderr.decode(errors='replace')}"
            )
        return done.stdout

    def _repr_svg_(self) -> str | None:
        drawing = self.render("svg")
        return None if drawing is None else drawing.decode()

    def __repr__(self) -> str:
        counts = Counter(self._shown_calls().values())
        calls = "".join(f"{count} × {name}\n" for name, count in counts.items())
        return (self._explained(EXPLAIN_TEXT) + calls).rstrip("\n")


def _calls_of(value: Any) -> list[Call]:
    (graph := TaskGraph()).add(value)
    return list(graph.calls)


def only_writes(value: Any) -> bool:
    """Whether a delayed value performs writes, and passes their results to no function of a user."""
    function, args, _ = value._call
    if function is perform:
        return True
    is_own = function is list or str(getattr(function, "__module__", "")).startswith("tessera.")
    return is_own and any(map(only_writes, leaves(args, type(value))))


def explain_writes(value: Any) -> str:
    """Return the plan of the arrays that a delayed value writes, and the routes of the writes."""
    calls = [args for function, args, _ in _calls_of(value) if function is perform]
    known = [args for args in calls if all(type(one) is Captured for one in args)]
    parts = [x for args in calls for x in args[0].snapshot.parts()]
    read = Sources(parts)
    routes = Counter({"the route depends on a delayed target": len(calls) - len(known)})
    with contextlib.ExitStack() as begun:
        for write, *targets in known:
            bound = write.snapshot.bound(*(one.snapshot for one in targets))
            begun.callback(bound.close)
            routes.update(bound.routes(read))
    lines = [f"write: {route}\n" for route in +routes]
    written = [_core.alias(x) for x in parts if is_expression(x)]
    for x in written:
        x._in_parts = None  # a store receives the chunks
    return Explanation(Plan(written)._explained(EXPLAIN_TEXT) + "".join(lines))


class Graph(Plan):
    """What `x.dask` returns. It has a size and a drawing, but there are no tasks to look at."""

    def __len__(self) -> int:
        tasks = re.search(r"^(\d+) tasks; ", self._explained(EXPLAIN_TEXT), re.MULTILINE)
        return (int(tasks[1]) if tasks else 0) + len(self._task_graph.calls)

    def visualize(self, filename: Any = "dask-hlg.svg", format: str | None = None) -> Plan:
        """Draw the plan to a file.

        Parameters
        ----------
        filename : str, path or None, default "dask-hlg.svg"
            The file to write. The extension of the format is added if it is missing. With None, no
            file is written.
        format : {"png", "pdf", "dot", "svg", "jpeg", "jpg"}, optional
            The file format. The default follows from the extension of `filename`, or else is PNG.

        Returns
        -------
        Plan
            This object.
        """
        return _saved(self, filename, format)

    def __getitem__(self, key: Any) -> Any:
        raise NotImplementedError("Tessera plans operations, not tasks, so its graphs have no keys")

    def __bool__(self) -> bool:
        return True

    if not TYPE_CHECKING:

        def __getattr__(self, name: str) -> Any:
            raise AttributeError(
                f"Tessera plans operations, not tasks, so its graphs have no {name}"
            )


def graph_of(x: Any) -> Any:
    """The plan of the array. `len` gives its number of tasks, and `visualize` draws it.

    Under `python -m tessera` it is also a task graph, with the key `(name, i, j, ...)` for each
    chunk.
    """
    return hooks.ChunkGraph(x) if policy.exposes_task_graphs else Graph(x)


def _saved(plan: Plan, filename: Any, format: str | None) -> Plan:
    if format is not None and format not in FORMATS:
        raise ValueError(
            f"visualize: the format must be one of {', '.join(FORMATS)}, not {format!r}"
        )
    if filename is None:
        return plan
    stem, ending = os.path.splitext(os.fspath(filename))
    if format is None and ending[1:].lower() in FORMATS:
        path, format = stem + ending, ending[1:].lower()
    else:
        format = format or "png"
        path = f"{stem if ending == f'.{format}' else stem + ending}.{format}"
    contents = plan.render(format)
    if contents is None:
        warn(f"visualize: {path} is not written, because Graphviz's program dot is not installed")
        return plan
    with open(os.path.expanduser(path), "wb") as file:
        file.write(contents)
    return plan


def visualize(
    *args: Any,
    filename: str | os.PathLike[str] | None = DEFAULT_NAME,
    format: str | None = None,
    traverse: bool = True,
    optimize_graph: bool = False,
    engine: str | None = None,
    graph_attr: dict[str, Any] | None = None,
    node_attr: dict[str, Any] | None = None,
    edge_attr: dict[str, Any] | None = None,
    **options: Any,
) -> Plan:
    """Draw the plan that would compute the arguments, with sizes and predicted memory.

    Parameters
    ----------
    *args
        Arrays, delayed values, xarray objects, or containers of these.
    filename : str, path or None, default DEFAULT_NAME
        The file to write. The extension of the format is added if it is missing. With None, no file
        is written.
    format : {"png", "pdf", "dot", "svg", "jpeg", "jpg"}, optional
        The file format. The default follows from the extension of `filename`, or else is PNG.
    traverse : bool, default True
        Whether to look for lazy objects inside containers.
    optimize_graph : bool, default False
        Accepted for compatibility with Dask. The plan is always the optimized one.
    engine : str, optional
        Only "graphviz" is supported. Any other value causes a warning.
    graph_attr : dict, optional
        Graphviz attributes of the graph.
    node_attr : dict, optional
        Graphviz attributes of the nodes.
    edge_attr : dict, optional
        Graphviz attributes of the edges.
    **options
        Common graph attributes, such as `rankdir` and `dpi`. Dask's `collapse_outputs` and
        `verbose` are ignored, and other keywords cause a warning.

    Returns
    -------
    Plan
        An object that a notebook shows as the drawing. Its `repr` is the plan as text.

    Notes
    -----
    Dask draws one node per task, whereas Tessera draws one per array operation or delayed call.
    Formats other than "dot" need Graphviz's program `dot`. Without it, you get a warning and no
    file.

    Examples
    --------
    >>> import tessera
    >>> plan = tessera.visualize(tessera.delayed(sum)([1, 2]), filename=None)
    >>> plan.to_dot().splitlines()[0]
    'digraph plan {'
    """
    graph = {"rankdir": "BT"} | {key: options.pop(key) for key in GRAPH_OPTIONS if key in options}
    warn_unknown("visualize", [key for key in options if key not in HINTS])
    if engine not in (None, "graphviz"):
        warn(f"visualize: engine={engine!r} is not supported, so Graphviz is used")
    parts = {"graph": graph | (graph_attr or {}), "node": node_attr, "edge": edge_attr}
    style = "".join(f"{kind} [{_attributes(given)}];\n" for kind, given in parts.items())
    values = args if traverse else [x for x in args if parts_of(x) is None]
    return _saved(Plan(list(values), style), filename, format)


def visualize_one(
    self: Any,
    filename: Any = DEFAULT_NAME,
    format: str | None = None,
    optimize_graph: bool = False,
    **options: Any,
) -> Plan:
    """Draw the plan that would compute this array.

    Parameters
    ----------
    filename : str, path or None, default DEFAULT_NAME
        The file to write. The extension of the format is added if it is missing. With None, no file
        is written.
    format : {"png", "pdf", "dot", "svg", "jpeg", "jpg"}, optional
        The file format. The default follows from the extension of `filename`, or else is PNG.
    optimize_graph : bool, default False
        Accepted for compatibility with Dask. The plan is always the optimized one.
    **options
        Other arguments of `tessera.visualize`.

    Returns
    -------
    Plan
        An object that a notebook shows as the drawing. Its `repr` is the plan as text.

    Notes
    -----
    Dask draws one node per task, whereas Tessera draws one per operation.
    """
    return visualize(self, filename=filename, format=format, **options)
