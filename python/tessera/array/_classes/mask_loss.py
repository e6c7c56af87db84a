# SPDX-License-Identifier: Apache-2.0
"""Functions such as `where` and `broadcast_to`, which in NumPy and Dask drop their operands' masks.

Tessera's operations keep the masks, so the public entry removes them.
"""

from collections.abc import Callable
from functools import partial
from typing import Any

import numpy as np

from tessera import _core
from tessera._graph.collections import has_grid
from tessera._util.nested import leaves, mapped
from tessera.array._base.adapt import has_mask
from tessera.array._base.catalog import traits_of
from tessera.array._base.mask_flags import check_loss, without_its_mask
from tessera.array._base.traits import Loss
from tessera.array._functions.unsized import without_undeclared_mask


def _elements(name: str, x: Any) -> Any:
    """Return `x` without its mask, and without one that a function has not declared."""
    if has_grid(x) and np.ma.isMaskedArray(x._meta):
        check_loss(name, is_clear=False)
        return x.map_blocks(np.ma.getdata, meta=np.asarray(x._meta))
    return without_undeclared_mask(name, without_its_mask(name, x))


def _unless_enlarged(name: str, source: Any, made: Any) -> Any:
    are_counted = made._is_counted and getattr(source, "_is_counted", True)
    is_enlarged = are_counted and made.size > getattr(source, "size", 0)
    return _elements(name, made) if is_enlarged else made


def with_loss_of_masks(
    name: str, run: Callable[[Any, dict[str, Any]], Any], args: Any, options: dict[str, Any]
) -> Any:
    """Return `run(args, options)`, with the masks that the public function `name` leaves."""
    if traits_of(name).loses_masks is Loss.ALWAYS:
        elements = partial(_elements, name)
        given = {key: x if key == "out" else mapped(elements, x) for key, x in options.items()}
        return run(mapped(elements, args), given)
    made, sources = run(args, options), (*args, *options.values())
    if not any(has_mask(x) or x._origin is not None for x in leaves(made, _core.Array)):
        return made
    if isinstance(made, _core.Array):
        return _unless_enlarged(name, sources[0], made)
    return type(made)(map(partial(_unless_enlarged, name), sources, made))
