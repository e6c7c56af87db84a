# SPDX-License-Identifier: Apache-2.0
"""The table and the drawing that a notebook shows for an array."""

import re
import xml.etree.ElementTree as ET

import browser
import numpy as np
import pytest
import sparse
import tessera.array as da
import xarray
from daemons import until
from tessera import delayed

SHAPES = [(), (7,), (10**12, 3), (0, 5), (2, 10**9, 5), (4, 20, 30, 40), (2, 3, 4, 5, 6, 7, 8)]


def parsed(x):
    """The rows of the table by their titles, and the drawing."""
    root = ET.fromstring(x._repr_html_().replace("&times;", "x"))
    rows = {row[0].text: [cell.text for cell in row[1:]] for row in root.find(".//table")}
    return rows, root.find(".//{*}svg")


def labels(drawing):
    return [label.text for label in drawing.findall("{*}text")]


def boundaries(drawing, dashes):
    """The starts of the lines, as rows of x and y, for each axis of each face."""
    paths = drawing.findall(f"{{*}}path[@stroke-dasharray='{dashes}']")
    return [np.array(re.findall(r"M([\d.]+),([\d.]+)", one.get("d")), float) for one in paths]


def thirds(shape):
    return da.ones(shape, chunks=tuple(size // 3 + 1 for size in shape))


def test_the_table_has_sizes_counts_and_types():
    rows, _ = parsed(da.ones((64, 40), chunks=((16, 48), 8), dtype="f4"))
    assert rows == {
        None: ["Array", "Chunk"],
        "Bytes": ["10.00 kiB", "1.50 kiB"],
        "Shape": ["(64, 40)", "(48, 8)"],
        "Chunks": ["10 (2 x 5)"],
        "Data type": ["float32"],
        "Chunk type": ["numpy.ndarray"],
    }


@pytest.mark.parametrize("shape", SHAPES)
def test_each_axis_is_labelled_with_its_length(shape):
    assert labels(parsed(thirds(shape))[1]) == list(map(str, shape))
    assert labels(ET.fromstring(thirds(shape).to_svg())) == list(map(str, shape))


def test_lines_are_where_chunks_meet():
    x = da.ones((100, 100, 100), chunks=((50, 50), (10, 20, 70), (40, 10, 25, 25)))
    lines = boundaries(ET.fromstring(x.to_svg(size=200)), "none")
    assert list(map(len, lines)) == [2, 3, 1, 3, 1, 2]  # two axes on each of three faces
    assert np.diff(lines[0], axis=0).tolist() == [[0, 40]]
    assert np.diff(lines[1], axis=0).tolist() == [[20, 0], [50, 0]]


@pytest.mark.parametrize("shape", [(10**5,), (10**12,), (3000,) * 4])
def test_any_number_of_chunks_gives_a_small_drawing(shape):
    x = da.ones(shape, chunks=2)
    rows, drawing = parsed(x)
    assert len(x._repr_html_()) < 8000 and str(shape) in repr(x)
    assert rows["Chunks"][0].startswith(f"{x.npartitions:,}")
    assert boundaries(drawing, "2") and not boundaries(drawing, "none")


@pytest.mark.thorough
def test_masks_and_types_of_chunks_are_named():
    masked = da.ma.masked_less(da.ones(4), 0)
    assert parsed(masked)[0]["Data type"] == ["float64, with a mask"]
    assert parsed(masked)[0]["Chunk type"] == ["numpy.ma.MaskedArray"]
    assert da.ones(4)._repr_html_() in xarray.DataArray(da.ones(4))._repr_html_()
    rows, drawing = parsed(da.from_array(sparse.eye(8, format="coo"), chunks=4))
    assert rows["Chunk type"] == ["sparse.COO"] and "Bytes" not in rows
    assert labels(drawing) == ["8", "8"]


def test_the_names_of_fields_are_escaped():
    x = da.zeros(3, dtype=[("<b>&", "i4")])
    assert parsed(x)[0]["Data type"] == [str(x.dtype)]


def test_unknown_sizes_are_shown_without_a_compute():
    calls = []
    x = da.ones((6, 4), chunks=2).map_blocks(lambda b: calls.append(1) or b, meta=np.empty((0, 0)))
    chosen = x[:, 0] > 0
    arrays = [x[chosen], x[chosen] + 1, da.ma.masked_less(x, 0)[chosen], x.astype(object)[chosen]]
    arrays += [da.from_delayed(delayed(calls.append)(1), (np.nan, 4), float)]
    for one in arrays:
        rows, drawing = parsed(one)
        assert (rows["Shape"][0], rows["Bytes"][0]) == ("(nan, 4)", "unknown")
        assert labels(drawing) == ["?", "4"] and "(nan, 4)" in repr(one)
    assert labels(parsed(da.unique(x))[1]) == ["?"]
    assert not calls


@pytest.mark.browser
def test_labels_are_whole_apart_and_in_the_colour_of_the_text(tmp_path):
    arrays = "".join(thirds(shape)._repr_html_() for shape in [*SHAPES, (10**6, 1, 10**5, 10**4)])
    page = tmp_path / "arrays.html"
    page.write_text(f'<!DOCTYPE html><body style="color: rgb(1, 2, 3)">{arrays}<hr>')
    faults = """[...document.querySelectorAll('text')].filter((label, _, all) => {
        const [a, frame] = [label, label.ownerSVGElement].map(x => x.getBoundingClientRect());
        const meets = b => a.left < b.right && b.left < a.right && a.top < b.bottom && b.top < a.bottom;
        return a.left < frame.left || a.right > frame.right || a.top < frame.top ||
            a.bottom > frame.bottom || getComputedStyle(label).fill !== 'rgb(1, 2, 3)' ||
            all.some(other => other !== label && meets(other.getBoundingClientRect()));
    }).map(label => label.textContent)"""
    with browser.Browser(tmp_path / "profile") as window:
        window.call("Page.navigate", url=page.as_uri())
        until(lambda: window.value("document.querySelectorAll('hr').length"))
        assert window.value(faults) == []
