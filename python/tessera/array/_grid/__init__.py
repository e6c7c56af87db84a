# SPDX-License-Identifier: Apache-2.0
"""Arrays whose chunks are made by Python tasks. Lower layers reach these names as `hooks.grid`."""

from tessera.array._grid.arrays import (
    array_of,
    as_declared,
    block_of,
    grid_of,
    sliced,
    with_blocks,
)
from tessera.array._grid.from_graph import array_from_graph, declared_chunks, redeclared
from tessera.array._grid.functions import applied, reduction
from tessera.array._grid.measurement import Measurement
from tessera.array._grid.primitives import (
    cast,
    chosen_chunks,
    converted,
    rechunk,
    viewed,
    widened,
)
from tessera.array._grid.rules import apply, in_memory

__all__ = [
    "Measurement",
    "applied",
    "apply",
    "array_from_graph",
    "array_of",
    "as_declared",
    "block_of",
    "cast",
    "chosen_chunks",
    "converted",
    "declared_chunks",
    "grid_of",
    "in_memory",
    "rechunk",
    "redeclared",
    "reduction",
    "sliced",
    "viewed",
    "widened",
    "with_blocks",
]
