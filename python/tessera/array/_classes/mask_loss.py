# SPDX-License-Identifier: Apache-2.0
"""Functions such as `where` and `broadcast_to`, which in NumPy and Dask drop their operands' masks.

Tessera's operations keep the masks. In Dask mode, the public entry therefore removes them.
"""

from collections.abc import Callable
from typing import Any

import numpy as np

from tessera import _core
from tessera._graph.collections import Masked, has_grid
from tessera._util import policy
from tessera._util.nested import leaves, mapped
from tessera._util.warnings import warn
from tessera.array._base.adapt import has_mask
from tessera.array._base.catalog import traits_of
from tessera.array._base.mask_flags import DERIVED, clearness
from tessera.array._base.traits import Loss
from tessera.array._functions.unsized import without_undeclared_mask


def _elements(x: Any) -> Any:
    """Return `x` without its mask, and without one that a function has not declared."""
    if isinstance(x, Masked):
        x = x.data
    elif has_grid(x) and np.ma.isMaskedArray(x._meta):
        return x.map_blocks(np.ma.getdata, meta=np.asarray(x._meta))
    return np.asarray(x) if has_mask(x) else without_undeclared_mask(x)


def _unless_enlarged(source: Any, made: Any) -> Any:
    are_counted = made._is_counted and getattr(source, "_is_counted", True)
    return _elements(made) if are_counted and made.size > getattr(source, "size", 0) else made


def with_loss_of_masks(
    name: str, run: Callable[[Any, dict[str, Any]], Any], args: Any, options: dict[str, Any]
) -> Any:
    """Return `run(args, options)`, with the masks that the public function `name` leaves."""
    traits = traits_of(name)
    if not policy.drops_masks_in_where:
        made = run(args, options)
        is_surprising = isinstance(made, Masked) and not traits.moves
        if is_surprising and clearness(args, options) < DERIVED:
            warn(
                f"{name}: the result keeps the masks of the arguments, whereas NumPy and Dask drop "
                "them; pass ma.getdata(x) to drop them"
                + (", or call ma.where to keep them" if name == "where" else "")
            )
        return made
    if traits.loses_masks is Loss.ALWAYS:
        given = {key: x if key == "out" else mapped(_elements, x) for key, x in options.items()}
        return run(mapped(_elements, args), given)
    made, sources = run(args, options), (*args, *options.values())
    if not any(has_mask(x) or x._origin is not None for x in leaves(made, _core.Array)):
        return made
    if isinstance(made, _core.Array):
        return _unless_enlarged(sources[0], made)
    return type(made)(map(_unless_enlarged, sources, made))
