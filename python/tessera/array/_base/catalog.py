# SPDX-License-Identifier: Apache-2.0
"""The record of each operation. `traits.py` explains the fields.

A name is that of a public function, of an operation of the C library, or of both. A method has the
record of the function of its name. The records below are ordered by kind, and each family starts
with the traits that its members share.
"""

import math
from collections.abc import Callable
from typing import Any

import numpy as np

from tessera import _core
from tessera._graph.collections import Masked
from tessera._util.nested import leaves
from tessera.array._base.chunks import axes_in
from tessera.array._base.traits import Flags, Grids, Kind, Loss, Masks, Replay, Traits

CATALOG: dict[str, Traits] = {}
UNKNOWN = Traits()
DELETED_MAX = 256  # places, beyond which one selection is much faster than Dask's slices
SMALL_INTEGERS = "?bBhH"  # the type codes that NumPy converts to float16 or float32


def traits_of(name: str) -> Traits:
    """Return the record of an operation, or the default record if it has none."""
    return CATALOG.get(name) or CATALOG.get(name.removeprefix("Array."), UNKNOWN)


def _has_short_floats(ufunc: Any) -> bool:
    """Whether a ufunc converts int8 to float16."""
    if not isinstance(ufunc, np.ufunc) or not any(loop[0] == "e" for loop in ufunc.types):
        return False
    given = (*[np.dtype("i1")] * ufunc.nin, *[None] * ufunc.nout)
    return bool(ufunc.resolve_dtypes(given)[0] == np.float16)


def _add(names: str, family: Traits, **changes: Any) -> None:
    for name in names.split():
        assert name not in CATALOG, f"{name} has two records"
        ufunc = vars(np).get(name)
        is_ufunc = isinstance(ufunc, np.ufunc) and ufunc.nout == 1 and ufunc.signature is None
        own: dict[str, Any] = {
            "takes_frames": is_ufunc,
            "short_floats": ufunc if _has_short_floats(ufunc) else None,
        }
        if isinstance(ufunc, np.ufunc) and ufunc.signature is None:
            own["flags"] = Flags.ELEMENTWISE
        CATALOG[name] = family._replace(**own | changes)


def _add_others(names: Any, family: Traits) -> None:
    """Add the rows of a table of the C library that have no record yet."""
    _add(" ".join(name for name in names if name not in CATALOG), family)


def _set_flags(names: str, flags: Flags) -> None:
    for name in names.split():
        CATALOG[name] = CATALOG[name]._replace(flags=flags)


def _for_dtypes(codes: str) -> Callable[[Any], bool]:
    """Return a test of whether the first argument of a call has one of these type codes."""

    def test(call: Any) -> bool:
        first, is_lazy = call[0], isinstance(call[0], _core.Array)
        return is_lazy and first.dtype.char in codes

    return test


def _for_masked(codes: str) -> Callable[[Any], bool]:
    """Return a test of whether an argument of a call is masked and has one of these type codes."""
    return lambda call: any(isinstance(x, Masked) and x.dtype.char in codes for x in call.args)


def _pads_masked_edges(call: Any) -> bool:
    """Dask broadcasts the edges, which drops their masks."""
    return isinstance(call[0], Masked) and call["mode"] == "edge"


def _pushes_to_floats(call: Any) -> bool:
    """bottleneck converts most integers to floats, and Dask's limit converts the others."""
    return _for_dtypes(SMALL_INTEGERS + "IL" + "il" * (call["n"] is not None))(call)


def _pushes_without_limit(call: Any) -> bool:
    """Dask applies a limit with `where`, which drops the mask."""
    return call["n"] is None or call["n"] >= np.shape(call[0])[call["axis"]] - 1


def _no_empty_chunks(x: Any, /, *args: Any, **options: Any) -> dict[int, int]:
    return dict.fromkeys(range(x.ndim), 1)


def _whole_stencils(
    x: Any, /, *spacings: Any, axis: Any = None, edge_order: int = 1
) -> dict[int, int]:
    if x.dtype.kind in "mM":  # Dask would take NaT for a number, so its refusal stands
        return {}
    axes = range(x.ndim) if axis is None else axes_in(axis, x.ndim, "gradient")
    return dict.fromkeys(axes, math.ceil(edge_order) + 1)


def _deletes_few(call: Any) -> bool:
    """Dask joins the slices between the places, so a chunk ends at each. It checks no index."""
    x, places, axis = call[0], call["obj"], call["axis"]
    if not isinstance(x, _core.Array) or not x._is_counted or axis not in range(-x.ndim, x.ndim):
        return False
    length = x.shape[axis]
    if isinstance(places, slice):
        return len(range(length)[places]) <= DELETED_MAX
    if leaves(places, _core.Array) or np.size(places) > DELETED_MAX:
        return False
    places = np.asarray(places)
    return places.dtype.kind == "i" and bool(((-length <= places) & (places < length)).all())


def _has_complex_or_no_moments(call: Any) -> bool:
    """The moment of an empty masked array is masked, and Dask's first two are constants."""
    is_empty = isinstance(call[0], Masked) and call[0]._is_counted and call[0].size == 0
    return is_empty or call["order"] in (0, 1) or _for_dtypes("FD")(call)


def _computes_in_integers(call: Any) -> bool:
    return call["dtype"] is not None and np.dtype(call["dtype"]).kind in "biu"


def _may_wrap_around(call: Any) -> bool:
    """NumPy's sum does so before it is divided, in short integers or after a cast of NaN."""
    is_short = _computes_in_integers(call) and np.dtype(call["dtype"]).itemsize < 8
    return is_short or (_computes_in_integers(call) and _for_dtypes("efd")(call))


def _gives_list_of_one(call: Any) -> bool:
    """Dask returns a list of derivatives unless `axis` is a number. NumPy unpacks a single one."""
    axis = call["axis"]
    return np.ndim(call[0]) == 1 if axis is None else np.shape(axis) == (1,)


def _promotes_ends(call: Any) -> bool:
    """Dask joins the ends of `ediff1d` in the common dtype, where NumPy casts them."""
    ends = (x for x in (call["to_begin"], call["to_end"]) if x is not None)
    dtypes = {x.dtype if hasattr(x, "dtype") else np.asarray(x).dtype for x in ends}
    return hasattr(call[0], "dtype") and not all(np.can_cast(x, call[0].dtype) for x in dtypes)


def _infers_other_axes(call: Any) -> bool:
    """Without `axes`, Dask transforms the first `len(s)` axes, and `fft2` always the last two."""
    if call["axes"] is not None:
        return False
    count = 2 if call.function.__name__.endswith("2") else call["s"] and len(call["s"])
    return bool(count) and count < np.ndim(call[0])


def _has_unknown_lengths(call: Any) -> bool:
    """Dask's shapes have NaN for these."""
    return any(size != size for shape in call.args if type(shape) is tuple for size in shape)


def _sums_short_integers(call: Any) -> bool:
    """Dask adds the products of its chunks in 64 bits, where NumPy wraps around."""
    dtypes = [x.dtype for x in call.args if hasattr(x, "dtype")]
    if not dtypes or call["dtype"] is not None or any(x.kind not in "biu" for x in dtypes):
        return False
    return np.result_type(*dtypes).itemsize < 8


# Element-wise functions

ROW = Traits(
    Kind.ELEMENTWISE,
    "general.elementwise",
    keeps_chunk_count=True,
    masks=Masks.UNITED,
    replay=Replay.STEPS,
)
_add("where", ROW, masks=Masks.CHOSEN, loses_masks=Loss.ALWAYS)
_add("clip i0", ROW, takes_frames=True)
_add("imag real", ROW, takes_frames=True, resets_fill_value=True)
_add("sinc", ROW, takes_frames=True, loses_masks=Loss.ALWAYS)
_add("angle", ROW, takes_frames=True, dask_names=("x",))
_add_others(_core.ELEMENTWISE, ROW)
_add("astype", ROW, masks=Masks.PASSED, grids=Grids.CONVERTED)

COMPOSED = Traits(Kind.ELEMENTWISE, "general.elementwise", masks=Masks.UNITED)
_add("bitwise_count deg2rad fabs float_power isnat isneginf isposinf ldexp", COMPOSED)
_add("rad2deg rint spacing", COMPOSED)
_add("Array.conjugate ufunc", COMPOSED, replay=Replay.STEPS)
_add("around", COMPOSED, keeps_chunk_count=True, dask_names=("x",))
_add("frexp modf", COMPOSED, dask_names=("x",))
_add("divmod", COMPOSED, dask_names=("x", "y"))
_add("isreal", COMPOSED, takes_frames=True)
_add("iscomplex", COMPOSED, takes_frames=True, loses_masks=Loss.ALWAYS)
_add("isclose", COMPOSED, grids=Grids.CHUNKWISE, dask_names=("arr1", "arr2"))
_add("nan_to_num", COMPOSED, grids=Grids.CHUNKWISE, takes_frames=True)
_add("allclose", COMPOSED, masks=Masks.PASSED, dask_names=("arr1", "arr2"))
UNMASKING = COMPOSED._replace(masks=Masks.PASSED, loses_masks=Loss.ALWAYS)
_add("isnull", UNMASKING, grids=Grids.CHUNKWISE, leaves_to_dask=_for_masked("mM"))
_add("notnull", UNMASKING, leaves_to_dask=_for_masked("mM"))
_add("select", UNMASKING)
_add(
    "tril triu",
    COMPOSED,
    chunks="general.resized",
    masks=Masks.PASSED,
    loses_masks=Loss.ALWAYS,
    dask_names=("m",),
)
_add("choose", COMPOSED, masks=Masks.NONE)
_add("isin", COMPOSED, chunks="general.resized", masks=Masks.IGNORED)
_add("digitize interp", COMPOSED, chunks="general.resized", masks=Masks.NONE)
_add("searchsorted", COMPOSED, chunks="general.searched", masks=Masks.NONE)

# Reductions

REDUCTION = Traits(
    Kind.REDUCTION,
    "general.folded",
    keeps_chunk_count=True,
    masks=Masks.REDUCED,
    replay=Replay.STEPS,
)
_add("sum prod nansum nanprod", REDUCTION, uses_declared_dtype=True)
_add(
    "mean nanmean",
    REDUCTION,
    uses_declared_dtype=True,
    leaves_to_dask=_may_wrap_around,
    least_chunks=_no_empty_chunks,
)
_add(
    "var std nanvar nanstd",
    REDUCTION,
    uses_declared_dtype=True,
    leaves_to_dask=_computes_in_integers,
)
_add("max min nanmax nanmin", REDUCTION, least_chunks=_no_empty_chunks)
_add_others(_core.REDUCTIONS, REDUCTION)
_add("reduce_where", REDUCTION, chunks=None, keeps_chunk_count=False, replay=Replay.ANY_SHAPE)

STATISTIC = Traits(Kind.REDUCTION, "general.inherited")
_add("median", STATISTIC, chunks="general.ranked", masks=Masks.REDUCED)
_add("nanmedian", STATISTIC, chunks="general.ranked")
_add(
    "nanpercentile nanquantile percentile quantile",
    STATISTIC,
    chunks="general.ranked",
    leaves_to_dask=_for_dtypes("?"),
)
_add(
    "average",
    STATISTIC,
    chunks="general.reduced",
    uses_declared_dtype=True,
    masks=Masks.PASSED,
    masks_if=lambda call: call["weights"] is None,
    heeds_clear_masks=True,
)
_add(
    "moment",
    STATISTIC,
    chunks="general.reduced",
    uses_declared_dtype=True,
    heeds_clear_masks=True,
    leaves_to_dask=_has_complex_or_no_moments,
    least_chunks=_no_empty_chunks,
)
_add("trace", STATISTIC, uses_declared_dtype=True, masks=Masks.PASSED)
_add("groupby groupby_list groupby_quantile nanaverage", STATISTIC, uses_declared_dtype=True)
_add(
    "corrcoef cov",
    STATISTIC,
    chunks="joins.paired",
    grids=Grids.DELEGATED,
    heeds_clear_masks=True,
)
_add("argtopk topk", STATISTIC, chunks="general.top")
_add("histogram histogram2d histogram_bin_edges histogramdd", STATISTIC, chunks="general.single")
_add("lstsq_along_axis polyfit_along_axis", STATISTIC)
_add("stats.kurtosis stats.linregress stats.moment stats.pearsonr stats.skew", STATISTIC)
_add("stats.spearmanrho", STATISTIC)
_add("stats.chisquare stats.f_oneway stats.kurtosistest stats.normaltest", STATISTIC, chunks=None)
_add("stats.power_divergence stats.skewtest", STATISTIC, chunks=None)
_add("stats.ttest_1samp stats.ttest_ind stats.ttest_rel", STATISTIC, chunks=None)

# Scans, and other operations along an axis

SCAN = Traits(Kind.SCAN, "general.scanned", uses_declared_dtype=True)
_add("cumsum", SCAN, keeps_chunk_count=True, masks=Masks.SCANNED)
_add("cumprod", SCAN, keeps_chunk_count=True, masks=Masks.SCANNED, neutral=1)
_add("nancumsum", SCAN, masks=Masks.SCANNED)
_add("nancumprod", SCAN, masks=Masks.SCANNED, neutral=1)
_add("cumulative_prod cumulative_sum", SCAN, masks=Masks.PASSED)
_add("cummax cummin groupby_scan nancummax nancummin", SCAN)
_add(
    "push",
    SCAN,
    chunks="general.resized",
    uses_declared_dtype=False,
    masks=Masks.CARRIED,
    masks_if=_pushes_without_limit,
    dask_names=("array",),
    leaves_to_dask=_pushes_to_floats,
    least_chunks=_no_empty_chunks,
)

ALONG = Traits(Kind.OTHER, "general.resized")
_add("diff", ALONG, chunks="joins.differenced", masks=Masks.PASSED, replay=Replay.STEPS)
_add(
    "ediff1d",
    ALONG,
    chunks="joins.flat_differenced",
    masks=Masks.PASSED,
    replay=Replay.STEPS,
    leaves_to_dask=_promotes_ends,
)
_add(
    "gradient",
    ALONG,
    grids=Grids.DELEGATED,
    heeds_clear_masks=True,
    leaves_to_dask=_gives_list_of_one,
    least_chunks=_whole_stencils,
)
_add("argsort sort", ALONG, chunks="general.ordered", heeds_clear_masks=True)
_add("argpartition convolve correlate lexsort partition", ALONG)
_add("interp_along_axis stats.rankdata", ALONG, chunks="general.inherited")
_add(
    "moving_max moving_mean moving_min moving_sum rolling rolling_axes",
    ALONG,
    chunks=None,
    uses_declared_dtype=True,
)
_add("fft.fft fft.hfft fft.ifft fft.ihfft fft.irfft fft.rfft", ALONG)
_add("fft.fft2 fft.ifft2 fft.irfft2 fft.rfft2", ALONG, leaves_to_dask=_infers_other_axes)
_add("fft.fftn fft.ifftn fft.irfftn fft.rfftn", ALONG, leaves_to_dask=_infers_other_axes)

# Products and linear algebra

PRODUCT = Traits(
    Kind.PRODUCT, uses_declared_dtype=True, masks=Masks.MULTIPLIED, replay=Replay.STEPS
)
_add("dot", PRODUCT, chunks="general.tensordot")
_add(
    "tensordot",
    PRODUCT,
    chunks="general.tensordot",
    dask_names=("lhs", "rhs"),
    leaves_to_dask=_for_masked(SMALL_INTEGERS),
)
_add("matmul", PRODUCT, chunks="general.matmul", dask_names=("a", "b"))
_add("outer", PRODUCT, chunks="reshapes.outer", uses_declared_dtype=False, loses_masks=Loss.ALWAYS)
EINSUM = PRODUCT._replace(chunks="general.einsum", masks=Masks.PASSED)
_add("einsum", EINSUM, leaves_to_dask=_sums_short_integers)
_add("einsum_ordered", EINSUM)
_add("inner matvec", PRODUCT, chunks="general.inherited", masks=Masks.PASSED)
_add("vdot", PRODUCT, masks=Masks.PASSED)
_add("vecdot vecmat", PRODUCT, chunks="general.inherited", masks=Masks.NONE, replay=Replay.CALL)

LINALG = Traits(Kind.OTHER, "general.inherited")
_add("cross linalg.cholesky linalg.lu linalg.qr linalg.svd linalg.svdvals", LINALG)
_add("linalg.cond linalg.det linalg.matrix_norm linalg.matrix_rank linalg.slogdet", LINALG)
_add("linalg.inv linalg.matrix_power linalg.pinv linalg.tensorinv", LINALG)
_add("linalg.lstsq linalg.solve linalg.solve_triangular linalg.tensorsolve", LINALG)
_add("linalg.eig linalg.eigh linalg.eigvals linalg.eigvalsh", LINALG)
_add("linalg.compression_level linalg.compression_matrix linalg.svd_compressed", LINALG)
_add("linalg.norm", LINALG, chunks="general.reduced", grids=Grids.DELEGATED)
_add("linalg.vector_norm", LINALG, chunks="general.reduced")
_add("kron linalg.cross linalg.diagonal linalg.multi_dot linalg.outer", LINALG, chunks=None)
_add("linalg.sfqr linalg.trace linalg.tsqr", LINALG, chunks=None)

# Moves

MOVE = Traits(Kind.MOVE, masks=Masks.PASSED, replay=Replay.STEPS)
_add(
    "transpose",
    MOVE,
    chunks="general.viewed",
    keeps_chunk_count=True,
    parameters="xo",
    replay=Replay.ANY_SHAPE,
)
_add("expand_dims moveaxis swapaxes", MOVE, chunks="general.viewed", keeps_chunk_count=True)
_add("atleast_1d atleast_2d atleast_3d flip fliplr flipud", MOVE, chunks="general.viewed")
_add("matrix_transpose permute_dims rollaxis rot90 squeeze", MOVE, chunks="general.viewed")
_add("reshape", MOVE, chunks="reshapes.reshaped", parameters="xs", dask_names=("x",))
_add("ravel", MOVE, chunks="reshapes.reshaped")
_add("reshape_chunks", MOVE, parameters="xsc")
_add("rechunk", MOVE, parameters="xc")
_add("__getitem__", MOVE, chunks="selections.indexed")
_add("getitem", MOVE, parameters="xk---")
_add("slice", MOVE, parameters="x-")
_add("take", MOVE, chunks="selections.taken", parameters="x-a")
_add("take_along_axis", MOVE, chunks="general.inherited", parameters="xia")
_add("compress repeat_each", MOVE, parameters="x-a")
_add("delete", MOVE, parameters="x-a", leaves_to_dask=_deletes_few)
_add("insert", MOVE, chunks="joins.inserted", parameters="x-va")
_add("append", MOVE, chunks="joins.appended")
_add("repeat", MOVE, chunks="joins.repeated", parameters="x-a")
_add("roll", MOVE, chunks="joins.rolled", parameters="x-a")
_add("tile", MOVE, chunks="joins.tiled", parameters="xn")
_add("array_split split", MOVE, parameters="xa--")
_add("diagonal", MOVE, parameters="x-aa", appends_axis=True)
# Dask flattens both operands first, which decides the chunks of the result.
_add("extract", MOVE, leaves_to_dask=lambda call: getattr(call["arr"], "ndim", 0) > 1)
_add("dsplit hsplit reshape_blockwise resize shuffle unify_chunks unstack vsplit", MOVE)
_add("overlap.overlap overlap.trim_internal overlap.trim_overlap", MOVE)
_add(
    "sliding_window_view",
    MOVE,
    chunks="windows.sliding",
    parameters="x-a",
    appends_axis=True,
    loses_masks=Loss.ALWAYS,
)
_add("broadcast_to", MOVE, chunks="joins.broadcast", parameters="xs", loses_masks=Loss.IF_ENLARGED)
_add("broadcast_arrays", MOVE, chunks="joins.broadcast_together", loses_masks=Loss.IF_ENLARGED)
_add("meshgrid", MOVE, chunks="reshapes.meshed", loses_masks=Loss.IF_ENLARGED)
CONVERSION = MOVE._replace(chunks="general.converted", grids=Grids.CONVERTED)
_add("array", CONVERSION)
# The second parameter of Dask's function is `allow_unknown_chunksizes`.
_add("asarray", CONVERSION, leaves_to_dask=lambda call: type(call["dtype"]) is bool)
_add(
    "fft.fftshift fft.ifftshift",
    MOVE,
    chunks="joins.centered",
    masks=Masks.NONE,
    replay=Replay.CALL,
)

JOIN = MOVE._replace(kind=Kind.JOIN, keeps_chunk_count=True)
_add("concatenate", JOIN, chunks="joins.concatenated", parameters="Xa", replay=Replay.ANY_SHAPE)
_add("stack", JOIN, chunks="joins.stacked", parameters="X-", replay=Replay.ANY_SHAPE)
_add("hstack", JOIN, chunks="joins.hstacked")
_add("vstack", JOIN, chunks="joins.vstacked")
_add("concat", JOIN, chunks="joins.concatenated", keeps_chunk_count=False)
_add("column_stack", JOIN, chunks="joins.hstacked", keeps_chunk_count=False)
_add("dstack", JOIN, chunks="joins.dstacked", keeps_chunk_count=False)
_add("block", MOVE, chunks="joins.blocked", parameters="Xn")

ASSIGNMENT = MOVE._replace(kind=Kind.ASSIGNMENT, chunks="general.inherited")
_add("__setitem__", ASSIGNMENT)
_add("assign", ASSIGNMENT, parameters="x-v")
_add("setitem", ASSIGNMENT, parameters="xk---v")
_add("put", ASSIGNMENT, parameters="x-va")
_add("put_along_axis", ASSIGNMENT, parameters="xiva")

# These add elements that the operand does not have.
PADDING = Traits(Kind.OTHER, "joins.padded", uses_declared_dtype=True)
COPYING_MODES = ("constant", "edge", "empty", "reflect", "symmetric", "wrap")
_add(
    "pad",
    PADDING,
    masks=Masks.PASSED,
    masks_if=lambda call: call["mode"] in COPYING_MODES,
    leaves_to_dask=_pads_masked_edges,
)
_add("pad_statistic pad_values", PADDING)
_add("diag", LINALG, grids=Grids.DELEGATED)
_add("diagflat", LINALG)
_add("Array.view", UNKNOWN, falls_back=False)  # it refuses only what would give other bytes

# Selections

SELECTION = Traits(Kind.SELECTION, "general.single", replay=Replay.STEPS)
EXTRAS_OF_UNIQUE = ("return_index", "return_inverse", "return_counts")
_add(
    "unique",
    SELECTION,
    masks=Masks.PASSED,
    masks_if=lambda call: not any(call[name] for name in EXTRAS_OF_UNIQUE),
)
_add("unique_values", SELECTION, masks=Masks.PASSED)
_add("bincount intersect1d setdiff1d setxor1d unique_counts", SELECTION)
_add("union1d", SELECTION, loses_masks=Loss.ALWAYS)
_add("unique_all unique_inverse", SELECTION, chunks=None)
_add("argwhere", SELECTION, chunks=None, masks=Masks.PASSED)

# The engine counts the results of these by itself.
INDICES = Traits(Kind.OTHER, masks=Masks.PASSED, replay=Replay.STEPS)
_add("flatnonzero nonzero", INDICES)
_add("ravel_multi_index unravel_index", UNKNOWN)

# New arrays

CREATION = Traits(Kind.CREATION, "general.created", masks=Masks.PASSED, replay=Replay.STEPS)
_add("arange empty fft.fftfreq fft.rfftfreq full ones tri zeros", CREATION)
_add("linspace", CREATION, dask_names=("start", "stop"))
_add(
    "empty_like full_like ones_like zeros_like",
    CREATION,
    chunks="general.created_like",
    keeps_chunk_count=True,
    dask_names=("a",),
)
_add("eye identity", CREATION, chunks="general.identity")
_add("indices", CREATION, chunks="general.coordinates")
_add("from_array", CREATION, chunks="general.converted")
_add("from_delayed from_dlpack", CREATION, chunks=None)
_add("tril_indices tril_indices_from triu_indices triu_indices_from", CREATION, chunks=None)

# Functions on chunks

FUNCTION = Traits(Kind.FUNCTION, masks=Masks.PASSED, replay=Replay.STEPS)
_add("blockwise map_blocks", FUNCTION, keeps_chunk_count=True)
_add("apply_along_axis", FUNCTION, chunks="general.along_lines", keeps_chunk_count=True)
_add("apply_gufunc as_gufunc frompyfunc fromfunction gufunc map_overlap", FUNCTION)
_add("apply_over_axes coarsen cumreduction fft.fft_wrap reduction", FUNCTION)
_add("piecewise", FUNCTION, masks=Masks.NONE, replay=Replay.CALL)

# The module ma

MASKING = Traits(Kind.OTHER, masks=Masks.PASSED, replay=Replay.STEPS)
_add("ma.filled ma.fix_invalid ma.getdata ma.getmaskarray", MASKING, grids=Grids.CHUNKWISE)
_add("ma.masked_array ma.masked_equal ma.masked_inside", MASKING, grids=Grids.CHUNKWISE)
_add("ma.masked_invalid ma.masked_outside ma.masked_values", MASKING, grids=Grids.CHUNKWISE)
_add("ma.masked_where ma.where", MASKING, grids=Grids.CHUNKWISE)
_add("ma.masked_greater ma.masked_greater_equal ma.masked_not_equal", MASKING)
_add("ma.masked_less ma.masked_less_equal", MASKING)
_add("ma.count ma.nonzero ma.ones_like ma.set_fill_value ma.zeros_like", MASKING)
_add("ma.average", MASKING, uses_declared_dtype=True)

# Files, and calls that build no array

ACCESS = Traits(Kind.READ, masks=Masks.PASSED, replay=Replay.STEPS)
_add("consolidate_zarr from_hdf5 from_npy from_raw open_store", ACCESS)
_add("from_npy_stack from_zarr", ACCESS, falls_back=False)
_add("to_hdf5 to_npy to_npy_stack to_zarr to_zarr_group", ACCESS, kind=Kind.WRITE, falls_back=False)
_add("save_npy", ACCESS, kind=Kind.WRITE, replay=Replay.NEVER)

QUERY = Traits(Kind.QUERY, masks=Masks.PASSED, replay=Replay.STEPS)
_add("broadcast_shapes", QUERY, leaves_to_dask=_has_unknown_lengths)
_add("can_cast finfo iinfo iscomplexobj isdtype may_share_memory", QUERY)
_add("ndim register_chunk_type result_type shares_memory size", QUERY)
_add("shape", QUERY, dask_names=("array",))

CONTROL = Traits(Kind.CONTROL, masks=Masks.PASSED, replay=Replay.NEVER)
_add("compute compute_chunk_sizes copy explain item persist store visualize", CONTROL)
_add("to_dask_dataframe to_delayed to_device to_svg", CONTROL)
_add("explain_many expression_read settle", CONTROL)

# Besides its ufuncs, these functions of NumPy heed `errstate`.

_set_flags("around astype i0 round sinc", Flags.ELEMENTWISE)
for _names in (
    "average cov mean median nanmean nanprod nanstd nansum nanvar prod ptp std sum trace var",
    "cumprod cumsum cumulative_prod cumulative_sum diff ediff1d gradient nancumprod nancumsum",
    "fft.fft fft.fft2 fft.fftn fft.ifft fft.ifft2 fft.ifftn fft.irfft fft.rfft fft.rfft2 fft.rfftn",
    "cross dot inner kron linalg.norm linalg.vector_norm matmul matvec outer tensordot vecdot vecmat",
):
    _set_flags(_names, Flags.ACCUMULATED)
