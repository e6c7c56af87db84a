# SPDX-License-Identifier: Apache-2.0
"""Checks by which a compute raises FloatingPointError where a call would have done so in memory.

The engine's kernels report nothing. So a call that a program makes under `numpy.errstate` with
"raise" gets a check behind its result, whose values stay the same. NumPy itself repeats an
element-wise call on each chunk. For sums and products, the same call on indicators shows which
results an operand explains that is not finite.
"""

import sys
from collections.abc import Callable, Sequence
from functools import partial
from typing import Any

import numpy as np

from tessera import _core
from tessera._graph.collections import Masked, has_grid
from tessera._serialize.registry import registered
from tessera._util.nested import leaves, mapped
from tessera._util.warnings import PACKAGE
from tessera.array._base import errstate
from tessera.array._base.adapt import become, has_mask
from tessera.array._base.catalog import traits_of
from tessera.array._base.encoded import encoded, stored
from tessera.array._base.traits import Flags, Kind
from tessera.array._ops.convert import WEAK, asarray
from tessera.array._ops.elementwise.table import required

Run = Callable[[Any, dict[str, Any]], Any]

# The files through which a program's call passes.
ENTRY_FILES = (
    __file__,
    f"{PACKAGE}array/_classes/array.py",
    f"{PACKAGE}array/_classes/dispatch.py",
    f"{PACKAGE}array/_classes/operators.py",
    f"{PACKAGE}array/_classes/protocol.py",
    f"{PACKAGE}_compat/dask/ufuncs.py",
    f"{PACKAGE}array_api.py",
    f"{PACKAGE}array/_ops/elementwise/table.py",
)
WORDS = {"invalid": "invalid value", "over": "overflow", "under": "underflow"}


def _is_called_by_program() -> bool:
    """The package's own calls compute values that they discard, such as the means of no elements."""
    frame = sys._getframe()
    while frame.f_back is not None and frame.f_code.co_filename in ENTRY_FILES:
        frame = frame.f_back
    return not frame.f_code.co_filename.startswith(PACKAGE)


@registered
def _repeat(
    name: str, kinds: Sequence[str], arguments: Sequence[Any], options: Any, *blocks: Any
) -> Any:
    """Call NumPy's function with `blocks` in place of None, and return true for each element."""
    rest = iter(blocks)
    args = [next(rest) if x is None else x for x in arguments]
    if (chosen := next(rest, None)) is not None:
        options = {**options, "where": chosen, "out": (None,) * getattr(np, name).nout}
    modes: dict[str, Any] = dict.fromkeys(kinds, "raise")
    with np.errstate(all="ignore", **modes):
        getattr(np, name)(*args, **options)
    return np.ones(blocks[0].shape, bool)


def _elements(x: Any) -> Any:
    made: Any = asarray(x)
    return made.data if has_mask(x) else made


def _by_numpy(name: str, kinds: Sequence[str], args: Any, options: dict[str, Any]) -> Any:
    """Return an array of truths whose compute raises what NumPy's element-wise function raises."""
    if name == "astype":
        operands = [args[0], np.dtype(args[1] if args[1:] else options["dtype"]).str]
        given: dict[str, Any] = {}
    else:
        operands = list(args[: getattr(getattr(np, name), "nin", 2)])
        given = {key: options[key] for key in ("decimals", "dtype") if options.get(key) is not None}
        given |= {"dtype": np.dtype(given["dtype"]).str} if "dtype" in given else {}
    is_constant = [
        type(x) in (*WEAK, str) or (i and name.endswith("round")) for i, x in enumerate(operands)
    ]
    arrays = [_elements(x) for x, is_so in zip(operands, is_constant, strict=True) if not is_so]
    if options.get("where", True) is not True:
        arrays.append(_elements(options["where"]))
    if not arrays:
        arrays, is_constant[0] = [asarray(operands[0])], False
    if any(map(has_mask, operands)):  # numpy.ma masks the results of the other errors
        kinds = [kind for kind in kinds if kind in ("over", "under")]
    arguments = [x if is_so else None for x, is_so in zip(operands, is_constant, strict=True)]
    first: Any
    first, *others = np.broadcast_arrays(*arrays) if arrays[1:] else arrays
    repeat = partial(_repeat, name, kinds, arguments, given)
    return first.map_blocks(repeat, *others, dtype=bool, meta=np.empty((0,) * first.ndim, bool))


def _is_lazy(x: Any) -> bool:
    return isinstance(x, _core.Array)


def _is_inexact(x: Any) -> bool:
    return (_is_lazy(x) or isinstance(x, np.ndarray)) and x.dtype.kind in "fc"


def _ones_but(mark: float, test: Callable[[Any], Any], x: Any) -> Any:
    """Return ones with the mask of `x`, and `mark` where the test holds."""
    made = asarray(np.where(test(_elements(x)), mark, 1.0))
    return made._with_mask(x.mask) if has_mask(x) else made


def _failures(name: str, kind: str, made: Any, redo: Callable[[Any], Any]) -> Any:
    """Return where an error of this kind has made a sum or a product, or None if none can have.

    `redo` repeats the call, after a function has changed each operand of floats.
    """
    skips_nan, family = name.startswith("nan"), traits_of(name).kind

    def meets(test: Callable[[Any], Any]) -> Any:
        mark = np.inf if skips_nan else np.nan
        return ~np.isfinite(redo(partial(_ones_but, mark, test)))

    if kind == "invalid":
        is_met = meets(np.isinf if skips_nan else np.isnan)
        if family is Kind.REDUCTION:  # the mean of no elements is NaN without any operand
            is_met &= ~meets(partial(np.zeros_like, dtype=bool))
        return np.isnan(made) & (is_met if skips_nan else ~is_met)
    if kind == "over" and skips_nan:
        return np.isinf(made) & ~meets(np.isinf)
    if kind == "over":
        return ~np.isfinite(made) & ~meets(lambda x: ~np.isfinite(x))
    # A result has underflowed if its magnitudes give zero, unless terms of both signs can cancel.
    if kind == "under" and family is not Kind.OTHER and name != "cov":
        return (redo(abs) == 0) & (redo(lambda x: np.sign(abs(x))) != 0)
    return None


def _passed(x: Any, holds: Any, message: str) -> Any:
    """Return `x` behind a check. What is masked has no error."""
    holds = holds.filled(True) if isinstance(holds, Masked) else holds
    if isinstance(x, Masked):
        return x.like(_passed(x.data, holds, message), x.mask)
    return encoded(required(stored(x), holds, message), x.dtype)


def _checked_sum(name: str, kinds: Sequence[str], made: Any, redo: Callable[[Any], Any]) -> Any:
    checked = made
    for kind in kinds:
        if (fails := _failures(name, kind, made, redo)) is not None:
            message = f"{WORDS[kind]} encountered in {name}, and numpy.errstate asks for an error"
            checked = _passed(checked, ~fails, message)
    return checked


def _redo(run: Run, args: Any, options: Any, number: int, change: Callable[[Any], Any]) -> Any:
    given = args, {key: x for key, x in options.items() if key != "out"}
    return _results(run(*mapped(lambda x: change(x) if _is_inexact(x) else x, given)))[number]


def _results(made: Any) -> list[Any]:
    return list(made) if isinstance(made, (tuple, list)) else [made]


def _own_handle(x: Any) -> Any:
    return x.copy() if _is_lazy(x) else x


def _with_checks(name: str, modes: dict[str, str], run: Run, args: Any, options: Any) -> Any:
    # An operand may also be the array that `out` changes.
    old_args, old_options = mapped(_own_handle, (args, options))
    made = run(args, options)
    results, is_elementwise = _results(made), traits_of(name).flags is Flags.ELEMENTWISE
    dtypes = "iufcm" if is_elementwise else "fc"
    if not all(_is_lazy(x) and not has_grid(x) and x.dtype.kind in dtypes for x in results):
        return made
    if set(modes.values()) != {"raise"}:
        raise NotImplementedError(
            f"{name}: a lazy operation cannot report to the callback of numpy.seterrcall; use the "
            'mode "raise" or "warn"'
        )
    holds = _by_numpy(name, sorted(modes), old_args, old_options) if is_elementwise else None
    for number, x in enumerate(results):
        if any(x._node == one._node for one in leaves((old_args, old_options), _core.Array)):
            continue  # the call has returned an operand as it was
        own = x.copy()
        if is_elementwise:
            checked = _passed(own, holds, name)
        else:
            redo = partial(_redo, run, old_args, old_options, number)
            checked = _checked_sum(name, sorted(modes), own, redo)
        if any(x is one for one in leaves((args, options), _core.Array)):
            become(x, checked)
        else:
            results[number] = checked
    return type(made)(results) if isinstance(made, (tuple, list)) else results[0]


def obeyed(name: str, run: Run, args: Any, options: dict[str, Any]) -> Any:
    """Return `run(args, options)`, a public call, with the checks that NumPy's settings ask for."""
    traits, modes = traits_of(name), errstate.strict_modes()
    if not modes or traits.kind in (Kind.FUNCTION, Kind.WRITE):  # their functions get the settings
        return run(args, options)
    with np.errstate(all="ignore"):
        if traits.flags is Flags.NONE or not _is_called_by_program():
            return run(args, options)
        return _with_checks(name.removeprefix("Array."), modes, run, args, options)
