#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Makes the Debian package of a build, and looks whether it asks for what its programs load and has
# what users need. The library of the package runs a program:
#
#   package.sh BUILD-DIRECTORY C-COMPILER [DIRECTORY]
#
# If DIRECTORY is given, a package that passes is copied there.

set -eu

build=$1
cc=$2
source=$(cd "$(dirname "$0")/../.." && pwd)
room=$(mktemp -d)
trap 'rm -rf "$room"' EXIT

cpack --config "$build/CPackConfig.cmake" -B "$room/made" >"$room/log" || {
    cat "$room/log"
    exit 1
}
package=$(find "$room/made" -maxdepth 1 -name 'tessera_*.deb')
depends=$(dpkg-deb --field "$package" Depends)
for wanted in libc6 libzmq5 libopenblas0 libjansson4 libsleef3 libxxhash0 libhdf5- libzip zlib1g \
    libexpat1; do
    case $depends in
    *$wanted*) ;;
    *)
        echo "package.sh: the package does not depend on $wanted: $depends"
        exit 1
        ;;
    esac
done

dpkg-deb --extract "$package" "$room/root"
for file in bin/tessera-bench bin/tessera-scheduler bin/tessera-worker include/tessera.h \
    share/man/man1/tessera-bench.1 share/man/man1/tessera-worker.1; do
    test -s "$room/root/usr/$file" || {
        echo "package.sh: the package lacks $file"
        exit 1
    }
done
"$cc" "$source/examples/normal_mean.c" -I "$room/root/usr/include" -L "$room/root/usr/lib" -ltessera \
    -o "$room/normal_mean"
LD_LIBRARY_PATH=$room/root/usr/lib "$room/normal_mean"
[ $# -lt 3 ] || cp "$package" "$3"
