#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Compiles the example and the test of a language as a user does, without a warning, and runs them:
#
#   bindings.sh BUILD-DIRECTORY cpp|f90

set -eu

build=$1
language=$2
source=$(cd "$(dirname "$0")/../.." && pwd)
room=$(mktemp -d)
trap 'rm -rf "$room"' EXIT
cd "$room"

if [ "$language" = cpp ]; then
    set -- "${CXX:-g++}" -std=c++17 -Wall -Wextra -Wpedantic -Werror -I"$source/include"
else
    set -- gfortran -std=f2018 -Wall -Werror -fcheck=bounds
    "$@" -c "$build/tessera.f90"
    set -- "$@" tessera.o
fi
if [ "$language" = cpp ]; then
    "$@" -shared -fPIC "$source/tests/build/throwing_module.cpp" -o throwing_module.so
fi
for file in "$source"/examples/*."$language" "$source/tests/build/bindings.$language"; do
    "$@" "$file" -o program -L"$build/lib" -Wl,-rpath,"$build/lib" -ltessera
    ./program
done
