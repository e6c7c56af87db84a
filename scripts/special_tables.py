# SPDX-License-Identifier: Apache-2.0
"""Write the polynomials of the special functions to engine/kernel. Requires mpmath.

Each polynomial interpolates its function at Chebyshev nodes. Run clang-format on the headers
afterwards.
"""

import pathlib

import mpmath as mp

mp.mp.dps = 60
KERNEL = pathlib.Path(__file__).resolve().parents[1] / "engine/kernel"


def fit(function, low, high, count):
    """The coefficients of a polynomial, from the constant term on."""
    low, high = mp.mpf(low), mp.mpf(high)
    # The small shift keeps nodes off the centre, where a slope would be 0/0.
    angles = [mp.pi * (k + 0.5001) / count for k in range(count)]
    nodes = [(low + high) / 2 + (high - low) / 2 * mp.cos(angle) for angle in angles]
    scale = max(abs(low), abs(high))
    powers = mp.matrix([[(x / scale) ** k for k in range(count)] for x in nodes])
    solved = mp.lu_solve(powers, mp.matrix([function(x) for x in nodes]))
    return [solved[k] / scale**k for k in range(count)]


def piece(function, low, centre, high, count):
    """The centre, the value there in two parts, and the polynomial of the slope from there."""
    centre = mp.mpf(float(centre))
    value = function(centre)
    slope = fit(lambda d: (function(centre + d) - value) / d, low - centre, high - centre, count)
    return [centre, value, value - float(value), *slope]


def numbers(values):
    texts = (float(x).hex().partition("p") for x in values)
    return ", ".join(f"{digits.rstrip('0').rstrip('.')}p{int(power)}" for digits, _, power in texts)


def series(name, comment, values):
    return f"// {comment}\nstatic const double tsi_{name}[] = {{{numbers(values)}}};\n"


def table(name, comment, function, intervals, count):
    rows = zip(*(piece(function, *interval, count) for interval in intervals), strict=True)
    body = "".join(f"{{{numbers(row)}}},\n" for row in rows)
    return f"// {comment}\nstatic const double tsi_{name}[][16] = {{\n{body}}};\n"


def quarter_octaves(first, shift=0):
    """Intervals around the numbers with three significant bits, as tsi_special_quarter() finds."""
    centres = [first * 2 ** (k // 4) * (1 + k % 4 / 4) - shift for k in range(17)]
    ends = [centres[0], *((centres[k] + centres[k + 1]) / 2 for k in range(16))]
    return [(ends[k], centres[k], ends[k + 1]) for k in range(16)]


def erfcx(x):
    return mp.erfc(x) * mp.exp(x * x)


def inverse_ratio(w):
    """erfinv(y) / y, where w = -log(1 - y^2)."""
    y = mp.sqrt(-mp.expm1(-w))
    tail = -w - mp.log1p(y)
    return mp.findroot(lambda x: mp.log(mp.erfc(x)) - tail, mp.sqrt(w)) / y


def error_tables():
    even = [(max(k - 0.5, 0) * 13 / 32, k * 13 / 32, (k + 0.5) * 13 / 32) for k in range(16)]
    ends = [4 * 2 ** (k // 2) * (1 + k % 2 / 2) - 4 for k in range(17)]
    halves = [(ends[k], (ends[k] + ends[k + 1]) / 2, ends[k + 1]) for k in range(16)]
    far = fit(lambda z: erfcx(1 / mp.sqrt(z)) / mp.sqrt(z), 0, 1 / 14**2, 8)
    yield table("erf_pieces", "erf(x) around the multiples of 13/32.", mp.erf, even, 14)
    yield table("erfcx_pieces", "erfcx(x) for x + 1 in [1, 15).", erfcx, quarter_octaves(1, 1), 14)
    yield series("erfcx_far", "x·erfcx(x) in powers of 1/x², from x = 14 on.", far)
    comment = "erfinv(y)/y of w = −log(1 − y²), with two pieces for each octave of w + 4."
    yield table("erfinv_pieces", comment, inverse_ratio, halves, 15)


def stirling_rest(z):
    x = 1 / mp.sqrt(z)
    return x * (mp.loggamma(x) - (x - 0.5) * mp.log(x) + x - mp.log(2 * mp.pi) / 2)


def digamma_rest(z):
    x = 1 / mp.sqrt(z)
    return (mp.log(x) - 0.5 / x - mp.digamma(x)) / z


def gamma_tables():
    grid, far = quarter_octaves(0.5), 1 / 7.5**2
    root, negative = (mp.findroot(mp.digamma, start) for start in (1.46, -0.504))
    around = [(low, root if low < root < high else centre, high) for low, centre, high in grid]
    sine = fit(lambda z: mp.sincpi(mp.sqrt(z)), 0, 0.25, 9)
    yield table("gammaln_pieces", "log Γ(x) for x in [0.5, 7.5).", mp.loggamma, grid, 15)
    comment = "x times the rest of Stirling's formula, in powers of 1/x², from x = 7.5 on."
    yield series("gammaln_far", comment, fit(stirling_rest, 0, far, 7))
    comment = "ψ(x) for x in [0.5, 7.5). One centre is the root."
    yield table("digamma_pieces", comment, mp.digamma, around, 15)
    comment = "x²·(log(x) − 1/(2x) − ψ(x)) in powers of 1/x², from x = 7.5 on."
    yield series("digamma_far", comment, fit(digamma_rest, 0, far, 7))
    comment = "The root r of ψ near −0.5, in two parts."
    yield series("digamma_root", comment, [negative, negative - float(negative)])
    value = mp.digamma(negative + 2)
    slope = fit(lambda d: (mp.digamma(negative + 2 + d) - value) / d, -0.3, 0.31, 16)
    yield series("digamma_slope", "(ψ(r + 2 + d) − ψ(r + 2))/d for |d| ≤ 0.3.", slope)
    yield series("sine_ratio", "sin(πx)/(πx) in powers of x², for |x| ≤ 0.5.", sine)


for stem, parts in ("error", error_tables), ("gamma", gamma_tables):
    guard = f"TSI_KERNEL_{stem.upper()}_TABLES_H"
    (KERNEL / f"{stem}_tables.h").write_text(
        f"// SPDX-License-Identifier: Apache-2.0\n//\n// The polynomials of isa_{stem}.c, written by "
        "scripts/special_tables.py. isa_special.h explains the pieces.\n\n"
        f"#ifndef {guard}\n#define {guard}\n\n" + "\n".join(parts()) + "\n#endif\n"
    )
