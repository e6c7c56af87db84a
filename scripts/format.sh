#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Formats every C file. With --check, it changes nothing, and fails if a file is not formatted.

set -eu

cd "$(dirname "$0")/.."
case ${1:-} in
--check) set -- --dry-run -Werror ;;
*) set -- -i ;;
esac
# normal_mean.c stands in the README and in the header as it is.
find bench engine examples include python scheduler tests worker -name '*.[ch]' \
    ! -name normal_mean.c -print0 |
    xargs -0 -r clang-format-22 "$@"
