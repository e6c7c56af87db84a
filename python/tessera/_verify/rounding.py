# SPDX-License-Identifier: Apache-2.0
"""Decides whether rounding explains the errors that are large beside their own elements.

Where larger numbers cancel, their rounding errors remain as noise. A wrong result among small
elements can look the same, so an error counts as noise only on evidence. Without it, the
comparison is left open.
"""

from typing import NamedTuple

import numpy as np

from tessera._verify.magnitudes import Groups

FILL_VALUES = 9e19  # larger elements mostly mark gaps, and have taken part in no arithmetic
NOISE_EPSILONS = 2**12  # the largest noise that an element can leave, in units of its rounding
FAINTEST_EPSILONS = 2**-16  # and the smallest
SPREAD = 16  # between the sizes of errors that have one cause
ROUGH = 1 / 64  # an element with a larger relative error has lost its leading digits
CLEARANCE = 1024  # between noise and the smallest elements that mean something
STRAY_SHARE = 1 / 64  # so few elements may lie in between by chance
FEW = 8


class Precision(NamedTuple):
    """How exact the numbers of an array are expected to be."""

    rtol: float
    atol: float
    epsilon: float
    near_zero: float  # what rounding can leave of numbers of an everyday size

    @property
    def noise(self) -> float:
        """The largest error that an element of the size 1 can leave in others."""
        return min(NOISE_EPSILONS * self.epsilon, self.rtol / 4)


class Errors:
    """The groups of elements that are `off` by more than the tolerance of their own size."""

    def __init__(self, groups: Groups, have_signs_changed: bool, precision: Precision) -> None:
        is_off = groups.errors > precision.atol + precision.rtol * groups.sizes
        self.off, self._sound = groups.where(is_off), groups.where(~is_off)
        self.worst = float(self.off.errors.max(initial=0))
        is_rough = self.off.errors > ROUGH * self.off.sizes
        self._rough, self._slight = self.off.where(is_rough), self.off.where(~is_rough)
        self._are_signs_random = have_signs_changed or self._rough.counts.sum() < FEW
        self._have_signs_changed, self._precision = have_signs_changed, precision
        self.tolerated = float((self._sound.errors / self._sound.sizes).max(initial=0))
        # Noise can be the same in both runs, so only larger elements count as data.
        data = self._sound.where(self._sound.sizes > FEW * self.worst)
        self._data = data.where(np.argsort(data.sizes))

    def _are_common(self) -> bool:
        """Whether a good share of the elements of their size is off, as noise spares none."""
        limit = max(FEW * self.worst, 2 * self.off.sizes.max())
        spared = self._sound.counts[self._sound.sizes <= limit].sum()
        return bool(self.off.counts.sum() * FEW >= spared)

    def _are_shared(self) -> bool:
        """Whether the smallest data have errors of the same size, beyond their own rounding."""
        data, precision = self._data, self._precision
        count = np.searchsorted(data.counts.cumsum(), data.counts.sum() / FEW) + FEW
        sizes, errors = data.sizes[:count], data.errors[:count]
        own = max(precision.noise / FEW, 2 * precision.epsilon) * sizes
        # One wrong element shows in two bands, so one witness is not enough.
        return int(np.count_nonzero((errors > own) & (errors * SPREAD >= self.worst))) > 1

    def _are_below_rounding(self) -> bool:
        """Whether the rounding of the largest data can be as large."""
        largest = self._data.sizes.max(where=self._data.sizes < FILL_VALUES, initial=0)
        return bool(self.worst <= self._precision.noise * largest)

    def _are_apart(self) -> bool:
        """Whether they lie clearly below the data, but not far below the rounding of those."""
        is_stray = self._data.counts.cumsum() < self.off.counts.sum() * STRAY_SHARE
        smallest = self._data.sizes.min(where=~is_stray, initial=self._data.sizes[-1])
        faintest = FAINTEST_EPSILONS * self._precision.epsilon * smallest
        # A slight error of a group may be a large one of a single element.
        single = self._slight.sizes.max(where=self._slight.counts > 1, initial=self.worst)
        return bool(faintest <= self.worst and single <= smallest / CLEARANCE)

    def are_noise(self) -> bool:
        """Whether there is evidence that they are rounding errors of larger numbers."""
        are_shared = self._are_shared()
        if not (are_shared or (self.may_be_noise() and self._are_apart())):
            return False
        if not self._rough.sizes.size:
            return True
        fade_into_data = are_shared and self._slight.errors.max(initial=0) * SPREAD >= self.worst
        are_near_zero = self._rough.errors.max() <= self._precision.near_zero
        return sum(map(bool, (fade_into_data, are_near_zero, self._are_signs_random))) > 1

    def may_be_noise(self) -> bool:
        """Whether they can be rounding errors of the larger elements."""
        return self._are_below_rounding() and self._are_common()

    def may_be_amplified(self) -> bool:
        """Whether the array can be a difference of much larger numbers, such as anomalies.

        Its errors then are slightly above the tolerance, and are no smaller near zero.
        """
        sizes = np.concatenate([self.off.sizes, self._sound.sizes])
        limit = SPREAD * self._precision.rtol * sizes.max(where=sizes < FILL_VALUES, initial=0)
        is_even = self._rough.errors.max(initial=0) * SPREAD >= self.worst
        return bool(self.worst <= limit and is_even and self._have_signs_changed)

    def may_be_all_noise(self) -> bool:
        """Whether the whole array can be what is left of numbers that have cancelled."""
        largest = max(self.off.sizes.max(), self._sound.sizes.max(initial=0))
        is_small = largest <= SPREAD * min(self._precision.near_zero, self.worst)
        return bool(is_small and self._are_signs_random and self._are_common())
