# SPDX-License-Identifier: Apache-2.0
"""The module that workers of the tests load."""

import os
from statistics import mean  # noqa: F401  (not its own, so not offered)

import numpy as np
import tessera
import tessera.array as da


def scaled(block, factor, shift=0, block_id=None):
    return block * factor + shift + block_id[0]


def process(block):
    return np.full(block.shape, os.getpid())


def smooth(block):
    return block + np.roll(block, 1, 0) + np.roll(block, -1, 0)


@da.as_gufunc("(i)->(),()", allow_rechunk=True)
def extremes(lines):
    return da.min(lines, -1), lines.argmax(-1)


def total(block, axis, keepdims):
    return block.sum(axis, keepdims=keepdims)


@tessera.delayed
def load(count):
    return np.arange(count)


def broken(block):
    raise KeyError("no such band")


def _hidden(block):
    return block


def noise(block):
    return np.random.default_rng().random(block.shape)


def shifted(block, offset):
    return block + offset


def copied(block):
    return block.copy()


def chosen(condition, x, y):
    return np.where(condition, x, y)


def odd(block):
    return block[block % 2 == 1]


def every_other_row(block):
    return block[::2]


def masked_below(block, least):
    return np.ma.masked_less(block, least)


def hardened(block, is_hard=True):
    return np.ma.masked_array(block, copy=True, hard_mask=is_hard)
