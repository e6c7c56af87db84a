#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Installs the Debian 12 packages that the groups named on the command line need:
#
#   sh scripts/install-deps.sh [build] [python] [test] [check] [aarch64] [docs] [bench] (build, when none is named)
#
# Only packages that are missing are installed; when none is, nothing runs and no rights are
# needed. Otherwise apt-get runs directly as root, and through sudo as anybody else.
#
# It installs nothing on other systems, in a conda environment that has the libraries, or without
# the right to. It then only names the packages and succeeds, and CMake reports what is missing.

set -eu

# Generated code needs g++ and Xbyak. The tests of headers and bindings need g++ and gfortran.
packages_of()
{
    case $1 in
    build)
        echo gcc libc6-dev cmake ninja-build pkg-config libzmq3-dev libczmq-dev \
            libopenblas-dev liblapacke-dev libsleef-dev libjansson-dev libxxhash-dev libmicrohttpd-dev
        echo libzstd-dev libblosc-dev liblz4-dev libdeflate-dev libbz2-dev liblzma-dev zlib1g-dev \
            liblzf-dev libcurl4-openssl-dev libhdf5-dev libzip-dev libssl-dev libutf8proc-dev \
            libtiff-dev
        [ "$(uname -m)" != x86_64 ] || echo g++ libxbyak-dev
        ;;
    python)
        packages_of build
        echo python3-dev python3-venv
        ;;
    test)
        packages_of python
        echo ccache g++ gfortran make dpkg-dev file libcriterion-dev python3-numpy python3-cloudpickle
        echo python3-yaml hdf5-filter-plugin openssl iproute2 graphviz openmpi-bin redis-server tzdata
        echo libdlpack-dev netcdf-bin cdo
        ;;
    check)
        packages_of test
        echo clang clang-tidy clang-format libclang-rt-14-dev valgrind chromium doxygen
        ;;
    aarch64)
        packages_of test
        echo gcc-aarch64-linux-gnu qemu-user
        ;;
    docs)
        packages_of python
        echo doxygen
        ;;
    bench)
        packages_of python
        echo cdo openmpi-bin redis-server
        ;;
    *)
        echo "install-deps.sh: no group is called $1; there are build, python, test, check, aarch64, docs, bench" >&2
        exit 2
        ;;
    esac
}

is_installed()
{
    dpkg -s "$1" 2>/dev/null | grep -q '^Status: install ok installed'
}

as_root()
{
    if [ "$(id -u)" -eq 0 ]; then
        DEBIAN_FRONTEND=noninteractive "$@"
    else
        sudo DEBIAN_FRONTEND=noninteractive "$@"
    fi
}

go_on()
{
    echo "install-deps.sh: $1, so nothing is installed. On Debian 12 it would install:" >&2
    # shellcheck disable=SC2086
    echo $2 | fold -s -w 96 | sed 's/^/    /' >&2
    exit 0
}

wanted=$(for group in "${@:-build}"; do packages_of "$group" || exit; done)
if [ -e "${CONDA_PREFIX:-/nonexistent}/lib/pkgconfig/sleef.pc" ]; then
    exit 0
fi
if ! command -v dpkg >/dev/null || ! command -v apt-get >/dev/null; then
    go_on "this is not a Debian system" "$wanted"
fi
missing=
for package in $wanted; do
    case " $missing " in
    *" $package "*) ;;
    *) is_installed "$package" || missing="$missing $package" ;;
    esac
done
if [ -z "$missing" ]; then
    exit 0
fi

if [ "$(id -u)" -ne 0 ] && ! command -v sudo >/dev/null; then
    go_on "you are not root and there is no sudo" "$missing"
fi

echo "installing:$missing"
# The list is split into words on purpose.
# shellcheck disable=SC2086
if as_root apt-get update -q && as_root apt-get install -y -q --no-install-recommends $missing; then
    exit 0
fi
# A system that derives from Debian may have the same libraries under other names.
if [ "$(id -u)" -eq 0 ] && grep -q '^VERSION_CODENAME=bookworm' /etc/os-release; then
    exit 1
fi
go_on "apt-get has failed" "$missing"
