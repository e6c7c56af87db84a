#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Runs all checks of the project, or the gates that are named:
#
#   sh scripts/check.sh [--long] [--resume] [--since COMMIT] [GATE]...
#
#   sources       clang-format, the rules of scripts/tidy.py, ruff and mypy
#   lint          clang-tidy
#   tests         scripts/test.sh --all
#   integrations  the tests that need Chromium, Helm, MinIO, Open MPI or Redis, and actionlint
#   thorough      the slow tests, those of libraries with a direct import, packaging, the site, and
#                 the C tests with the kernels of this processor alone
#   files         random programs on files against Dask, and writes that are interrupted at each step
#   programs      10,000 random programs against NumPy and Dask; TESSERA_FIRST_SEED and
#                 TESSERA_PROGRAMS select other seeds and another count
#   nfs           tests/nfs on three emulated hosts; needs root
#   pythons       a short suite on the newest Python and libraries, and on a free-threaded Python
#   clang         Clang builds everything, and the fuzz targets pass their corpus under libFuzzer
#   asan          the tests under AddressSanitizer and UndefinedBehaviorSanitizer
#   tsan          the tests of races, the simulator and the examples under ThreadSanitizer
#   instructions  the counts of scripts/instructions.sh have not grown
#
# These run only when they are named:
#
#   sanitize      a short run under the sanitizers of `asan`, for .ci/run
#   cloud         private buckets on MinIO, Azurite and fake-gcs-server; needs npm and Go
#   aarch64       the build and the wheel for AArch64 under QEMU; --long includes it
#
# --long    runs more seeds and programs, an error in every step of a write, more paths of the static
#           analyzer, more tests under ThreadSanitizer, and a minute of fuzzing for each target.
# --resume  skips the gates that have passed on exactly the same sources.
# --since   limits `lint` and `integrations` to what has changed since a commit.
#
# The output of a gate is in build/check/GATE.log, and its end is shown if the gate fails.

set -eu

cd "$(dirname "$0")/.."
all_gates="sources lint tests integrations thorough files programs nfs pythons clang asan tsan instructions"
logs=build/check
jobs=$(nproc)
seeds=0
programs=10000
fuzz_seconds=0
nodes=50000
resumes=
since=
tsan_labels='race|sim|examples'

# Configures a preset, and builds the targets that follow, or all.
build()
{
    preset=$1
    shift
    cmake --preset "$preset"
    cmake --build --preset "$preset" -j "$jobs" --target "${@:-all}"
}

gate_sources()
{
    sh scripts/format.sh --check
    python3 scripts/tidy.py
    build/python-env/bin/ruff check .
    build/python-env/bin/ruff format --check python tests/python tests/nfs
    build/python-env/bin/mypy
}

gate_lint()
{
    cmake --preset clang
    python3 scripts/lint.py --jobs "$jobs" ${nodes:+--nodes "$nodes"} ${since:+--since "$since"} build/clang
}

gate_tests()
{
    sh scripts/test.sh --all --output-junit report.xml --test-output-size-passed 1000000
    python3 scripts/skips.py build/test/report.xml
}

install_integrations()
{
    sh scripts/install-deps.sh integrations
    sh scripts/test-programs.sh
}

gate_integrations()
{
    names=$(python3 scripts/integrations.py ${since:+"$since"})
    echo "integrations:" ${names:-none}
    [ -n "$names" ] || return 0
    install_integrations
    case $names in
    *workflows*) build/test-programs/bin/actionlint .github/workflows/*.yml ;;
    esac
    [ "$names" != workflows ] || return 0

    build test python_package
    marks=$(echo "$names" | grep -vx workflows | paste -s -d '|' - | sed 's/|/ or /g')
    sh tests/python/run.sh build/test -n "$jobs" -m "($marks) and not thorough"
}

gate_thorough()
{
    install_integrations
    sh scripts/install-deps.sh emulator
    build quick
    ctest --test-dir build/test -j "$jobs" --output-on-failure -L 'unit|api|native' -LE thorough
    build test
    ctest --preset thorough -j "$((jobs + 1))" --output-junit thorough.xml \
        --test-output-size-passed 1000000
    python3 scripts/skips.py build/test/thorough.xml
    [ "$seeds" -eq 0 ] || build/test/tests/sim_main --seeds 2001 "$seeds"
}

gate_files()
{
    build test python_package
    sh tests/python/run.sh --direct build/test -n "$jobs" --dist load differential/gate.py
}

gate_programs()
{
    build test python_package
    sh tests/python/run.sh --programs build/test gate --jobs "$jobs" \
        "${TESSERA_FIRST_SEED:-1000}" "${TESSERA_PROGRAMS:-$programs}"
}

gate_nfs()
{
    build test python_package
    sh tests/nfs/run.sh build/test
}

gate_pythons()
{
    sh scripts/python-releases.sh newest
    build test python_package
    sh tests/python/run.sh --newest --direct build/test project/test_releases.py project/test_misfits.py
    sh tests/python/run.sh --newest build/test project/test_releases.py -k "not test_process"

    sh scripts/python-releases.sh free-threaded
    cmake --preset quick -B build/nogil -DPython3_EXECUTABLE="$PWD/build/python-free-threaded/bin/python"
    cmake --build build/nogil -j "$jobs" --target python_package
    sh tests/python/run.sh --free-threaded --direct build/nogil \
        free_threaded.py runtime/test_many_threads.py graph/test_processes.py \
        array/functions/test_handover.py array/functions/test_ufunc_chunks.py \
        array/functions/test_outer_arrays.py array/functions/test_run_once.py \
        array/classes/test_shortcuts.py messages/test_mpi.py::test_sums_have_the_bits_of_rank_order \
        -k 'not same_as_with_dask'
}

gate_clang()
{
    install_integrations
    build clang
    build fuzz
    ctest --preset fuzz -L fuzz
    [ "$fuzz_seconds" -gt 0 ] || return 0
    for target in build/fuzz/tests/fuzz_*; do
        name=$(basename "$target")
        mkdir -p "build/fuzz/new/$name"
        (cd build/fuzz && "../../$target" -max_total_time="$fuzz_seconds" "new/$name" \
            "../../tests/fuzz/corpus/$name")
    done
}

gate_asan()
{
    build asan
    ctest --preset asan -j "$((jobs + 1))"
}

gate_tsan()
{
    build tsan
    ctest --preset tsan -j "$jobs" -L "$tsan_labels"
}

gate_instructions()
{
    install_integrations
    sh scripts/instructions.sh
}

gate_sanitize()
{
    # shellcheck disable=SC2046
    build sanitize api_test_lifetime api_test_save sim_main $(basename -s .c tests/fuzz/fuzz_*.c)
    ctest --preset sanitize -R '^(fuzz\..*|api\.(lifetime|save))$' -E seed_messages
    build/sanitize/tests/sim_main --seeds 1 10
}

gate_cloud()
{
    sh scripts/cloud-servers.sh
    build test python_package
    sh tests/python/run.sh --isolated --cloud build/test array/io/servers/isolated_clouds.py \
        compat/writers/test_worker_buckets.py
}

gate_aarch64()
{
    sh scripts/aarch64.sh
}

# Identifies the sources, including changes that are not committed, and the depth of the checks.
# It fails outside a Git repository.
print_state()
{
    git rev-parse 'HEAD^{tree}' 2>/dev/null || return
    git diff --binary HEAD | sha256sum
    git ls-files -z --others --exclude-standard | xargs -0 -r sha256sum --
    echo "$seeds seeds, ${TESSERA_PROGRAMS:-$programs} programs from ${TESSERA_FIRST_SEED:-}, since $since"
}

gates=
while [ $# -gt 0 ]; do
    word=$1
    shift
    case $word in
    --long)
        seeds=10000
        programs=50000
        fuzz_seconds=60
        nodes=
        export TESSERA_FAILURES=1000
        tsan_labels='race|sim|examples|api|cluster|unit'
        all_gates="$all_gates aarch64"
        ;;
    --resume) resumes=yes ;;
    --since)
        since=${1:?check.sh: --since needs a commit}
        shift
        ;;
    aarch64 | cloud | sanitize) gates="$gates $word" ;;
    *)
        case " $all_gates " in
        *" $word "*) gates="$gates $word" ;;
        *)
            echo "check.sh: no gate is called $word; there are: $all_gates" >&2
            exit 2
            ;;
        esac
        ;;
    esac
done

sh scripts/install-deps.sh check
sh scripts/python-env.sh
mkdir -p "$logs"
failed=
times=
count=0
begin=$(date +%s)
for gate in ${gates:-$all_gates}; do
    count=$((count + 1))
    state=$(print_state) || state=unknown
    if [ -n "$resumes" ] && [ "$state" = "$(cat "$logs/$gate.passed" 2>/dev/null)" ]; then
        echo "$gate ok, in an earlier run"
        continue
    fi
    rm -f "$logs/$gate.passed"
    start=$(date +%s)
    # A process of its own: set -e has no effect inside the condition of an if.
    ( set -e; "gate_$gate" ) >"$logs/$gate.log" 2>&1 &
    if wait "$!"; then
        verdict=ok
        [ "$state" != "$(print_state)" ] || echo "$state" >"$logs/$gate.passed"
    else
        verdict=FAILED
        failed="$failed $gate"
        tail -n 40 "$logs/$gate.log" | sed 's/^/    /'
    fi
    seconds=$(($(date +%s) - start))
    echo "$gate $verdict, $seconds s"
    times="$times $gate $seconds,"
done

echo "check: seconds:${times%,}"
if [ -n "$failed" ]; then
    echo "check: FAILED:$failed"
    exit 1
fi
echo "check: ok, $count gates in $(($(date +%s) - begin)) s"
