#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# What the macros of calls make of numbers of all types, in C and C++: whole numbers stay what they
# are:
#
#   number.sh C-COMPILER

set -eu

cc=$1
include=$(cd "$(dirname "$0")/../../include" && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
failures=0

cat >"$work/numbers.c" <<'END'
#include <stddef.h>
#include <stdint.h>
#include <tessera/number.h>
enum color { RED, GREEN };
static int wrong;
static void
expect(int line, tess_number have, int kind, uint64_t whole, double real)
{
    if (have.kind != kind || have.whole != whole || have.real < real || have.real > real) {
        wrong = line;
    }
}
#define REAL(x, value) expect(__LINE__, TESS_NUMBER(x), TESS_NUMBER_REAL, 0, value)
#define SIGNED(x, value) expect(__LINE__, TESS_NUMBER(x), TESS_NUMBER_SIGNED, value, 0)
#define UNSIGNED(x, value) expect(__LINE__, TESS_NUMBER(x), TESS_NUMBER_UNSIGNED, value, 0)
int
main(void)
{
    const int64_t low = INT64_MIN;
    const size_t size = 7;
    short narrow = -3;
    int next = 4;
    REAL(1.5, 1.5);
    REAL(2.5f, 2.5);
    REAL(0.5L, 0.5);
    REAL(1e300, 1e300);
    SIGNED(next++, 4);
    SIGNED(next, 5);
    SIGNED(narrow, UINT64_MAX - 2);
    SIGNED(low, UINT64_C(1) << 63);
    SIGNED(9007199254740993, 9007199254740993u);
    SIGNED(GREEN, 1);
    SIGNED((unsigned char)200, 200);
    SIGNED(size == 7, 1);
    UNSIGNED(7u, 7);
    UNSIGNED(size, 7);
    UNSIGNED(UINT64_MAX, UINT64_MAX);
    UNSIGNED(UINT64_MAX - size, UINT64_MAX - 7);
#if !defined(__cplusplus) && defined(__SIZEOF_FLOAT128__)
    __extension__ typedef __float128 quad;
    REAL((quad)0.75, 0.75);
#endif
    return wrong;
}
END
cp "$work/numbers.c" "$work/numbers.cc"

check() {
    if ! "$@" -Wall -Wextra -Wpedantic -Wconversion -Werror "-I$include" -o "$work/numbers" ||
        ! "$work/numbers"; then
        echo "FAILED: $*"
        failures=$((failures + 1))
    fi
}

check_both() {
    check "$1" -std=c11 "$work/numbers.c"
    if command -v "$2" >/dev/null 2>&1; then
        check "$2" -std=c++11 "$work/numbers.cc"
    fi
}

case $($cc --version) in
*clang*)
    check_both "$cc" clang++-22
    other=gcc
    others=g++
    ;;
*)
    check_both "$cc" g++
    other=clang-22
    others=clang++-22
    ;;
esac
if command -v "$other" >/dev/null 2>&1; then
    check_both "$other" "$others"
fi
exit $((failures > 0))
