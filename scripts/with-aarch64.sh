#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Runs a command so that it and its children can start AArch64 programs, with the libraries in ROOT:
#
#   scripts/with-aarch64.sh ROOT COMMAND [ARGUMENT]...
#
# QEMU is registered only in a new user namespace, which needs Linux 6.7. The command gets a network
# that has only loopback. The libraries are laid over /usr/lib there, because QEMU's own option -L
# would also redirect a program that opens the directory /.

set -eu

# The default processor has features that are slow to emulate, and that Tessera does not use.
export QEMU_CPU=neoverse-n1
# The rule matches an executable or a shared object (2 or 3) for the ELF machine 0xb7. P keeps argv[0].
rule=":aarch64:M:16:\\x02\\x00\\xb7\\x00:\\xfe\\xff\\xff\\xff:$(command -v qemu-aarch64):P"
# The command must not appear to be root, whose privileges it lacks there.
user=$(id -u)
[ "$user" != 0 ] || user=65534
root=$1
shift
# shellcheck disable=SC2016
exec unshare --map-root-user --mount --net sh -ec '
    ip link set lo up
    mount -t binfmt_misc none /proc/sys/fs/binfmt_misc
    printf %s "$0" >/proc/sys/fs/binfmt_misc/register
    mount -t overlay -o "lowerdir=/usr/lib:$1/lib:$1/usr/lib" none /usr/lib
    shift
    exec "$@"' "$rule" "$root" unshare --map-user="$user" --map-group="$user" "$@"
