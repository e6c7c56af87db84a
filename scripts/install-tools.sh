#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Installs GCC, CMake and Python from conda-forge, for use with Debian's libraries. It needs micromamba.
#
#   sh scripts/install-tools.sh DIRECTORY && export PATH=DIRECTORY/bin:$PATH
#
# Each tool has a prefix of its own, so that the compiler finds none of conda-forge's libraries.

set -eu

create()
{
    name=$1
    shift
    micromamba create -q -y --override-channels -c conda-forge -p "$tools/$name" "$@"
}

# Makes the command $1 from the compiler $2, which would otherwise use conda-forge's C library.
wrap()
{
    cat >"$tools/bin/$1" <<END
#!/bin/sh
exec "$tools/gcc/bin/$machine-conda-linux-gnu-$2" --sysroot=/ \\
    -idirafter /usr/include/$machine-linux-gnu -B/usr/lib/$machine-linux-gnu "\$@"
END
    chmod +x "$tools/bin/$1"
}

tools=$(realpath -m "${1:?usage: sh scripts/install-tools.sh DIRECTORY}")
machine=$(uname -m)
platform=linux-$(echo "$machine" | sed s/x86_64/64/)
create gcc "gcc_impl_$platform=16" "gxx_impl_$platform=16"
create cmake 'cmake>=4.4'
create python python=3.14 pip

mkdir -p "$tools/bin"
wrap cc gcc
wrap gcc gcc
wrap c++ g++
wrap g++ g++
for program in cmake/bin/cmake cmake/bin/cpack cmake/bin/ctest python/bin/python3 python/bin/python3.14; do
    ln -sf "$tools/$program" "$tools/bin"
done
