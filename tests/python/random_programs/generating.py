# SPDX-License-Identifier: Apache-2.0
"""Makes the program of a seed. Each step is tried in memory, and most that fail are dropped."""

import contextlib
import functools
import pathlib
import random
import re
import resource
from collections.abc import Collection
from typing import NamedTuple

import numpy as np

from random_programs import templates
from random_programs.running import Run, failure, has_broken_mask, observe
from random_programs.templates import expand

VOCABULARIES = {
    "arrays": ("arrays",),
    "routines": ("arrays", "array_idioms", "routines", "submodules"),
    "xarray": ("xarray", "xarray_idioms"),
    "pipelines": ("pipelines",),
}
FAMILY_WEIGHTS = {"arrays": 20, "routines": 28, "xarray": 50, "pipelines": 2}
ENGINE_WEIGHTS = {"usual": 8, "divided": 3, "tiny": 4, "tight": 3, "workers": 1, "direct": 2}
ATTEMPTS = 16  # to add a step
REFUSED_SHARE = 0.04  # of the steps that NumPy refuses, with which a program ends all the same
NEGATIVE_SHARE = 0.3  # of the axes
ELEMENTS_MAX = 60_000
STEP_BYTES_MAX = 2**31  # numbagg reserves 1 GiB of addresses, and LLVM aborts if none are left
PIPELINE_SHAPE = 120, 18, 20  # larger than the lowest memory limits of the engine "tight"

SETUP = (
    "{?, flox=False}{?, bottleneck=True}{?{?{?, keep_attrs=False}}}"
    "{?{?, chunk_size='{64|400}B'}}{?, translate='always'}"
)
ELEMENTS = (
    "{?, dtype='{f4|f4|f4|i8|i4|i2|i1|u1|u1|u8|?|?|c16|f2|M8[ns]|M8[s]|m8[ns]|U3"
    "|{u2|u4|c8|m8[s]}|{>f4|>i2|M8[D]|S3}}'}"
    "{|, flavour='{nan|nan|holes|inf|zeros|ties|offset|extreme|constant}'|, flavour='{nan|holes}'}"
    "{?{?, layout='{transposed|broadcast|reversed}'}}"
)
LABELS = (
    ", labelled=True{?, time='{hours|months|irregular|duplicate|descending|noleap|360_day}'}"
    "{?, x='{descending|irregular|duplicate|unsorted|offset|unsigned|text|none}'}{?, y='descending'}"
)
MASK = ", mask='{numpy|filled|declared|undeclared|netcdf}'"
ARRAY_FILE = ", file='{zarr|hdf5|raw}'"
LABELLED_FILE = ", file='{maps|cubes|shards|zlib|plain|classic|series}'"


class Selection(NamedTuple):
    """What programs may use. `only` is a pattern that templates must contain."""

    engines: Collection[str] = tuple(ENGINE_WEIGHTS)
    families: Collection[str] = tuple(VOCABULARIES)
    only: str = ""


def sizes_of(a):
    return dict(a.sizes) if hasattr(a, "sizes") else dict(enumerate(np.shape(a)))


def fields_of(a, rng):
    """Return the fields of a template.

    `d` and `e` are dimensions, `i` and `j` axes that may count from the end, and `n` is the length
    of the first of them. `k` is an index, `w` a window and `s` a shift.
    """
    sizes = sizes_of(a)
    spare = ["p", "q"] if hasattr(a, "sizes") else [0, 0]
    d, e, *_ = rng.sample(list(sizes), len(sizes)) + spare
    n = max(sizes.get(d, 1), 1)
    window = rng.choice([1, 2, 2, 3, 3, 4, n, n + 1, n // 2 + 1])
    shift = rng.choice([1, -1, 2, -3, 0, n, -n - 1])
    i, j = (
        axis - len(sizes) if type(axis) is int and rng.random() < NEGATIVE_SHARE else axis
        for axis in (d, e)
    )
    return {"d": d, "e": e, "i": i, "j": j, "n": n, "k": rng.randrange(n), "w": window, "s": shift}


def _weighted(weights, rng):
    return rng.choices(list(weights), list(weights.values()))[0]


def _setup(family, engines, rng):
    engine = _weighted(ENGINE_WEIGHTS, rng)
    if family == "pipelines":
        engine = rng.choice(["usual", "tight", "tight", "workers"])
    # Chunks are visible to functions on plain arrays, and the direct import has its own.
    if engine == "direct" and family != "xarray":
        engine = "usual"
    if engine not in engines:
        engine = rng.choice([name for name in engines if name != "direct" or family == "xarray"])
    return expand(f"setup(engine='{engine}'{SETUP * (family != 'pipelines')})", rng, {})


def _shape(is_labelled, rng):
    shape = [rng.choice([1, 2, 3, 4, 5, 6, 7, 9, 12]) for _ in range(rng.choice([1, 2, 2, 2, 3]))]
    if rng.random() < 0.25:  # long enough for the vector loops and the tiles of the kernels
        lengths = [33, 70, 150] if is_labelled else [33, 70, 150, 700, 4200]
        shape[rng.randrange(len(shape))] = rng.choice(lengths)
    elif not is_labelled and rng.random() < 0.04:
        shape.insert(rng.randrange(len(shape)), rng.choice([2, 3]))
    return tuple(shape)


def _chunks(shape, rng):
    if rng.random() < 0.1:  # Tessera computes automatic chunks in parts of its own
        return ["auto"] * len(shape)
    return [
        rng.choice(
            [-1, -1, n // 9 + 1, n // 4 + 2, n // 2 + 1, "uneven"] * 3 + ["empty", n // 20 + 1]
        )
        for n in shape
    ]


def _source(family, rng):
    if family == "pipelines":
        shape = PIPELINE_SHAPE
        options = "{?, chunks={[1, -1, -1]|[25, -1, -1]|[-1, 3, 7]|[40, 7, 9]}}"
        options += f", labelled=True, flavour='nan', time='weeks'{LABELLED_FILE}"
    else:
        shape = _shape(family == "xarray", rng)
        options = f", chunks={_chunks(shape, rng)}{ELEMENTS}"
        if family == "xarray":
            options += LABELS + LABELLED_FILE * (rng.random() < 0.06)
        else:
            options += _weighted({"": 14, MASK: 5, ARRAY_FILE: 1}, rng)
    return expand(f"a = first = source({shape}, seed={rng.randrange(97)}{options})", rng, {})


def _begin(run, family, rng):
    """Run a source, and return its line. Files cannot hold every dtype."""
    for _ in range(ATTEMPTS):
        line = _source(family, rng)
        try:
            run.step(line)
        except Exception:
            if not re.search("file=|netcdf", line):
                raise
        else:
            return line
    raise RuntimeError(f"no source can be written, such as {line}")


def _has_wrong_labels(a):
    """xarray can return an array whose coordinates have other sizes than itself."""
    coords = a.coords.variables.values() if hasattr(a, "coords") else ()
    return any(a.sizes[dim] != size for one in coords for dim, size in one.sizes.items())


def _is_manageable(a):
    if has_broken_mask(a) or _has_wrong_labels(a):
        return False
    arrays = getattr(a, "data_vars", {"": a}).values()
    return all(np.size(x) < ELEMENTS_MAX and 5 > np.ndim(x) == len(sizes_of(x)) for x in arrays)


@contextlib.contextmanager
def _limited_memory():
    """Raise MemoryError for a huge product, which would exhaust the machine before it is dropped."""
    limits, sizes = resource.getrlimit(resource.RLIMIT_DATA), pathlib.Path("/proc/self/statm")
    if sizes.exists() and limits[0] == resource.RLIM_INFINITY:
        used = int(sizes.read_text().split()[5]) * resource.getpagesize()
        resource.setrlimit(resource.RLIMIT_DATA, (used + STEP_BYTES_MAX, limits[1]))
    try:
        yield
    finally:
        resource.setrlimit(resource.RLIMIT_DATA, limits)


def _candidate(vocabulary, form, a, rng):
    """Return a step, or None if the chosen template does not apply to `a`."""
    template = templates.pick(vocabulary, rng)
    if not template.applies_to(a):
        return None
    return form.format(expand(template.text, rng, fields_of(a, rng)))


@functools.cache
def _vocabulary(family, only):
    return [one for one in templates.read(*VOCABULARIES[family]) if re.search(only, one.text)]


def generate(seed, selection):
    """Return a program, and its outcome in memory."""
    rng = random.Random(seed)
    families = [name for name in selection.families if _vocabulary(name, selection.only)]
    if set(selection.engines) == {"direct"}:
        families = ["xarray"]
    family = _weighted({name: FAMILY_WEIGHTS[name] for name in families}, rng)
    vocabulary = _vocabulary(family, selection.only)
    form = "a = ({}).transpose('time', ...)" if family == "pipelines" else "a = {}"
    with Run("numpy") as run:
        run.step(setup := _setup(family, selection.engines, rng))
        lines = [setup, _begin(run, family, rng)]
        length = len(lines) + rng.choice([1, 2, 2, 3, 3, 4])
        for _ in range(ATTEMPTS):
            before = dict(run.scope)
            if not (line := _candidate(vocabulary, form, before["a"], rng)):
                continue
            try:
                with _limited_memory():
                    run.step(line)
            except Exception as error:
                is_refused = not isinstance(error, (MemoryError, SyntaxError))
                if is_refused and rng.random() < REFUSED_SHARE:
                    return [*lines, line], failure(error)
                run.scope.update(before)
                continue
            if _is_manageable(run.scope["a"]):
                lines.append(line)
            else:
                run.scope.update(before)
            if len(lines) == length or not sizes_of(run.scope["a"]):
                break
        if family == "pipelines":
            lines.append(_candidate(templates.read("endings"), "a = {}", run.scope["a"], rng))
            run.step(lines[-1])
        return lines, observe(run.scope["a"])
