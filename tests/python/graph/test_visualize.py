# SPDX-License-Identifier: Apache-2.0
"""Drawings of plans. Graphviz itself reads them back."""

import re
import subprocess
import sys
import xml.etree.ElementTree as ET

import numpy as np
import pytest
import tessera
import tessera.array as da
import xarray as xr
from IPython.lib.pretty import pretty


def graph_of(plan):
    """The label of the graph, those of its nodes, and its edges as pairs of labels."""
    source = plan.to_dot().encode()
    # The JSON output of Graphviz 14 has too many backslashes, so this reads the drawing itself.
    (graph,) = ET.fromstring(subprocess.check_output(["dot", "-Tsvg"], input=source, timeout=120))

    def label(part):
        return "\n".join(line.text for line in part.findall("{*}text"))

    def parts(kind):
        found = graph.findall(f"*[@class='{kind}']")
        return sorted(found, key=lambda part: int(part.get("id").removeprefix(kind)))

    nodes = {node.findtext("{*}title"): label(node) for node in parts("node")}
    ends = (edge.findtext("{*}title").split("->") for edge in parts("edge"))
    return label(graph), list(nodes.values()), [(nodes[tail], nodes[head]) for tail, head in ends]


def test_a_plan_has_sizes_and_the_memory_that_explain_gives():
    y = da.random.random((100, 60), chunks=(50, 20)).sum(0)
    title, nodes, edges = graph_of(y.visualize(filename=None))
    tasks, peak = re.search(r"(\d+) tasks;.*predicted peak (.*?) with", y.explain()).groups()
    assert title == f"{tasks} tasks; predicted peak memory {peak}"
    assert "6 tasks of" in nodes[0] and "(60,) float64\n3 tasks of 160 B" in nodes[1]
    assert edges == [(nodes[0], nodes[1]), (nodes[1], "array 0")]
    assert len(y.dask) == int(tasks) == 9


def test_several_values_share_one_drawing_and_nothing_runs():
    def never(*args):
        raise AssertionError

    x = da.ones(4, chunks=2).map_blocks(never, dtype=float)
    shared = tessera.delayed(never)(x)
    values = [tessera.delayed(max)(shared, 1), tessera.delayed(min)(shared), xr.DataArray(x + 1)]
    _, nodes, edges = graph_of(tessera.visualize(values, filename=None, rankdir="LR"))
    assert sum(node.startswith("map_blocks") for node in nodes) == 1
    assert {("array 0", "never"), ("never", "max"), ("never", "min")} <= set(edges)
    assert "array 1" in nodes


def test_many_calls_share_a_node():
    total = tessera.delayed(sum)([tessera.delayed(abs)(i) for i in range(1000)])
    assert graph_of(total.visualize(filename=None))[2] == [("abs × 1000", "sum")]


def test_names_stay_text():
    name = 'a "b" \\N &lt; <c>'

    def function():
        pass

    function.__name__ = name
    x = eval(compile("da.ones(3, chunks=1).sum()", f"{name}.py", "eval"))
    _, nodes, _ = graph_of(tessera.visualize(tessera.delayed(function)(), x, filename=None))
    assert name in nodes and f"{name}.py:1" in nodes[0]


@pytest.mark.parametrize(
    ("options", "name", "start"),
    [
        ({}, "mydask.png", b"\x89PNG"),
        ({"filename": "a.b"}, "a.b.png", b"\x89PNG"),
        ({"filename": "a.SVG"}, "a.SVG", b"<?xml"),
        ({"filename": "a", "format": "pdf"}, "a.pdf", b"%PDF"),
        ({"filename": "a.dot"}, "a.dot", b"digraph"),
    ],
)
def test_files(tmp_path, monkeypatch, options, name, start):
    monkeypatch.chdir(tmp_path)
    plan = da.from_array(np.ones(3)).visualize(**options)
    assert [(path.name, path.read_bytes()[: len(start)]) for path in tmp_path.iterdir()] == [
        (name, start)
    ]
    assert "<svg" in plan._repr_svg_()


def test_without_graphviz_the_text_is_shown(tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", str(tmp_path))
    x = da.ones(4).sum()
    with pytest.warns(UserWarning, match="a.png is not written"):
        plan = x.visualize(tmp_path / "a.png")
    assert plan._repr_svg_() is None and repr(plan) == x.explain().rstrip()
    assert not any(tmp_path.iterdir())


@pytest.mark.direct
def test_what_is_not_supported():
    x = da.ones(4)
    with pytest.raises(ValueError, match="not 'gif'"):
        x.visualize(format="gif")
    with pytest.warns(UserWarning, match="color"):
        x.visualize(None, color="order")
    with pytest.raises(NotImplementedError, match="no keys"):
        x.dask[x.name, 0]


UNKNOWN_SIZES = {
    "mask": lambda x: x[x > 3],
    "rows": lambda x: x[x[:, 0] > 3] * 2,
    "later steps": lambda x: x[x > 3].cumsum(axis=0).max(),
    "unique": da.unique,
    "times": lambda x: x.astype("m8[s]")[x > 3],
    "sorted times": lambda x: da.unique(x.astype("M8[D]")),
    "function": lambda x: x.map_blocks(
        lambda block: block[1:], chunks=((np.nan,) * 3, (2, 2)), meta=x._meta
    ),
    "delayed": lambda x: da.from_delayed(tessera.delayed(np.ravel)(x), (np.nan,), x.dtype),
}


@pytest.mark.parametrize("build", UNKNOWN_SIZES.values(), ids=UNKNOWN_SIZES)
def test_describing_an_array_of_unknown_size_runs_no_function(build):
    calls = []

    def counted(block):
        calls.append(block)
        return block

    values = np.arange(24, dtype="i2").reshape(6, 4)
    source = da.from_array(values, chunks=2).map_blocks(counted, meta=values[:0, :0])
    x = build(source)

    plan = tessera.visualize(x, source.sum(), filename=None)
    texts = [x.explain(), repr(plan), graph_of(plan)[0]]
    task_count = len(x.dask)

    assert all("a size is unknown" in text for text in texts)
    assert task_count > 0
    assert calls == []
    x.compute()
    assert len(calls) == 6


def test_a_selection_whose_sizes_were_computed_has_a_whole_plan():
    x = da.arange(10, chunks=3)

    text = x[x > 3].compute_chunk_sizes().explain()

    assert "compress" in text
    assert "a size is unknown" not in text


def test_a_notebook_shows_an_explanation_as_lines():
    x = da.ones(100, chunks=10)
    for text in x.sum().explain(), da.store(x, np.zeros(100), compute=False).explain():
        assert pretty(text).splitlines() == text.splitlines() and len(text.splitlines()) > 1


def test_an_explanation_names_the_line_that_has_called_a_library():
    x = xr.DataArray(da.random.random((6, 4), chunks=2), dims=["time", "site"])
    plan, line = (x - x.mean("time")).data.explain(), sys._getframe().f_lineno
    assert f"test_visualize.py:{line}" in plan and "site-packages" not in plan
