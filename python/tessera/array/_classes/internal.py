# SPDX-License-Identifier: Apache-2.0
"""The operations as other operations call them: `internal.where(condition, x, y)`.

Like the public functions of the same names, these take every kind of array. But no policy applies
to them: they keep masks in both modes, and a refusal is not passed on to Dask. Code inside the
package therefore calls these, and not the public functions.
"""

from collections.abc import Callable
from functools import partial
from typing import Any

import tessera.array
from tessera.array._base import shortcuts
from tessera.array._classes.dispatch import dispatch


def call(name: str, /, *args: Any, **options: Any) -> Any:
    """Call the operation of the public function `name`."""
    function = getattr(tessera.array, name).__wrapped__
    shortcut = shortcuts.BY_NAME.get(function.__name__)
    if shortcut is not None and (made := shortcut(*args, **options)) is not None:
        return made
    return dispatch(function.__name__, function, args, options)


def __getattr__(name: str) -> Callable[..., Any]:
    if name.startswith("_") or not hasattr(vars(tessera.array).get(name), "__wrapped__"):
        raise AttributeError(f"there is no operation {name!r}")
    globals()[name] = operation = partial(call, name)
    return operation
