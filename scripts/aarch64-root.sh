#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Unpacks Debian's arm64 packages into two directories, which the cross compiler and QEMU use as the
# root of the file system. Nothing is installed, and the system's apt state does not change.
#
#   build/aarch64/root          the libraries and headers to build with
#   build/aarch64/python/root   only those of C and C++, so that a wheel cannot rely on others
#
# Beside each, packages/ has the description and the list of files of every package.
# build/aarch64/python/conda gets Python from conda-forge.

set -eu

cd "$(dirname "$0")/.."

# apt for another architecture, which thinks that nothing is installed.
apt_of_root()
{
    apt-get -qq -o APT::Architecture=arm64 -o APT::Architectures=arm64 \
        -o Dir::State="$home/apt" -o Dir::State::status="$home/apt/status" \
        -o Dir::Cache="$home/apt/cache" -o APT::Sandbox::User= "$@"
}

lay_out()
{
    home=$PWD/$1
    root=$home/root
    shift
    [ "$(cat "$home/laid-out" 2>/dev/null)" != "$*" ] || return 0
    rm -rf "$root" "$home/packages" "$home/laid-out"
    mkdir -p "$home/apt/lists/partial" "$home/apt/cache/archives/partial" "$home/packages" "$root"
    : >"$home/apt/status"
    apt_of_root update
    apt_of_root autoclean
    apt_of_root install -y --download-only --no-install-recommends "$@"
    for package in "$home"/apt/cache/archives/*.deb; do
        record=$home/packages/$(dpkg-deb --field "$package" Package)
        dpkg-deb --field "$package" >"$record.control"
        dpkg-deb --vextract "$package" "$root" >"$record.list"
    done
    # A link to a place in the system means the one in this root.
    find "$root" -type l -lname '/*' | while read -r link; do
        ln -sfn "$root$(readlink "$link")" "$link"
    done
    echo "$*" >"$home/laid-out"
}

lay_out build/aarch64 libgcc-12-dev libc6-dev libzmq3-dev libczmq-dev libopenblas-pthread-dev libsleef-dev \
    libjansson-dev libzstd-dev libblosc-dev liblz4-dev libdeflate-dev libbz2-dev liblzma-dev \
    zlib1g-dev liblzf-dev libcurl4-openssl-dev libhdf5-dev libzip-dev libxxhash-dev liblapacke-dev \
    libmicrohttpd-dev libssl-dev libtiff-dev libutf8proc-dev libdlpack-dev libexpat1-dev
# Installing the package would choose this OpenBLAS among the alternatives.
for file in libopenblas.so.0 libopenblas.a; do
    ln -sfn "openblas-pthread/$file" "$root/usr/lib/aarch64-linux-gnu/$file"
done

lay_out build/aarch64/python libstdc++6 zlib1g
[ -e build/aarch64/python/conda/bin/python ] ||
    micromamba create --quiet --yes --platform linux-aarch64 --prefix "$PWD/build/aarch64/python/conda" \
        --override-channels --channel conda-forge python=3.14
