# SPDX-License-Identifier: Apache-2.0
"""The record that describes an operation: its kind, its chunks, its dtype and the arrays it takes.

`catalog.py` has one record for each operation. Code that treats operations differently asks their
records, and never their names. The defaults are the cautious choices, so an operation about which
nothing is recorded does not get a masked array.
"""

import enum
from collections.abc import Callable
from typing import Any, NamedTuple


class Kind(enum.Enum):
    """How the elements of the result depend on those of the operands."""

    ELEMENTWISE = enum.auto()
    REDUCTION = enum.auto()
    SCAN = enum.auto()
    PRODUCT = enum.auto()  # sums of products of two operands
    MOVE = enum.auto()  # it only rearranges, repeats or drops elements
    JOIN = enum.auto()  # a move whose first argument is a sequence of arrays
    ASSIGNMENT = enum.auto()  # a move that changes its first argument
    SELECTION = enum.auto()  # the size of the result depends on the elements
    CREATION = enum.auto()
    FUNCTION = enum.auto()  # it calls a user's function on chunks
    READ = enum.auto()  # of a file or a store
    WRITE = enum.auto()
    QUERY = enum.auto()  # it returns no array, but a shape or a dtype, for example
    CONTROL = enum.auto()  # it builds nothing and takes any array, so it is not dispatched
    OTHER = enum.auto()


class Masks(enum.Enum):
    """The rule for masked operands. `array/_classes/masked_rules.py` implements the rules."""

    NONE = enum.auto()  # there is none, and the implementation never gets a masked array
    PASSED = enum.auto()  # the implementation takes them, or consists of operations that do
    IGNORED = enum.auto()  # the elements under a mask count like the others, as in NumPy
    UNITED = enum.auto()  # a result is masked where an operand is
    CHOSEN = enum.auto()  # a result has the mask of the operand that a condition selects
    REDUCED = enum.auto()  # masked elements are left out
    SCANNED = enum.auto()  # they count as the neutral element, and stay masked
    CARRIED = enum.auto()  # they stay masked, and are passed over by what fills the gaps of others
    MULTIPLIED = enum.auto()  # products with a masked factor are left out of the sums


class Loss(enum.Enum):
    """When NumPy and Dask drop a mask that the rule would keep. The public entry drops it too."""

    NEVER = enum.auto()
    ALWAYS = enum.auto()
    IF_ENLARGED = enum.auto()  # a result keeps it if it has no more elements than its operand


class Grids(enum.Enum):
    """How a public function treats arrays whose chunks are Python tasks."""

    PASSED = enum.auto()  # its operations of the C library go to `array/_grid/primitives.py`
    CHUNKWISE = enum.auto()  # NumPy's function of the same name is applied to each chunk
    CONVERTED = enum.auto()  # it converts its argument, and an array that wraps ours stays wrapped
    DELEGATED = enum.auto()  # like PASSED, but Dask's function keeps foreign chunks if that fails


class Replay(enum.Enum):
    """How an operation is repeated when a compute corrects what a function had declared."""

    STEPS = enum.auto()  # each operation of the C library is, for operands of the same shapes
    ANY_SHAPE = enum.auto()  # the same, but none of its arguments is derived from a shape
    CALL = enum.auto()  # the public call is, since a mask would have led to another implementation
    NEVER = enum.auto()  # it needs the real array at once


class Flags(enum.Enum):
    """The floating-point errors that NumPy reports. `array/_classes/float_errors.py` finds them."""

    NONE = enum.auto()
    ELEMENTWISE = enum.auto()  # those of NumPy's element-wise function of the same name
    ACCUMULATED = enum.auto()  # those of the sums and products that make an element


class Traits(NamedTuple):
    """What is known about a public function, or about the C library's operation of the same name."""

    kind: Kind = Kind.OTHER

    # The function in array/_chunking that gives the result Dask's chunks, as "module.function".
    # Without one, the operation works on the chunks themselves.
    chunks: str | None = None
    # The number of chunks of the result does not depend on the sizes of the operands' chunks.
    keeps_chunk_count: bool = False

    # As in Dask, it accumulates or pads in the dtype that a function has declared for its operand,
    # even if the function returns a narrower one.
    uses_declared_dtype: bool = False

    # NumPy's ufunc, if it computes short integers in float16 or float32. The public entry does too.
    short_floats: Any = None

    flags: Flags = Flags.NONE

    masks: Masks = Masks.NONE
    # Whether the rule applies to a call, whose arguments this function finds by their names.
    masks_if: Callable[[Any], bool] | None = None
    # Without a rule: its result may differ from that for plain arrays even if its sources hide
    # nothing, because it divides in numpy.ma, or orders what an earlier step has masked.
    heeds_clear_masks: bool = False
    loses_masks: Loss = Loss.NEVER
    resets_fill_value: bool = False  # as NumPy does
    neutral: int = 0  # the element that does not change a scan
    grids: Grids = Grids.PASSED
    replay: Replay = Replay.CALL

    # The parameters of an operation of the C library that moves elements, by a letter each:
    #   x  the array          X  several, cast to a common dtype     v  values, cast to x's dtype
    #   a  an axis of x       o  an order of its axes                i  indices with its axes
    #   s  a shape            n  a count for each axis               c  chunks
    #   k  a key, which may have an ellipsis                         -  anything else
    # With these, one implementation serves masks, times, strings, records and grids.
    parameters: str = ""
    appends_axis: bool = False

    # The names of the first parameters, if Dask has others than NumPy or takes them by name.
    dask_names: tuple[str, ...] = ()
    # In Dask mode, Dask's function gets the calls that Tessera declines.
    falls_back: bool = True
    # It also gets the calls for which this is true, because NumPy or Dask have a way of their own.
    leaves_to_dask: Callable[[Any], bool] | None = None
    # Dask's function fails on shorter chunks of the first argument, so it gets them merged. This
    # takes the arguments of the call, and returns the least size for some axes.
    least_chunks: Callable[..., dict[int, int]] | None = None
    # Like NumPy's ufuncs, it returns a data frame for a data frame.
    takes_frames: bool = False

    def takes_masks(self, call: Any) -> bool:
        """Whether the rule for masks applies to a call."""
        return self.masks is not Masks.NONE and (self.masks_if is None or self.masks_if(call))

    @property
    def moves(self) -> bool:
        """Whether all elements of the result are elements of the operands."""
        return self.kind in (Kind.MOVE, Kind.JOIN, Kind.ASSIGNMENT)
