#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Every gate that a change has to pass, one line each, what each took, and a verdict:
#
#   scripts/check.sh [--long] [--resume] [GATE...]          (all gates, when none is named)
#
#   format   clang-format 22 would change nothing
#   tidy     the project's own rules, scripts/tidy.py
#   lint     clang-tidy 22 has no complaint; it looks again only at what has changed
#   skim     only when named: as lint, but only for what has changed since the commit in .ci/linted,
#            and the static analyzer follows fewer paths
#   python   ruff and mypy have no complaint (scripts/python-lint.sh)
#   workflows  actionlint has no complaint about .github/workflows; it needs micromamba
#   gcc      gcc builds everything, warnings are errors; scripts/test.sh --all passes
#   native   the C tests of units and of the interface pass with the kernels of this processor alone
#   thorough the other tests pass: all cases and seeds, old libraries, packaging and the site
#   files    random programs that read and write files give the results of Dask, 100 of each kind;
#            writes that are interrupted at each step leave the old data or a warning
#   programs 10,000 random programs, with --long 50,000, give the results of NumPy or Dask; the
#            variables TESSERA_FIRST_SEED and TESSERA_PROGRAMS select other seeds and another count
#   nfs      the scenarios of tests/nfs, the main job and some tests of files pass on three emulated
#            hosts that share NFS 3 and 4.2 (scripts/nfs-hosts.sh); it needs root on Debian for x86-64
#   direct   the Python tests that gcc runs under python -m tessera pass with a direct import
#   newest   the short Python suite passes on the newest Python of conda-forge, with the newest
#            libraries (scripts/python-releases.sh); it needs micromamba
#   nogil    the extensions leave the GIL of conda-forge's free-threaded Python off, and the tests
#            of threads, functions and workers pass there; it needs micromamba
#   cloud    only when named: private buckets on MinIO, Azurite and fake-gcs-server, in a network
#            namespace (scripts/cloud-servers.sh); it needs micromamba, npm and Go
#   clang    clang builds everything, warnings are errors
#   asan     all tests pass under AddressSanitizer and UndefinedBehaviorSanitizer
#   sanitize only when named: a short run under those sanitizers, of the parsers, the simulator and
#            some of the C interface
#   tsan     race, sim and the examples pass under ThreadSanitizer, with --long unit, api and cluster
#   sim      the simulator passes 1,000 seeds that the tests do not have, with --long 10,000
#   fuzz     the fuzz targets pass their corpus, with --long a minute each of new inputs
#   instructions  the scheduler's core and tile programs need no more instructions than before
#            (scripts/instructions.sh; its --update takes the counts of now as the new ones)
#   aarch64  with --long or when named: the build and the wheel for AArch64 pass their tests under QEMU,
#            with the bits of x86-64 (scripts/aarch64.sh, which needs micromamba)
#
# What a gate printed is in build/check/GATE.log; the end of it is shown when the gate fails. What a
# run has built serves the next one. --resume skips the gates that have already passed on exactly the
# same sources, so an interrupted run can continue.

set -eu

cd "$(dirname "$0")/.."
all_gates="format tidy lint python workflows gcc native thorough files programs nfs direct newest nogil clang asan tsan sim fuzz instructions"
logs=build/check
jobs=$(nproc)
seeds=1000
programs=10000
fuzz_seconds=0
resumes=
tsan_labels='race|sim|examples'

gate_format()
{
    # normal_mean.c stands in the README and in the header as it is.
    find bench engine examples include python scheduler tests worker -name '*.[ch]' \
        ! -name normal_mean.c -print0 |
        xargs -0 -r clang-format-22 --dry-run -Werror
}

gate_tidy()
{
    python3 scripts/tidy.py
}

gate_lint()
{
    cmake --preset clang
    python3 scripts/lint.py --jobs "$jobs" --slowest 5 build/clang
}

gate_skim()
{
    cmake --preset clang
    python3 scripts/lint.py --jobs "$jobs" --nodes 50000 --since "$(cat .ci/linted)" build/clang
}

gate_python()
{
    sh scripts/python-lint.sh
}

gate_workflows()
{
    [ -x build/actionlint/bin/actionlint ] ||
        micromamba create -q -y -p "$PWD/build/actionlint" --override-channels -c conda-forge actionlint
    build/actionlint/bin/actionlint .github/workflows/*.yml
}

# Configures and builds a preset.
build()
{
    cmake --preset "$1"
    cmake --build --preset "$1" -j "$jobs"
}

gate_gcc()
{
    sh scripts/test.sh --all
}

gate_native()
{
    sh scripts/install-deps.sh emulator
    cmake --preset test -B build/test-native -DTESSERA_KERNELS=native -DTESSERA_PYTHON=OFF
    cmake --build build/test-native -j "$jobs"
    ctest --test-dir build/test-native -j "$jobs" --output-on-failure -L 'unit|api|native' -LE thorough
}

gate_thorough()
{
    sh scripts/python-releases.sh oldest
    sh scripts/test-programs.sh
    build test
    ctest --preset thorough -j "$((jobs + 1))" --output-junit thorough.xml \
        --test-output-size-passed 1000000
    python3 scripts/skips.py build/test/thorough.xml
}

gate_files()
{
    cmake --preset test
    cmake --build --preset test -j "$jobs" --target python_package
    sh tests/python/run.sh --direct build/test differential/gate.py
}

gate_programs()
{
    cmake --preset test
    cmake --build --preset test -j "$jobs" --target python_package
    sh tests/python/run.sh --programs build/test gate --jobs "$jobs" \
        "${TESSERA_FIRST_SEED:-1000}" "${TESSERA_PROGRAMS:-$programs}"
}

gate_nfs()
{
    cmake --preset test
    cmake --build --preset test -j "$jobs" --target python_package
    sh tests/nfs/run.sh build/test
}

gate_direct()
{
    sh scripts/test-programs.sh
    build test
    (cd tests/python && find . -name 'test_*.py' | sort) |
        xargs -n 30 -P "$jobs" sh tests/python/run.sh --direct build/test -m "not thorough"
}

gate_newest()
{
    sh scripts/python-releases.sh newest
    cmake --preset test
    cmake --build --preset test -j "$jobs" --target python_package
    sh tests/python/run.sh --newest --direct build/test project/test_releases.py project/test_misfits.py
    sh tests/python/run.sh --newest build/test project/test_releases.py -k "not test_process"
}

gate_nogil()
{
    sh scripts/python-releases.sh free-threaded
    cmake --preset test -B build/nogil -DTESSERA_TESTS=OFF -DTESSERA_KERNELS=native \
        -DPython3_EXECUTABLE="$PWD/build/python-free-threaded/bin/python"
    cmake --build build/nogil -j "$jobs" --target python_package
    sh tests/python/run.sh --free-threaded --direct build/nogil \
        free_threaded.py runtime/test_many_threads.py graph/test_processes.py \
        array/functions/test_handover.py array/functions/test_ufunc_chunks.py \
        array/functions/test_outer_arrays.py array/functions/test_run_once.py \
        array/classes/test_shortcuts.py messages/test_mpi.py::test_sums_have_the_bits_of_rank_order \
        -k 'not same_as_with_dask'
}

gate_cloud()
{
    sh scripts/cloud-servers.sh
    cmake --preset test
    cmake --build --preset test -j "$jobs" --target python_package
    sh tests/python/run.sh --isolated --cloud build/test array/io/servers/isolated_clouds.py \
        compat/writers/test_worker_buckets.py
}

gate_clang()
{
    build clang
}

gate_asan()
{
    build asan
    ctest --preset asan
}

gate_sanitize()
{
    cmake --preset sanitize
    parsers=$(basename -s .c tests/fuzz/fuzz_*.c)
    # shellcheck disable=SC2086
    cmake --build --preset sanitize -j "$jobs" --target api_test_lifetime api_test_save sim_main $parsers
    ctest --preset sanitize -R '^(fuzz\..*|api\.(lifetime|save))$' -E seed_messages
    build/sanitize/tests/sim_main --seeds 1 10
}

gate_tsan()
{
    build tsan
    ctest --preset tsan -L "$tsan_labels"
}

gate_sim()
{
    build test
    build/test/tests/sim_main --seeds 1001 "$seeds"
}

gate_fuzz()
{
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

gate_instructions()
{
    sh scripts/instructions.sh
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
    echo "$seeds seeds, ${TESSERA_PROGRAMS:-$programs} programs from ${TESSERA_FIRST_SEED:-}"
}

gates=
for word in "$@"; do
    case $word in
    --long)
        seeds=10000
        programs=50000
        fuzz_seconds=60
        tsan_labels='race|sim|examples|api|cluster|unit'
        all_gates="$all_gates aarch64"
        ;;
    --resume) resumes=yes ;;
    aarch64 | cloud | sanitize | skim) gates="$gates $word" ;;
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
