#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Every bench runs once in its smallest size, none fails, and the document that comes of it is whole.

# shellcheck source=tests/cluster/common.sh
. "${TESSERA_SOURCE:?}/tests/cluster/common.sh"

cd "$room"

# Under a sanitizer it would take minutes.
[ -z "${TESSERA_SANITIZED:-}" ] || exit 77

# The suite `far` mostly waits, and Python mostly starts processes, so they run beside the rest.
# The suites `workflows`, `jobs` and `large` need libraries that the tests do not install.
suites=$("$bin/tessera-bench" list | sed -n 's/^\([a-z]*\): .*/\1/p')
quick()
{
    name=$1
    shift
    # shellcheck disable=SC2046
    "$bin/tessera-bench" run $(echo "$suites" | grep -Ex "$@") --quick --repeat 1 \
        --json "$name.json" --html "$name.html" >"$name.log" 2>&1
}
quick far 'far|graphs' &
far=$!
quick python 'python|xarray' &
python=$!
code=0
quick rest -v 'far|graphs|python|xarray|workflows|jobs|formats|large' || code=$?
wait "$far" || code=$?
wait "$python" || code=$?
[ "$code" -eq 0 ] || fail "it ended with $code"
# A curve has a result for each point, and only its first one is counted.
ran=$(cat far.json python.json rest.json | grep -c '"suite"')
ran=$((ran - $(grep -c '"chunks": ' rest.json) + 1))
listed=$("$bin/tessera-bench" list | grep -Ev '^  (workflow|job|large)-' | grep -c '^  ')
[ "$ran" -eq "$listed" ] || fail "$ran of $listed benches ran"
if grep -E 'FAILED|failed:' far.log python.log rest.log; then
    fail "a bench or a limit failed"
fi

# A second run against the first is compared, bench by bench.
code=0
output=$("$bin/tessera-bench" run first-result --quick --baseline rest.json) || code=$?
says "against the baseline:"
says "noise"
