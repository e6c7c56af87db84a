#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Checks that the tools are on PATH, and installs the Debian packages of the named groups:
#
#   sh scripts/install-deps.sh [GROUP]...
#
#   build         the library and the programs (the default)
#   python        the Python package
#   test          the quick tests of scripts/test.sh
#   check         all ordinary tests, and the checks of the sources
#   integrations  the tests that need a browser, MPI, Redis, Valgrind or Doxygen, and the fuzzers
#   aarch64, emulator, package, docs, bench      the scripts of those subjects
#
# The tools are never installed. CC, CXX and PYTHON name others than cc, c++ and python3.
# Missing packages need root or sudo. An active conda environment that was made from environment.yml
# takes the place of all packages.

set -eu

fail()
{
    printf '%s\n' "$@" >&2
    exit 1
}

packages_of()
{
    case $1 in
    build | python)
        echo binutils libc6-dev ninja-build pkgconf libblosc-dev libbz2-dev libcurl4-openssl-dev \
            libczmq-dev libdeflate-dev libexpat1-dev libhdf5-dev libjansson-dev liblapacke-dev \
            liblz4-dev liblzf-dev liblzma-dev libmicrohttpd-dev libopenblas-dev libsleef-dev \
            libssl-dev libtiff-dev libutf8proc-dev libxxhash-dev libzip-dev libzmq3-dev libzstd-dev \
            zlib1g-dev
        [ "$(uname -m)" != x86_64 ] || echo libxbyak-dev
        ;;
    test)
        packages_of build
        echo ccache gfortran hdf5-filter-plugin libcriterion-dev libdlpack-dev netcdf-bin openssl tzdata
        ;;
    check)
        packages_of test
        echo cdo clang-22 clang-format-22 clang-tidy-22 dpkg-dev file git graphviz iproute2 make procps
        ;;
    integrations)
        packages_of check
        echo chromium doxygen libclang-rt-22-dev openmpi-bin redis-server valgrind
        ;;
    aarch64) echo clang-22 iproute2 lld-22 llvm-22 pkgconf qemu-user ;;
    emulator) echo qemu-user ;;
    package) packages_of build && echo dpkg-dev file ;;
    docs) packages_of build && echo doxygen ;;
    bench) packages_of build && echo cdo openmpi-bin redis-server ;;
    *) fail "install-deps.sh: no group is called $1" ;;
    esac
}

# The first argument is a language, and the second a command that may have several words.
is_current_compiler()
{
    printf '#if __GNUC__ < 16 && __clang_major__ < 22\n#error\n#endif\n' | $2 -E -x "$1" -
}

is_current_cmake()
{
    printf 'cmake version 4.4\n%s\n' "$(cmake --version | head -n 1)" | sort -C -V
}

is_current_python()
{
    "$1" -c 'import sys; sys.exit(sys.version_info < (3, 14))'
}

# Prints a line about the tool $1, which the command $2 should be, unless the test after it passes.
need()
{
    tool=$1 command=$2
    shift 2
    "$@" >/dev/null 2>&1 && return
    found=$($command --version 2>/dev/null | head -n 1)
    echo "    $tool ($command is ${found:-not on PATH})"
}

missing_tools()
{
    need "GCC 16 or Clang 22" "${CC:-cc}" is_current_compiler c "${CC:-cc}"
    need "G++ 16 or Clang++ 22" "${CXX:-c++}" is_current_compiler c++ "${CXX:-c++}"
    need "CMake 4.4" cmake is_current_cmake
    case " $* " in
    *" test "* | *" check "* | *" integrations "* | *" bench "*)
        version=$(cat "$(dirname "$0")/../.python-version")
        need "Python $version, for the libraries of the tests" "python$version" "python$version" -V
        ;;
    *" python "* | *" docs "*)
        need "Python 3.14 or later" "${PYTHON:-python3}" is_current_python "${PYTHON:-python3}"
        ;;
    esac
}

as_root()
{
    if [ "$(id -u)" -eq 0 ]; then
        DEBIAN_FRONTEND=noninteractive "$@"
    else
        sudo DEBIAN_FRONTEND=noninteractive "$@"
    fi
}

conda="    conda env create -f environment.yml && conda activate tessera"
[ $# -gt 0 ] || set -- build
wanted=$(for group; do packages_of "$group"; done)
tools=$(missing_tools "$@")
[ -z "$tools" ] || fail "Tessera needs these tools:" "$tools" \
    "One way to get them is conda-forge, which also has the libraries and needs no root:" "$conda" \
    "For the tests, add: conda env update -f tests/environment.yml"

if [ -e "${CONDA_PREFIX:-/nonexistent}/lib/pkgconfig/sleef.pc" ]; then
    exit 0
fi
if ! command -v apt-get >/dev/null; then
    echo "This system has no apt, so install the libraries yourself (docs/start/install.md)." >&2
    echo "CMake will name any that is missing." >&2
    exit 0
fi

installed=$(dpkg-query -W -f '${db:Status-Status} ${Package}\n' | sed -n 's/^installed //p')
missing=$(echo "$wanted" | tr ' ' '\n' | sort -u | grep -vxF "$installed" | tr '\n' ' ')
[ -n "$missing" ] || exit 0
echo "Installing $missing"
# The names are words. An index that cannot be updated need not hold any of them.
# shellcheck disable=SC2086
{
    as_root apt-get update -q || true
    as_root apt-get -o DPkg::Lock::Timeout=300 install -y -q --no-install-recommends $missing
} || fail "The packages could not be installed. As root, run:" "    apt-get install $missing" \
    "Or take the libraries from conda-forge, which needs no root:" "$conda"
