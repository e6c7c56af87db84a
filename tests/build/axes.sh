#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# A plain number where a set of axes belongs is a warning that names TESS_AXIS(1), at the line of
# the call, in C and C++, with headers of the program's own and with those of the system, whose
# macros compilers are silent about. Sets of axes are none:
#
#   axes.sh C-COMPILER

set -eu

cc=$1
include=$(cd "$(dirname "$0")/../../include" && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
failures=0

# Lines that are to be warned of end in the word "number".
cat >"$work/sums.c" <<'END'
#include <tessera.h>
#define MY_AXES (TESS_AXIS(0) | TESS_KEEPDIMS)
#define EXTENT 1, 1
tess_array *sets(tess_array *x, int i);
tess_array *numbers(tess_array *x, int i);
tess_array *
sets(tess_array *x, int i)
{
    const tess_axes chosen = TESS_AXIS(i) | TESS_AXIS(-1);
    unsigned long long wide = 3;
    x = tess_sum(x, TESS_AXIS(1));
    x = tess_max(tess_sum(x, MY_AXES), chosen);
    x = tess_std(tess_any(x, TESS_AXES_NONE), i > 0 ? chosen : TESS_AXES_ALL, 1);
    return tess_var(x, wide, 0);
}
tess_array *
numbers(tess_array *x, int i)
{
    const long far = 1;
    const unsigned near = 0;
    x = tess_sum(x, 1);                      // number
    x = tess_prod(x, 0);                     // number
    tess_mean(x, i);                         // number
    x = tess_var(x, 1, 0.5);                 // number
    x = tess_std(tess_any(x, TESS_AXIS(0)),
                 -1, 1);                     // number
    x = tess_min(x, i + 1);                  // number
    x = tess_max(x, far);                    // number
    x = tess_all(x, near);                   // number
    if (tess_any(x, 2) == NULL)              // number
        return tess_argmin(x, i > 1 ? 1 : 0); // number
    return tess_argmax(x, 1);                // number
}
END
cp "$work/sums.c" "$work/sums.cc"
wanted=$(grep -c '// number$' "$work/sums.c")

cat >"$work/kept.c" <<'END'
#include <tessera.h>
tess_array *kept(tess_array *x) { return tess_sum(x, 1 | TESS_KEEPDIMS); }
END

# check COMPILER LANGUAGE OPTION…
check() {
    compiler=$1
    source=$work/sums.$2
    shift 2
    if ! "$compiler" "$@" -Wall -Wextra -c "$source" -o "$work/sums.o" 2>"$work/words"; then
        cat "$work/words"
        echo "FAILED: $compiler $* does not compile $source"
        failures=$((failures + 1))
        return
    fi
    # GCC blames the statement in C, which may begin above the line of the number.
    grep 'warning:.*TESS_AXIS(1)' "$work/words" | sed 's/^[^:]*:\([0-9]*\):.*/\1/' | sort -nu \
        >"$work/lines"
    early=$(grep -n '^sets' "$work/sums.c" | cut -d: -f1)
    late=$(grep -n '^numbers' "$work/sums.c" | cut -d: -f1)
    wrong=$(awk -v early="$early" -v late="$late" '$1 >= early && $1 < late' "$work/lines")
    silly=$(grep 'warning:' "$work/words" | grep -cv 'TESS_AXIS(1)' || true)
    if [ "$(grep -c . "$work/lines")" != "$wanted" ] || [ -n "$wrong" ] || [ "$silly" != 0 ]; then
        cat "$work/words"
        echo "FAILED: $compiler $*: warns of the lines $(tr '\n' ' ' <"$work/lines")"
        failures=$((failures + 1))
    fi
}

check_all() {
    for level in -O0 -O2; do
        for way in -I -isystem; do
            check "$1" c "$level" "$way" "$include"
            if command -v "$2" >/dev/null 2>&1; then
                check "$2" cc "$level" "$way" "$include"
            fi
        done
    done
}

case $($cc --version) in
*clang*)
    check_all "$cc" clang++-22
    other=gcc
    others=g++
    ;;
*)
    check_all "$cc" g++
    other=clang-22
    others=clang++-22
    ;;
esac
if command -v "$other" >/dev/null 2>&1; then
    check_all "$other" "$others"
fi
if ! "$cc" -I"$include" -fsyntax-only "$work/kept.c" 2>&1 | grep -q 'warning:.*TESS_AXIS(1)'; then
    echo "FAILED: $cc does not warn of 1 | TESS_KEEPDIMS"
    failures=$((failures + 1))
fi
exit $((failures > 0))
