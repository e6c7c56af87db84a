#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Builds everything for AArch64 and runs the tests of the layers that compute under qemu-user:
#
#   scripts/aarch64.sh [TESTS]       (a regular expression of ctest; without it, those listed below)
#
# The cross compiler and QEMU are installed if they are missing, and the libraries come from
# aarch64-root.sh. Criterion's runner does not work under QEMU, so tests/plain takes its place.

set -eu

cd "$(dirname "$0")/.."
unit='angle|arena|buf|checksum|dtype|geometry|grid|index_map|kernel_.*|exec_.*|map|op|program.*|table|vec'
api='complex|copy_to|dlpack|fft|floats|half|ndimage|random|scan|sort|store'
tests=${1:-"^(unit[.]($unit)|api[.]($api))\$"}
home=$PWD/build/aarch64
root=$home/root

sh scripts/install-deps.sh aarch64
sh scripts/aarch64-root.sh

cmake -S . -B "$home/build" -G Ninja -DCMAKE_BUILD_TYPE=Release -DTESSERA_WERROR=ON \
    -DCMAKE_TOOLCHAIN_FILE=cmake/aarch64.cmake -DTESSERA_ROOT="$root" -DTESSERA_PLAIN_TESTS=ON \
    -DCMAKE_C_FLAGS_RELEASE="-O2 -DNDEBUG"
cmake --build "$home/build" -j "$(nproc)"
sh scripts/with-aarch64.sh "$root" \
    ctest --test-dir "$home/build" --output-on-failure -j "$(nproc)" -R "$tests"
