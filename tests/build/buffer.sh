#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# What tess_compute() sees of a buffer's type, in C and C++, and that it compiles for every buffer
# that a program may have, without a warning:
#
#   buffer.sh C-COMPILER

set -eu

cc=$1
include=$(cd "$(dirname "$0")/../../include" && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
failures=0

cat >"$work/buffers.c" <<'END'
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <tessera.h>
#ifdef __cplusplus
#define IS(out, dtype) static_assert(TESS_BUFFER_DTYPE(out) == (dtype), #out)
#else
#define IS(out, dtype) _Static_assert(TESS_BUFFER_DTYPE(out) == (dtype), #out)
#endif
struct point {
    double x, y;
};
extern float flat[4], grid[3][4], cube[12][180][360], four[2][2][3][4];
extern int64_t six[1][1][2][2][3][4];
extern struct point points[3];
extern unsigned char bytes[8];
extern char chars[8];
extern int8_t small[8];
extern bool truths[8];
extern size_t sizes[2];
extern long long wide[2];
extern unsigned short shorts[2];
extern long double longer[2];
int all(tess_array *x, void *memory, double *row, float (*rows)[180][360], double **list);
int
all(tess_array *x, void *memory, double *row, float (*rows)[180][360], double **list)
{
    IS(flat, TESS_F32);
    IS(&flat, TESS_F32);
    IS(&flat[2], TESS_F32);
    IS(flat + 1, TESS_F32);
    IS(grid, TESS_F32);
    IS(grid[1], TESS_F32);
    IS(cube, TESS_F32);
    IS(&cube, TESS_F32);
    IS(rows, TESS_F32);
    IS(four, TESS_F32);
    IS(six[1][1], TESS_I64);
    IS(row, TESS_F64);
    IS(small, TESS_I8);
    IS(truths, TESS_BOOL);
    IS(shorts, TESS_U16);
    IS(wide, TESS_I64);
    IS(sizes, sizeof(size_t) == 8 ? TESS_U64 : TESS_U32);
    IS(points, TESS_NONE);
    IS(bytes, TESS_NONE);
    IS(chars, TESS_NONE);
    IS(longer, TESS_NONE);
    IS(memory, TESS_NONE);
    IS(&memory, TESS_NONE);
    IS(NULL, TESS_NONE);
    return tess_compute(x, cube, sizeof cube) + tess_compute(x, memory, 8) +
           tess_compute(x, NULL, 0) + tess_compute(x, points, sizeof points) +
           tess_compute(x, row++, 8) + tess_compute(x, chars, 8) + tess_compute(x, &points[1], 8) +
           (tess_compute)(x, longer, 8) + tess_compute(x, list[0], 8) + tess_compute(x, 0, 0);
}
END
cp "$work/buffers.c" "$work/buffers.cc"

check() {
    if ! "$@" -Wall -Wextra -Wpedantic -Werror "-I$include" -o "$work/buffers.o"; then
        echo "FAILED: $*"
        failures=$((failures + 1))
    fi
}

check_both() {
    check "$1" -std=c11 -c "$work/buffers.c"
    if command -v "$2" >/dev/null 2>&1; then
        check "$2" -std=c++11 -c "$work/buffers.cc"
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
