# SPDX-License-Identifier: Apache-2.0
"""Lazy arrays of random numbers.

Create a `Generator` with `default_rng` and call its methods, or call the functions of this module,
which are the methods of one shared `RandomState`.

Each element depends only on the seed, on how many arrays the generator has created before, and on
the element's index. It does not depend on the chunking or on which worker computes it, so a slice
that is computed alone has the same values as in the whole array. The values differ from those that
NumPy and Dask produce for the same seed.
"""

from __future__ import annotations

import functools
import itertools
import operator
import os
from typing import TYPE_CHECKING, Any

import numpy as np

from tessera import _core
from tessera._serialize.identity import drawn_seeds
from tessera.array._base.adapt import become
from tessera.array._base.calls import make
from tessera.array._base.missing import attribute_error
from tessera.array._base.missing import explain_missing as _explain_missing
from tessera.array._chunking import calls as _calls
from tessera.array._chunking import general as _general
from tessera.array._ops.convert import asarray
from tessera.array._ops.elementwise.table import assigned_to_out
from tessera.array._ops.random.continuous import ContinuousDistributions
from tessera.array._ops.random.discrete import DiscreteDistributions
from tessera.array._ops.random.distributions import floats
from tessera.array._ops.random.gamma import GammaDistributions
from tessera.array._ops.random.integers import IntegerDistributions

if TYPE_CHECKING:
    from collections.abc import Callable

    from numpy.typing import DTypeLike

    from tessera.array._base.chunks import Chunks, Size
    from tessera.array._classes.array import Array

DIGITS = {"bfloat16": 8, "float16": 11, "float32": 24}  # binary ones


class _Streams(itertools.count):  # type: ignore[type-arg]
    """Numbers the arrays of a generator. Unlike its base, it can be copied and pickled."""

    def __reduce__(self) -> tuple[Any, ...]:
        following = repr(self).partition("(")[2][:-1]  # nothing else tells it without advancing
        return _Streams, (int(following),)


class Generator(
    ContinuousDistributions, DiscreteDistributions, GammaDistributions, IntegerDistributions
):
    """A source of lazy random arrays.

    Two generators with the same seed return the same sequence of arrays. Computing an array twice
    gives the same values.

    Parameters
    ----------
    seed : int, optional
        The seed, of which the lowest 64 bits are used. It may also be anything that
        `numpy.random.default_rng` accepts, from which Tessera then draws a seed. By default the
        operating system provides one.
    bit_generator : numpy.random.BitGenerator, optional
        Dask's name for the first argument. It only provides the seed.

    Notes
    -----
    The algorithm is always Philox4x32-10. Unlike in Dask, the values do not depend on the chunking.
    This class also has the methods of `RandomState`, such as `randint` and `seed`.
    """

    def __init__(self, seed: Any = None, *, bit_generator: Any = None) -> None:
        self.seed(seed if bit_generator is None else bit_generator)

    def seed(self, seed: Any = None) -> None:
        """Restart the generator from a seed. Existing arrays keep their values.

        Parameters
        ----------
        seed : int, optional
            The seed, of which the lowest 64 bits are used. It may also be anything that
            `numpy.random.default_rng` accepts, from which Tessera then draws a seed. By default the
            operating system provides one.

        Examples
        --------
        >>> import tessera.array as da
        >>> da.random.seed(1)
        >>> x = da.random.random(5)
        >>> da.random.seed(1)
        >>> bool((da.random.random(5) == x).all())
        True
        """
        if not isinstance(seed, (int, np.integer)):
            is_drawn = seed is None or isinstance(seed, type)
            seed = seed() if isinstance(seed, type) else seed  # a kind of bit generator
            drawn = os.urandom(8) if seed is None else np.random.default_rng(seed).bytes(8)
            seed = int.from_bytes(drawn, "little")
            if is_drawn:
                drawn_seeds.append(seed)
        self._seed = int(seed) % 2**64
        self._streams = _Streams()

    def random(
        self,
        size: Size | None = None,
        dtype: DTypeLike = float,
        chunks: Chunks = "auto",
        *,
        out: Any = None,
    ) -> Array:
        """Draw samples from a uniform distribution on the interval [0, 1).

        Parameters
        ----------
        size : int or tuple of int, optional
            The shape of the result. By default it has no axes.
        dtype : dtype, default float
            A real floating-point dtype for the result.
        chunks : int, tuple or str, default "auto"
            The chunk sizes of the result.
        out : Array, optional
            An array that is changed to refer to the result. Its shape is the default of `size`.

        Returns
        -------
        Array
            The samples.

        Notes
        -----
        For a given seed, the values differ from NumPy's and Dask's, and do not depend on `chunks`.
        The third positional argument is `chunks`; in Dask it is `out`.

        Examples
        --------
        >>> import tessera.array as da
        >>> rng = da.random.default_rng(0)
        >>> rng.random((1000, 1000), chunks=500).numblocks
        (2, 2)
        """
        if out is not None:
            return assigned_to_out("random", self.random(size or out.shape, dtype, chunks), out)
        kind = floats("random", dtype)
        if kind.name not in DIGITS:
            return self.uniform(0.0, 1.0, size, chunks).astype(kind)
        steps = 2 ** DIGITS[kind.name]  # a rounded float64 might be 1
        made: Array = self.integers(steps, None, size, "int32", chunks=chunks).astype(kind) / steps
        return made

    def random_sample(self, size: Size | None = None, chunks: Chunks = "auto") -> Array:
        """Draw samples from a uniform distribution on the interval [0, 1).

        Parameters
        ----------
        size : int or tuple of int, optional
            The shape of the result. By default it has no axes.
        chunks : int, tuple or str, default "auto"
            The chunk sizes of the result.

        Returns
        -------
        Array
            The samples, as float64.

        Notes
        -----
        For a given seed, the values differ from NumPy's and Dask's, and do not depend on `chunks`.
        """
        return self.uniform(0.0, 1.0, size, chunks)

    def choice(
        self,
        a: Any,
        size: Size | None = None,
        replace: bool = True,
        p: Any = None,
        axis: int = 0,
        shuffle: bool = True,
        chunks: Chunks = "auto",
    ) -> Array:
        """Draw a random sample from an array or from a range of integers.

        Parameters
        ----------
        a : int or array_like
            The population. An integer stands for `arange(a)`.
        size : int or tuple of int, optional
            The shape of the sample. By default one item is drawn.
        replace : bool, default True
            Whether an item can be drawn more than once.
        p : array_like, optional
            The probability of each item. The probabilities must add up to 1, unless they are a
            Tessera array, which is taken as weights. By default all are equal.
        axis : int, default 0
            The axis of `a` to draw along.
        shuffle : bool, default True
            Accepted for compatibility. The order of the sample is always random.
        chunks : int, tuple or str, default "auto"
            The chunk sizes of the drawn indices.

        Returns
        -------
        Array
            The sample.

        Notes
        -----
        For a given seed, the values differ from NumPy's and Dask's, and do not depend on `chunks`.
        Unlike Dask, Tessera can draw several chunks without replacement.

        In `RandomState` and the module's function, the positional argument after `p` is `chunks`.

        Examples
        --------
        >>> import tessera.array as da
        >>> rng = da.random.default_rng(0)
        >>> sorted(rng.choice(4, size=4, replace=False, chunks=2).compute().tolist())
        [0, 1, 2, 3]
        """
        if p is not None and not isinstance(p, _core.Array) and abs(np.sum(p) - 1) > 1e-6:
            raise ValueError(f"choice: the probabilities add up to {np.sum(p)}, not 1")
        weights = None if p is None else asarray(p)
        x = asarray(a)
        if x.ndim == 0 and x.dtype.kind not in "iu":
            raise ValueError(f"choice: {a!r} is neither an integer nor an array with an axis")
        count = operator.index(a) if x.ndim == 0 else x.shape[axis]
        indices = self._make("choice", size, chunks, count, replace, weights)
        return indices if x.ndim == 0 else make.take(x, indices, axis)

    def permutation(self, x: Any, axis: int = 0, chunks: Chunks = "auto") -> Array:
        """Return an array, or a range of integers, in random order.

        Parameters
        ----------
        x : int or array_like
            The array to permute. An integer stands for `arange(x)`.
        axis : int, default 0
            The axis to permute.
        chunks : int, tuple or str, default "auto"
            The chunk sizes of the result if `x` is an integer. Otherwise it has no effect.

        Returns
        -------
        Array
            The permuted array.

        Notes
        -----
        Permuting an array shuffles data between its chunks. Dask has no `axis` or `chunks`.

        Examples
        --------
        >>> import tessera.array as da
        >>> rng = da.random.default_rng(0)
        >>> sorted(rng.permutation(5).compute().tolist())
        [0, 1, 2, 3, 4]
        """
        if isinstance(x, (int, np.integer)):
            return self.choice(x, int(x), replace=False, chunks=chunks)
        return make.seeded_shuffle((self._seed, next(self._streams)), asarray(x), axis)

    def shuffle(self, x: Array, axis: int = 0) -> None:
        """Permute an array in place, lazily.

        Parameters
        ----------
        x : Array
            The array. Afterwards it refers to `permutation(x, axis)`; arrays that were derived from
            it earlier do not change.
        axis : int, default 0
            The axis to permute.

        Notes
        -----
        Dask does not have this function.
        """
        if not isinstance(x, _core.Array):
            raise TypeError(
                f"shuffle: {type(x).__name__} is not a Tessera array; use permutation() instead"
            )
        become(x, self.permutation(x, axis))

    if not TYPE_CHECKING:

        def __getattr__(self, name: str) -> Any:
            raise attribute_error("a random generator", name, dir(type(self)))


def _with_chunks_at(index: int, method: Callable[..., Array]) -> Any:
    @functools.wraps(method)
    def moved(self: Generator, *args: Any, **options: Any) -> Array:
        if len(args) == index + 1:
            return method(self, *args[:index], chunks=args[index], **options)
        return method(self, *args, **options)

    return moved


class RandomState(Generator):
    """A generator with the argument order of Dask's `RandomState`.

    It draws the same values as `Generator`. The difference is that `chunks` is the positional
    argument after `size` in `random`, `standard_normal`, `standard_exponential` and
    `standard_gamma`, and the one after `p` in `choice`.

    Parameters
    ----------
    seed : int, optional
        The seed, as for `Generator`.
    bit_generator : numpy.random.BitGenerator, optional
        An alternative source of the seed.
    """

    if TYPE_CHECKING:

        def random(self, size: Size | None = None, chunks: Chunks = "auto") -> Array: ...  # type: ignore[override]

        def choice(  # type: ignore[override]
            self,
            a: Any,
            size: Size | None = None,
            replace: bool = True,
            p: Any = None,
            chunks: Chunks = "auto",
            *,
            axis: int = 0,
            shuffle: bool = True,
        ) -> Array: ...

        def standard_exponential(  # type: ignore[override]
            self, size: Size | None = None, chunks: Chunks = "auto", *, dtype: DTypeLike = float
        ) -> Array: ...

        def standard_gamma(  # type: ignore[override]
            self,
            shape: Any,
            size: Size | None = None,
            chunks: Chunks = "auto",
            *,
            dtype: DTypeLike = float,
        ) -> Array: ...

        def standard_normal(  # type: ignore[override]
            self, size: Size | None = None, chunks: Chunks = "auto", *, dtype: DTypeLike = float
        ) -> Array: ...
    else:
        random = Generator.random_sample


def default_rng(seed: Any = None) -> Generator:
    """Create a random generator.

    Parameters
    ----------
    seed : int, optional
        The seed, of which the lowest 64 bits are used. It may also be anything that
        `numpy.random.default_rng` accepts, from which Tessera then draws a seed. By default the
        operating system provides one.

    Returns
    -------
    Generator
        A new generator, or `seed` itself if that is a `Generator`.

    Notes
    -----
    For a given seed, the values differ from NumPy's and Dask's, and do not depend on `chunks`.

    Examples
    --------
    >>> import tessera.array as da
    >>> x = da.random.default_rng(42).random(100, chunks=10)
    >>> y = da.random.default_rng(42).random(100, chunks=25)
    >>> bool((x == y).all())
    True
    """
    return seed if isinstance(seed, Generator) else Generator(seed)


for _kind in RandomState.__mro__[:-1]:
    for _name, _method in list(vars(_kind).items()):
        if _name[0] != "_" and callable(_method):
            setattr(_kind, _name, _calls.with_rule(_general.drawn, _method))

# These take `chunks` at Dask's position. The rule must see it by its name.
_POSITIONS = {"choice": 4, "standard_exponential": 1, "standard_gamma": 2, "standard_normal": 1}
for _name, _index in _POSITIONS.items():
    setattr(RandomState, _name, _with_chunks_at(_index, getattr(Generator, _name)))

# The functions of the module are the methods of one generator.
_default = RandomState()
beta = _default.beta
binomial = _default.binomial
chisquare = _default.chisquare
choice = _default.choice
dirichlet = _default.dirichlet
exponential = _default.exponential
f = _default.f
gamma = _default.gamma
geometric = _default.geometric
gumbel = _default.gumbel
hypergeometric = _default.hypergeometric
integers = _default.integers
laplace = _default.laplace
logistic = _default.logistic
lognormal = _default.lognormal
logseries = _default.logseries
multinomial = _default.multinomial
multivariate_hypergeometric = _default.multivariate_hypergeometric
multivariate_normal = _default.multivariate_normal
negative_binomial = _default.negative_binomial
noncentral_chisquare = _default.noncentral_chisquare
noncentral_f = _default.noncentral_f
normal = _default.normal
pareto = _default.pareto
permutation = _default.permutation
poisson = _default.poisson
power = _default.power
randint = _default.randint
random = _default.random
random_integers = _default.random_integers
random_sample = _default.random_sample
rayleigh = _default.rayleigh
seed = _default.seed
shuffle = _default.shuffle
standard_cauchy = _default.standard_cauchy
standard_exponential = _default.standard_exponential
standard_gamma = _default.standard_gamma
standard_normal = _default.standard_normal
standard_t = _default.standard_t
tomaxint = _default.tomaxint
triangular = _default.triangular
uniform = _default.uniform
vonmises = _default.vonmises
wald = _default.wald
weibull = _default.weibull
zipf = _default.zipf

__all__ = [
    "Generator",
    "RandomState",
    "beta",
    "binomial",
    "chisquare",
    "choice",
    "default_rng",
    "dirichlet",
    "exponential",
    "f",
    "gamma",
    "geometric",
    "gumbel",
    "hypergeometric",
    "integers",
    "laplace",
    "logistic",
    "lognormal",
    "logseries",
    "multinomial",
    "multivariate_hypergeometric",
    "multivariate_normal",
    "negative_binomial",
    "noncentral_chisquare",
    "noncentral_f",
    "normal",
    "pareto",
    "permutation",
    "poisson",
    "power",
    "randint",
    "random",
    "random_integers",
    "random_sample",
    "rayleigh",
    "seed",
    "shuffle",
    "standard_cauchy",
    "standard_exponential",
    "standard_gamma",
    "standard_normal",
    "standard_t",
    "tomaxint",
    "triangular",
    "uniform",
    "vonmises",
    "wald",
    "weibull",
    "zipf",
]


_explain_missing(globals(), globals())
