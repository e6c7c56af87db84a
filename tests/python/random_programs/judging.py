# SPDX-License-Identifier: Apache-2.0
"""Decides whether a program shows a fault of Tessera.

A fault is a facet in which Tessera differs from both NumPy and Dask, or any difference that a memory
limit or workers make. Dask runs only if Tessera differs from NumPy.
"""

import re
from typing import NamedTuple

import dask.callbacks
import numpy as np

from random_programs import engines, excuses, files
from random_programs.comparing import differences, first_of, in_words, same
from random_programs.libraries import da
from random_programs.running import RAISES, Outcome, execute, execute_tightly, failure

DASK_TASKS_MAX = 20_000
MISSING_IN_DASK = re.compile(r"AttributeError: (module 'dask|'Array' object)")
EMPTY_IN_DASK = re.compile("ValueError: zero-size array to reduction")
EMPTY_CHUNK_IN_DASK = re.compile("any iteration dimensions are 0|cannot reshape array of size 0")
UNSIZED_IN_DASK = re.compile("ValueError: Cannot call len.. on object with unknown chunk size")
SETS_FILL_VALUE = re.compile("mask=.(filled|netcdf)|fill_value|masked_(equal|values)")
CANCELLING = re.compile(r"\.(fft\.\w*fft\w?|(nan)?(std|var)|moment|cov)\(")
TRANSFORM = re.compile(r"\.fft\.\w*fft\w?\(")
PERTURBATIONS, NOISE_FACTOR = 8, 4
REFUSALS = "TypeError", "NotImplementedError", "ChunkTypeError", "MaskError", "DeclinedTypeError"


class Verdict(NamedTuple):
    """`kind` is "fault", "agrees", or the reason for which a difference is not a fault."""

    kind: str
    facet: str = ""
    place: str = ""
    results: dict | None = None  # the facet as each library has it, in words

    @property
    def is_fault(self):
        return self.kind == "fault"


class TooManyTasks(Exception):
    """Dask would take too long."""


def engine_of(lines):
    named = re.search(r"engine='(\w+)'", lines[0])
    return named[1] if named else "usual"


def on_tessera(lines, engine=None):
    engine = engine or engine_of(lines)
    try:
        if engine == "tight":
            return engines.call(engine, execute_tightly, lines)
        return engines.call(engine, execute, lines, "lazy")
    except engines.Crash as error:
        return failure(error)


def on_dask(lines, given=None):
    def count(graph):
        if len(graph) > DASK_TASKS_MAX:
            raise TooManyTasks

    lines = [line.replace("xp.linalg.tensordot(", "xp.tensordot(") for line in lines]  # an alias
    with dask.callbacks.Callback(start=count):
        return execute(lines, "lazy", given)


def _on_dask_if_possible(lines, ours):
    """If Dask lacks an earlier step, it gets NumPy's input of the last one, in Tessera's chunks.

    It gets the same if it needs sizes that it does not know. If it fails on an empty chunk that
    Tessera skips, it gets that input without the empty chunks.
    """
    theirs = on_dask(lines)
    if theirs.error.startswith("NumbaNotImplementedError: >"):  # numbagg lacks that byte order
        return on_dask([line.replace("dtype='>", "dtype='<") for line in lines])
    if EMPTY_CHUNK_IN_DASK.search(theirs.error) and not ours.error:
        return on_dask([line.replace("'empty'", "'uneven'") for line in lines])
    fails_if_empty = EMPTY_IN_DASK.match(theirs.error) and not ours.error
    needs_sizes = UNSIZED_IN_DASK.match(theirs.error) and not ours.error
    is_stuck = (needs_sizes or MISSING_IN_DASK.match(theirs.error)) and len(lines) > 3
    if not fails_if_empty and not is_stuck:
        return theirs
    operand, chunks = execute(lines[:-1], "numpy").result, on_tessera(lines[:-1]).chunks
    if chunks is None or tuple(map(sum, chunks)) != np.shape(operand):
        return theirs
    if fails_if_empty:
        chunks = tuple(tuple(filter(None, sizes)) or (0,) for sizes in chunks)
    return on_dask([*lines[:2], lines[-1]], da.from_array(operand, chunks))


def _fails_on_dask_too(lines):
    """Whether xarray raises an error on Dask if the input of the last step has Tessera's chunks.

    A direct import has chunks of its own, and flox on Dask may return an array in memory.
    """
    chunks, before = on_tessera(lines[:-1]).labelled_chunks, on_dask(lines[:-1])
    if chunks is None or before.error:
        return False
    if before.labelled_chunks is not None and engine_of(lines) != "direct":
        return False
    given = before.result.copy(data=da.from_array(before.result.data, chunks))
    return on_dask(lines, given).error == on_tessera(lines).error


def _fault(key, outcomes, facet=None):
    found = in_words([outcome.facets.get(key) for outcome in outcomes.values()])
    results = {
        name: outcome.error or ("no error" if key == RAISES else text)
        for (name, outcome), text in zip(outcomes.items(), found, strict=True)
    }
    return Verdict("fault", facet or key[0], outcomes["tessera"].place, results)


def _judge_bits(lines, ours):
    engine = engines.SAME_BITS_AS.get(engine_of(lines))
    if engine is None:
        return Verdict("agrees")
    other = on_tessera(lines, engine)
    if wrong := differences(ours, other, lines, exactly=True):
        return _fault(first_of(wrong), {engine: other, "tessera": ours}, "bits")
    return Verdict("agrees")


def _operand(key, lines):
    """Return the input of the last step, or that variable of it to which a facet belongs."""
    found = execute(lines[:-1], "numpy").result
    variables = getattr(found, "data_vars", None)
    return found if variables is None else variables.get(key[1], np.empty(0))


def _is_more_precise(key, lines, ours, eager):
    if key[0] == "values":
        return key not in differences(ours, execute(lines, "precise"), lines)
    # Functions of small integers give float64 instead of float16 or float32, as the manual says.
    dtypes = ours.facets[key], eager.facets.get(key)
    if dtypes != ("float64", "float32"):
        return dtypes == ("float64", "float16")
    operand = _operand(key, lines)
    is_function = re.match(r"a = (xp|np)\.(special\.)?\w+\(", lines[-1])
    if "xp.special." in lines[-1] and operand.dtype == np.float16:
        return True
    return bool(is_function) and operand.dtype.kind in "biu" and "f4" not in lines[-1]


def _is_quantile_at_infinity(key, lines, ours, eager):
    """A quantile next to an infinity is that infinity, as the manual says. NumPy often gives NaN."""
    if key[0] != "values" or not re.search("quantile|percentile", lines[-1]):
        return False
    p, q = ours.facets[key], eager.facets.get(key)
    if q is None or p.shape != q.shape or q.dtype.kind != "f":
        return False
    operand = _operand(key, lines)
    is_lost = np.isnan(q) & np.isin(p, operand) & np.isinf(np.asarray(operand, float)).any()
    return not differences(Outcome({key: np.where(is_lost, q, p)}), eager, lines)


def _is_rank_among_nan(key, lines, ours, eager):
    """A window with NaN has no order. It gives one of its elements, as the manual says."""
    if key[0] != "values" or not re.search(r"xp\.ndimage\.(median|percentile|rank)_", lines[-1]):
        return False
    p, q = ours.facets[key], eager.facets.get(key)
    if q is None or p.shape != q.shape or q.dtype.kind != "f":
        return False
    elements = np.append(on_tessera(lines[:-1]).result, [0] * ("'constant'" in lines[-1]))
    is_free = np.isnan(q) & np.isin(p, elements)
    return not differences(Outcome({key: np.where(is_free, q, p)}), eager, lines)


def _is_transform_of_infinity(key, lines, ours, eager):
    """The algorithm of a Fourier transform decides which results become infinite and which NaN."""
    if key[0] != "values" or not TRANSFORM.search(lines[-1]):
        return False
    p, q = ours.facets[key], eager.facets.get(key)
    if q is None or p.shape != q.shape or not np.isinf(_operand(key, lines)).any():
        return False
    is_lost = ~np.isfinite(p) & ~np.isfinite(q)
    return not differences(Outcome({key: np.where(is_lost, q, p)}), eager, lines)


def _is_fill_of_file(key, lines, ours, eager, theirs):
    """netCDF4 sets a fill value only in chunks with gaps, and Dask resets those that differ."""
    if key[0] != "fill" or "mask='netcdf'" not in lines[1]:
        return False
    if key in eager.facets and np.ma.is_masked(execute(lines[:2], "numpy").result):
        return False
    own, other = ours.facets[key], theirs.facets.get(key)
    return own == files.FILL_VALUE and other == np.ma.masked_all(1, own.dtype).filled()[0]


def _is_default_fill(key, lines, ours):
    """If a program sets no fill value, NumPy's default for the dtype of the result is right.

    The libraries pass on the default of an earlier dtype, if anything happens to have read it.
    """
    if key[0] != "fill" or SETS_FILL_VALUE.search("".join(lines)):
        return False
    own = ours.facets[key]
    return same(own, np.ma.masked_all(1, own.dtype).filled().reshape(()), 0)


def _has_room_for_nan(key, ours, eager, theirs):
    """Lazy labels may leave a group empty, so its dtype must be known to hold NaN beforehand."""
    if key[0] not in ("declared", "dtype") or "lazily grouping" not in theirs.error:
        return False
    own, other = np.dtype(ours.facets[key]), np.dtype(eager.facets.get(key, object))
    return own.kind == "f" and other.kind in "biu" and np.can_cast(other, own)


def _is_within_rounding(key, lines, ours, eager):
    """Whether NumPy's own result changes about as much if its input moves by one last place.

    This applies only to sums with cancellation. Other steps may jump at any small change.
    """
    p, q = ours.facets[key], eager.facets.get(key)
    if key != ("values", "") or not CANCELLING.search(lines[-1]) or np.shape(q) != p.shape:
        return False
    operand = execute(lines[:-1], "numpy").result
    if type(operand) is not np.ndarray or operand.dtype.kind != "f" or q is None:
        return False
    steps = np.random.default_rng(0).integers(-1, 2, (PERTURBATIONS, *operand.shape))
    moved = (operand + np.spacing(operand) * one.astype(operand.dtype) for one in steps)
    noise = np.max([abs(execute(lines, "numpy", one).facets[key] - q) for one in moved], axis=0)
    return bool((abs(p - q) <= NOISE_FACTOR * noise).all())


def _is_width_of_strings(key, ours, theirs, engine):
    """Lazy arrays cannot know the width, so only Dask is a reference for it.

    A direct import declares an unknown width as 0. The computed one is still compared.
    """
    if key[0] == "declared" and engine == "direct" and ours.facets[key] in ("<U0", "|S0"):
        return True
    is_dtype = key[0] in ("declared", "dtype")
    return is_dtype and bool(theirs.error) and ours.facets[key][:2] in ("<U", "|S")


def _is_dtype_of_pandas(key, ours, eager, theirs):
    """A lazy array holds intervals as objects. Dask raises an error for their dtype."""
    is_interval = key[0] == "declared" and eager.facets.get(key, "").startswith("interval")
    return is_interval and bool(theirs.error) and ours.facets[key] == "object"


def _is_lost_by_packing(lines, ours, eager):
    """Tessera refuses to save what the libraries would read back as another value."""
    scale = re.search(r"written\(a.*scale_factor=([\d.]+)", lines[-1])
    if not scale or eager.error or "SizeError: cast_checked" not in ours.error:
        return False
    operand = execute(lines[:-1], "numpy").result
    return not np.allclose(eager.result, operand, 0, float(scale[1]), equal_nan=True)


def _excuse(wrong, lines, ours):
    operand = execute(lines[:-1], "numpy").result
    for kind, corrected in excuses.corrected_programs(lines, operand):
        expected = execute(corrected, "numpy")
        left = wrong & differences(ours, expected, lines)
        if all(_is_within_rounding(key, corrected, ours, expected) for key in left):
            return kind
    return None


def judge(lines, eager=None):
    """Return the verdict on a program. `eager` is its outcome in memory, if that is known."""
    eager, ours, engine = eager or execute(lines, "numpy"), on_tessera(lines), engine_of(lines)
    if ours.error.startswith("Crash"):
        return _fault(RAISES, {"numpy": eager, "tessera": ours}, "crash")
    if not (wrong := differences(ours, eager, lines)):
        return _judge_bits(lines, ours)
    if _is_lost_by_packing(lines, ours, eager):
        return Verdict("does not fit its packing")
    theirs = _on_dask_if_possible(lines, ours)
    if theirs.error.startswith("TooManyTasks"):
        return Verdict("too large for Dask")
    # Where Dask has no such function, its error does not justify one of Tessera.
    is_ours_alone = bool(MISSING_IN_DASK.match(theirs.error))
    if ours.error.startswith(REFUSALS) and (is_ours_alone or engine == "direct"):
        return Verdict("refused outside Dask's interface")
    is_refused = theirs.error or ours.error.startswith("MaskError")
    if is_refused and differences(eager, execute(lines, "scrambled"), lines):
        return Verdict("NumPy ignores the mask")
    if not is_ours_alone:
        wrong &= differences(ours, theirs, lines)
    wrong = {key for key in wrong if not _is_width_of_strings(key, ours, theirs, engine)}
    wrong = {key for key in wrong if not _is_dtype_of_pandas(key, ours, eager, theirs)}
    if not wrong:
        return _judge_bits(lines, ours)
    if ours.error and len(lines) > 2 and _fails_on_dask_too(lines):
        return Verdict("refused by xarray for these chunks")
    if eager.error and theirs.error:
        return Verdict("accepted by Tessera alone")
    wrong = {key for key in wrong if not _is_more_precise(key, lines, ours, eager)}
    if not wrong:
        return Verdict("more precise")
    if all(_is_quantile_at_infinity(key, lines, ours, eager) for key in wrong):
        return Verdict("known as quantile-infinity")
    if all(_is_rank_among_nan(key, lines, ours, eager) for key in wrong):
        return Verdict("rank of a window with NaN")
    if all(_is_transform_of_infinity(key, lines, ours, eager) for key in wrong):
        return Verdict("transform of an infinity")
    if all(_is_fill_of_file(key, lines, ours, eager, theirs) for key in wrong):
        return Verdict("fill value of the file")
    if all(_is_default_fill(key, lines, ours) for key in wrong):
        return Verdict("default fill value")
    if all(_has_room_for_nan(key, ours, eager, theirs) for key in wrong):
        return Verdict("floats for lazy labels")
    if kind := _excuse(wrong, lines, ours):
        return Verdict(kind)
    if all(_is_within_rounding(key, lines, ours, eager) for key in wrong):
        return Verdict("within the rounding of the input")
    return _fault(first_of(wrong), {"numpy": eager, "dask": theirs, "tessera": ours})


def is_inherited(lines):
    """Whether the input of the last step explains its difference.

    That is so if the libraries disagree about that input, or if the step amplifies its rounding.
    """
    before = on_tessera(lines[:-1])
    others = [execute(lines[:-1], "numpy"), on_dask(lines[:-1])]
    if any(
        differences(before, one, lines) for one in others if not MISSING_IN_DASK.match(one.error)
    ):
        return True
    return not differences(on_tessera(lines), execute(lines, "numpy", before.result), lines)


def first_fault(lines, eager):
    """Return the shortest beginning of a program that has a fault, or all of it, and the verdict."""
    if not (verdict := judge(lines, eager)).is_fault:
        return lines, verdict
    for length in range(2, len(lines)):
        earlier = judge(lines[:length])
        if earlier.kind.startswith(("known", "like the reference", "refused by xarray")):
            return lines[:length], earlier
        if earlier.is_fault:
            lines, verdict = lines[:length], earlier
            break
    if verdict.facet not in ("bits", "crash") and len(lines) > 3 and is_inherited(lines):
        return lines, Verdict("inherited from an earlier step")
    return lines, verdict
