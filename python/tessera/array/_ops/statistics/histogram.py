# SPDX-License-Identifier: Apache-2.0
"""Counting by bins. Edges that follow from the arguments alone are NumPy arrays; others are lazy."""

from __future__ import annotations

import operator
from typing import TYPE_CHECKING, Any

import numpy as np

from tessera import _core
from tessera._graph.compute import persist_now
from tessera.array._base.calls import make, number_of
from tessera.array._ops.convert import asarray
from tessera.array._ops.elementwise.table import where
from tessera.array._ops.sort import producers

if TYPE_CHECKING:
    from tessera.array._classes.array import Array

__all__ = ["bincount", "histogram", "histogram2d", "histogram_bin_edges", "histogramdd"]

# In the order of tess_bin_rule.
RULES = ("auto", "fd", "doane", "scott", "stone", "rice", "sturges", "sqrt")


def _is_number(bins: Any) -> bool:
    return not isinstance(bins, (list, tuple)) and np.ndim(bins) == 0


def _weights(weights: Any, least: type) -> Array | None:
    if weights is None:
        return None
    each = asarray(weights)
    return each.astype(np.result_type(each.dtype, least))


def _unselected(x: Array, weights: Array | None) -> tuple[Array, Array | None]:
    """Turn the mask of a selection into weights, so that it need not be counted."""
    found = None if x._backing else _core.selection_operands(x)
    if found is None or found[0].shape != found[1].shape:
        return x, weights
    elements, mask, _ = found
    if weights is None:
        return elements, mask.astype("int64")
    own = None if weights._backing else _core.selection_operands(weights)
    if own is None or own[1]._node != mask._node or own[0].shape != mask.shape:
        return x, weights
    return elements, where(mask, own[0], np.zeros((), weights.dtype))


def histogram_bin_edges(a: Any, bins: Any = 10, range: Any = None, weights: Any = None) -> Any:
    """Return the bin edges that `histogram` would use.

    Parameters
    ----------
    a : array_like
        Input array.
    bins : int, str or array_like, default 10
        The number of equal bins, their edges in increasing order, or a rule that chooses the
        number: "auto", "fd", "doane", "scott", "stone", "rice", "sturges" or "sqrt". With a rule,
        the call computes the input to apply it.
    range : pair of numbers, optional
        The outer edges of equal bins. The default is the minimum and maximum of the input.
    weights : array_like, optional
        Does not affect the edges. It must be None if `bins` is a rule.

    Returns
    -------
    numpy.ndarray or Array
        The edges: a NumPy array if they follow from `bins` and `range` alone, and otherwise a lazy
        array.

    Notes
    -----
    Dask does not have this function.
    """
    x = asarray(a)
    if bins is None:
        raise ValueError(
            "histogram: bins must be a number, the name of a rule or the edges, not None"
        )
    if range is not None and len(range) != 2:
        raise ValueError(f"histogram: range must have two values, not {len(range)}")
    ends = [None, None] if range is None else [asarray(end) for end in range]
    if isinstance(bins, str):
        if weights is not None:
            raise TypeError("histogram: weights cannot be used if a rule chooses the bins")
        bins = make.histogram_bin_count(
            x, number_of("histogram: a rule for bins", bins, RULES), *ends
        )
    if _is_number(bins):
        bins = operator.index(bins)
        if range is None or any(isinstance(end, _core.Array) for end in range):
            return make.histogram_bin_edges(x, bins, *ends)
    elif isinstance(bins, _core.Array):
        return bins
    return np.histogram_bin_edges(np.empty(0, "u1" if x.dtype == bool else x.dtype), bins, range)


def histogram(
    a: Any,
    bins: Any = 10,
    range: Any = None,
    normed: bool | None = None,
    weights: Any = None,
    density: bool | None = None,
) -> tuple[Array, Any]:
    """Count the elements of an array that fall into each bin.

    Each bin includes its lower edge, and the last bin also includes its upper edge. Elements
    outside the bins are skipped.

    Parameters
    ----------
    a : array_like
        Input array.
    bins : int, str or array_like, default 10
        The number of equal bins, their edges in increasing order, or a rule that chooses the
        number: "auto", "fd", "doane", "scott", "stone", "rice", "sturges" or "sqrt". With a rule,
        the call computes the input to apply it.
    range : pair of numbers, optional
        The outer edges of equal bins. The default is the minimum and maximum of the input.
    normed : bool, optional
        No longer supported. A true value raises ValueError; use `density`.
    weights : array_like, optional
        A weight for each element, which is added to its bin instead of 1.
    density : bool, optional
        Scale the result so that its integral over the bins is 1.

    Returns
    -------
    hist : Array
        The count, the total weight or the density in each bin.
    bin_edges : numpy.ndarray or Array
        The edges: a NumPy array if they follow from `bins` and `range` alone, and otherwise a lazy
        array.

    Notes
    -----
    Dask requires either the edges, or both a number of bins and `range`.

    Examples
    --------
    >>> import tessera.array as da
    >>> counts, edges = da.histogram(da.asarray([1, 1, 2, 5], chunks=2), bins=3, range=(0, 6))
    >>> counts.compute()
    array([2, 1, 1])
    >>> edges
    array([0., 2., 4., 6.])
    """
    if normed:
        raise ValueError("histogram: normed= is deprecated; use density= instead")
    x = asarray(a)
    edges = histogram_bin_edges(x, bins, range, weights)
    given = _weights(weights, bool)
    x, each = _unselected(x, given)
    return make.histogram(x, asarray(edges), each, bool(density)), edges


def histogramdd(
    sample: Any,
    bins: Any = 10,
    range: Any = None,
    normed: bool | None = None,
    weights: Any = None,
    density: bool | None = None,
) -> tuple[Array, list[Any]]:
    """Count the points that fall into each bin of a multidimensional grid.

    Parameters
    ----------
    sample : array_like or sequence of array_like
        A matrix with one row for each point, or a list or tuple with one array for each coordinate.
    bins : int or sequence, default 10
        The number of bins for all coordinates, or a number or the edges for each.
    range : sequence of pairs, optional
        The outer edges for each coordinate. The default is its minimum and maximum.
    normed : bool, optional
        An older name for `density`. Give only one of the two.
    weights : array_like, optional
        A weight for each point, which is added to its bin instead of 1.
    density : bool, optional
        Scale the result so that its integral over the bins is 1.

    Returns
    -------
    hist : Array
        The counts as float64, with one axis for each coordinate.
    edges : list
        The edges for each coordinate: a NumPy array if they follow from `bins` and `range` alone,
        and otherwise a lazy array.

    Notes
    -----
    Dask requires `bins`, and a matrix whose rows are not split into chunks.
    """
    if normed is not None and density is not None:
        raise TypeError("histogramdd: normed= is another name for density=; give only one of them")
    if not isinstance(sample, (list, tuple)):
        points = asarray(sample)
        if points.ndim not in (1, 2):
            raise ValueError(
                "histogramdd: the sample must be a matrix with one row per point, but has the "
                f"shape {points.shape}"
            )
        sample = [points] if points.ndim == 1 else points.T
    coordinates = [asarray(x) for x in sample]
    count = len(coordinates)
    bins = [bins] * count if _is_number(bins) else bins
    ranges = [None] * count if range is None else range
    if count == 0 or len(bins) != count or len(ranges) != count:
        raise ValueError(
            f"histogramdd: got {len(bins)} bins and {len(ranges)} ranges for {count} coordinates"
        )
    edges = [
        histogram_bin_edges(x if ends is None else x.astype(float), each, ends)
        for x, each, ends in zip(coordinates, bins, ranges, strict=True)
    ]
    arrays = [asarray(each) for each in edges]
    counts = make.histogramdd(
        coordinates, arrays, _weights(weights, float), bool(density or normed)
    )
    return counts.astype(float), edges


def histogram2d(
    x: Any,
    y: Any,
    bins: Any = 10,
    range: Any = None,
    normed: bool | None = None,
    weights: Any = None,
    density: bool | None = None,
) -> tuple[Array, Any, Any]:
    """Count the points that fall into each bin of a two-dimensional grid.

    Parameters
    ----------
    x, y : array_like
        The two coordinates of the points.
    bins : int or sequence, default 10
        The number of bins or the edges for both coordinates, or a pair with one entry for each.
    range : sequence of pairs, optional
        The outer edges for each coordinate. The default is its minimum and maximum.
    normed : bool, optional
        An older name for `density`. Give only one of the two.
    weights : array_like, optional
        A weight for each point, which is added to its bin instead of 1.
    density : bool, optional
        Scale the result so that its integral over the bins is 1.

    Returns
    -------
    hist : Array
        The counts as float64. The first axis belongs to `x`.
    xedges, yedges : numpy.ndarray or Array
        The edges: a NumPy array if they follow from `bins` and `range` alone, and otherwise a lazy
        array. In Dask they are always lazy.
    """
    both = bins if _is_number(bins) or len(bins) == 2 else [bins, bins]
    counts, edges = histogramdd((x, y), both, range, normed, weights, density)
    return counts, edges[0], edges[1]


def bincount(
    x: Any,
    weights: Any = None,
    minlength: int = 0,
    split_every: Any = None,
    *,
    length: int | None = None,
) -> Array:
    """Count the occurrences of each non-negative integer.

    Parameters
    ----------
    x : array_like of int
        A one-dimensional array.
    weights : array_like, optional
        A weight for each element, which is added instead of 1.
    minlength : int, default 0
        Minimum length of the result.
    split_every : int or dict, optional
        Accepted for compatibility with Dask, and ignored.
    length : int, optional
        Length of the result, unless `minlength` is greater. Elements that are too large for the
        result are not counted.

    Returns
    -------
    Array
        The count or total weight of 0, 1, 2 and so on.

    Notes
    -----
    Unless you give `length`, the size of the result is unknown, so asking for its `shape` computes.
    Dask does not have that parameter.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.bincount(da.asarray([0, 3, 3, 1], chunks=2)).compute()
    array([1, 1, 0, 2])
    """
    labels, each = asarray(x), _weights(weights, float)
    if labels.ndim != 1:
        raise ValueError(
            f"bincount: the array must have one axis, but has the shape {labels.shape}"
        )
    if min(minlength, length or 0) < 0:
        raise ValueError("bincount: a length cannot be negative")
    if 0 < minlength <= 2**20 and length is None:
        # If all elements are below `minlength`, one pass is enough. With more bins, a pass that
        # finds the largest element costs less than keeping and checking the counts.
        plain, weighted = (make.bincount(labels, one, minlength) for one in (None, each))
        plain, weighted = persist_now(plain) * 2 if each is None else persist_now(plain, weighted)
        if plain.sum().compute() == labels.size:
            return asarray(weighted)
    counts = make.bincount(labels, each, -1 if length is None else length)
    return counts if counts.size >= minlength else make.bincount(labels, each, minlength)


def _form_of_counts(x: Any, weights: Any = None, *args: Any, **options: Any) -> Any:
    return producers.unsized(bincount(x, weights, length=1).dtype, None)


producers.RULES["bincount"] = _form_of_counts
