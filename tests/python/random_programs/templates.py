# SPDX-License-Identifier: Apache-2.0
r"""Reads the files of the vocabulary, and turns their templates into random expressions.

An entry of a file is `[CONDITIONS:] [WEIGHT] TEMPLATE`, and continues on indented lines. In a
template, `{p|q}` is a choice, `{?p}` is optional, and `$name` is a macro or a field. The
operator `|` is written `\|`.
"""

import functools
import pathlib
import re
from typing import NamedTuple

import numpy as np

FOLDER = pathlib.Path(__file__).with_name("vocabulary")
CHOICES = re.compile(r"(?<!\\)\|")
ENTRY = re.compile(r"(?:([a-z ]+): )?(?:(\d+) )?(.+)")


def _has_kind(kinds, a):
    return getattr(a, "dtype", np.dtype(float)).kind in kinds


def _is_plain(a):
    return _has_kind("biufc", a) and not np.ma.isMaskedArray(a)


def _is_moderate(a):
    """Whether `a` has no integers that lose digits in fits and filters, which use float64."""
    arrays = getattr(a, "data_vars", {"": a}).values()
    return not any((abs(np.asarray(x, float)) > 2**40).any() for x in arrays if _has_kind("iu", x))


def _has_floats(a):
    return _is_plain(a) and getattr(a, "dtype", None) in ("f4", "f8") and np.isfinite(a).all()


def _has_samples(a):
    """Whether statistics of `a` are well conditioned along every axis."""
    return (
        _has_floats(a)
        and a.size > 0
        and all(
            a.shape[axis] > 3 and (np.std(a, axis) > 0.01 * abs(a).max()).all()
            for axis in range(a.ndim)
        )
    )


# What the current array must be like, in memory, for a template to be used.
CONDITIONS = {
    "times": functools.partial(_has_kind, "mM"),
    "text": functools.partial(_has_kind, "UO"),
    "integers": functools.partial(_has_kind, "iu"),
    "plain": _is_plain,
    "numbers": functools.partial(_has_kind, "biufc"),
    "moderate": _is_moderate,
    "floats": _has_floats,
    "samples": _has_samples,
}


class Template(NamedTuple):
    text: str
    weight: int
    conditions: list[str]

    def applies_to(self, a):
        return all(CONDITIONS[name](a) for name in self.conditions)


def _entries(name):
    text = re.sub(r"\n +", "", (FOLDER / f"{name}.txt").read_text("utf-8"))
    return [line for line in text.splitlines() if line and not line.startswith("#")]


MACROS = dict(entry.split(" = ", 1) for entry in _entries("macros"))


@functools.cache
def read(*names):
    """Return the templates of some files of the vocabulary."""
    found = [ENTRY.fullmatch(entry).groups() for name in names for entry in _entries(name)]
    return [
        Template(text, int(weight or 1), (conditions or "").split())
        for conditions, weight, text in found
    ]


def pick(templates, rng):
    return rng.choices(templates, [template.weight for template in templates])[0]


def expand(text, rng, fields):
    """Return one of the expressions that the template `text` stands for."""

    def choose(match):
        inner = match[1]
        return rng.choice(["", inner[1:]] if inner.startswith("?") else CHOICES.split(inner))

    names = MACROS | fields
    while "$" in text or "{" in text:
        text = re.sub(r"\{([^{}]*)\}", choose, text)
        text = re.sub(r"\$([a-z]+)", lambda match: str(names[match[1]]), text)
    return text.replace("(, ", "(").replace("\\|", "|")
