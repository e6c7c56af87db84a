#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# scripts/skips.py notices each kind of skip in a report that ctest wrote.

set -eu

script=$(cd "$(dirname "$0")/../../scripts" && pwd)/skips.py
room=$(mktemp -d)
trap 'rm -rf "$room"' EXIT
cd "$room"
cat >CTestTestfile.cmake <<'END'
add_test(passes echo "Passing: 1")
add_test(whole sh -c "exit 77")
set_tests_properties(whole PROPERTIES SKIP_RETURN_CODE 77)
add_test(criterion echo "SKIPPED suite::case: a sanitizer is in the way")
add_test(pytest echo "SKIPPED [1] test_a.py:1: no browser")
END

# Prints the exit status for one test.
verdict()
{
    ctest -R "$1" --output-junit report.xml >/dev/null
    shift
    python3 "$script" "$@" report.xml 2>/dev/null && echo 0 || echo "$?"
}

found="$(verdict passes) $(verdict whole) $(verdict criterion) $(verdict pytest)"
found="$found $(verdict criterion --sanitized) $(verdict pytest --sanitized)"
echo "$found"
[ "$found" = "0 1 1 1 0 1" ]
