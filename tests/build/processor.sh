#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# On an emulated processor without AVX2, a build for a newer processor must stop with advice, and not
# with an illegal instruction:
#
#   processor.sh BUILD-DIRECTORY

set -eu

room=$(mktemp -d)
trap 'rm -rf "$room"' EXIT

expect_refusal()
{
    status=0
    timeout 60 qemu-x86_64 -cpu Nehalem "$@" >"$room/output" 2>&1 || status=$?
    cat "$room/output"
    [ "$status" -eq 1 ] && grep -q 'build it with TESSERA_KERNELS=all' "$room/output"
}

expect_refusal "$1/examples/normal_mean"
expect_refusal "$1/bin/tessera-worker" --no-nanny "ipc://$room/scheduler"
