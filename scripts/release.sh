#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Builds the files of a release from the current commit, and tries each of them. It publishes nothing.
#
#   sh scripts/release.sh DIRECTORY [PART]...       (all parts, if none is named)
#
#   wheel    the self-contained wheel for x86-64
#   site     the documentation, with the reference taken from that wheel
#   deb      the Debian package of the C library and the programs
#   aarch64  the wheel for AArch64, which is tried under QEMU
#
# The source distribution is always made, and all parts are built from it, which shows that it is
# complete. DIRECTORY must be outside the checkout. It receives the files and SHA256SUMS in `dist`,
# and a log for each part. A second run for the same commit skips the parts that have passed.
#
# The script needs Debian 12 on x86-64, and micromamba.

set -eu

fail()
{
    echo "release.sh: $1" >&2
    exit 2
}

part_sdist()
{
    rm -rf "$work/commit" "$source"
    mkdir "$work/commit" "$source"
    git -C "$checkout" archive "$commit" | tar -x -C "$work/commit"
    python3 -m venv "$work/tools"
    "$work/tools/bin/pip" install --quiet build twine
    "$work/tools/bin/python" -m build --sdist --outdir "$dist" "$work/commit"
    "$work/tools/bin/twine" check --strict "$dist"/tessera_array-*.tar.gz
    tar -xzf "$dist"/tessera_array-*.tar.gz -C "$source" --strip-components 1
}

collect_wheel()
{
    "$work/tools/bin/twine" check --strict "$source"/dist/*_"$1".whl
    cp "$source"/dist/*_"$1".whl "$dist"
}

part_wheel()
{
    sh "$source/scripts/wheel.sh"
    collect_wheel x86_64
}

part_aarch64()
{
    sh "$source/scripts/aarch64.sh"
    collect_wheel aarch64
}

part_site()
{
    cd "$source"
    sh scripts/install-deps.sh docs
    python3 -m venv "$work/site"
    "$work/site/bin/pip" install --quiet -r docs/requirements.txt "$dist"/*_x86_64.whl
    TESSERA_DOCS_PYTHON=$work/site/bin/python sh scripts/docs.sh
    tar -czf "$dist/tessera-docs-$(sed -n 's/^Version: //p' PKG-INFO).tar.gz" -C build/docs html
}

part_deb()
{
    cd "$source"
    sh scripts/install-deps.sh package
    cmake --preset release
    cmake --build --preset release
    sh tests/build/package.sh build/release cc "$dist"
}

run_part()
{
    [ ! -e "$work/$1.passed" ] || return 0
    start=$(date +%s)
    # In the condition of an if, set -e would have no effect on the function.
    "part_$1" >"$out/$1.log" 2>&1 &
    if ! wait "$!"; then
        tail -n 40 "$out/$1.log"
        echo "$1 FAILED; see $out/$1.log"
        exit 1
    fi
    touch "$work/$1.passed"
    echo "$1 ok, $(($(date +%s) - start)) s"
}

case ${1:--} in
-*) fail "usage: sh scripts/release.sh DIRECTORY [wheel] [site] [deb] [aarch64]" ;;
esac
checkout=$(realpath "$(dirname "$0")/..")
out=$(realpath -m "$1")
work=$out/work
source=$work/source
dist=$out/dist
shift
[ $# -gt 0 ] || set -- wheel site deb aarch64

for part; do
    command -v "part_$part" >/dev/null || fail "there is no part called $part"
done
case $out/ in
"$checkout"/*) fail "$out is inside the checkout" ;;
esac
command -v micromamba >/dev/null || fail "micromamba is not on PATH"
commit=$(git -C "$checkout" rev-parse HEAD)
git -C "$checkout" diff --quiet HEAD || fail "the checkout has changes that are not committed"
if [ -n "$(ls -A "$out" 2>/dev/null)" ] && [ "$(cat "$out/COMMIT" 2>/dev/null)" != "$commit" ]; then
    fail "$out is not empty, and does not hold a release of this commit"
fi

mkdir -p "$work" "$dist"
echo "$commit" >"$out/COMMIT"
cd "$work"
run_part sdist
for part; do
    [ "$part" != site ] || run_part wheel
    run_part "$part"
done
cd "$dist"
sha256sum tessera* >SHA256SUMS
echo "The files are in $dist:"
ls
