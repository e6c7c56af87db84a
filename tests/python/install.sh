#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Installs the package as a user does, without any network, into an environment of its own: from a
# source distribution, and then in editable mode. To save time, the object files of a build tree
# are copied instead of compiled again:
#
#   install.sh BUILD-DIRECTORY

set -eu

source=$(cd "$(dirname "$0")/../.." && pwd)
shared=$source/build/python-env
[ -x "$shared/bin/python" ] || exit 77
room=$(mktemp -d)
trap 'rm -rf "$room"' EXIT

cat >"$room/compile" <<END
#!/bin/sh
for word; do
    [ "\$previous" != -o ] || object=\$word
    previous=\$word
done
# The package has a shorter list of benchmarks.
case \$object in */bench_suites.c.o) exec "\$@" ;; esac
cp "$1/\$object" "\$object" 2>/dev/null || exec "\$@"
END
chmod +x "$room/compile"

# NumPy, pip and scikit-build-core come from the environment of the tests.
"$shared/bin/python" -m venv --without-pip "$room/env"
"$shared/bin/python" -c 'import numpy; print(numpy.__path__[0].removesuffix("/numpy"))' \
    >"$(echo "$room"/env/lib/python3*/site-packages)/shared.pth"
python=$room/env/bin/python

install_and_run()
{
    "$python" -m pip install --quiet --no-index --no-build-isolation --disable-pip-version-check \
        --config-settings build-dir="$room/build" \
        --config-settings cmake.define.CMAKE_C_COMPILER_LAUNCHER="$room/compile" "$@"
    "$python" "$source/examples/normal_mean.py"
    for program in tessera tessera-bench tessera-scheduler tessera-store tessera-worker; do
        "$room/env/bin/$program" --version
    done
}

cd "$source"
"$python" -c 'import sys, scikit_build_core.build as backend; backend.build_sdist(sys.argv[1])' "$room"
cd "$room"
mkdir sdist
tar -xzf tessera_array-*.tar.gz -C sdist --strip-components 1
test ! -e sdist/build

install_and_run ./sdist
"$python" "$source/tests/python/installed.py"
PATH=/nowhere "$room/env/bin/tessera-bench" run --quick --repeat 1 --threads 1 | grep SPEED-UP
test -s "$room/env/share/man/man1/tessera-bench.1"
install_and_run --editable ./sdist
echo "EDITED = True" >>sdist/python/tessera/config.py
"$python" -c 'from tessera.config import EDITED'
