# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh
#
# For scripts that build Tessera. They source this file in the root of the checkout, and call:
#
#   need_dependencies GROUP COMMAND...
#
# The function returns if the system has that group of scripts/install-deps.sh, or can install it.
# Otherwise it creates build/conda-env from environment.yml, and runs COMMAND in that environment in
# place of the calling script. Without a conda tool, it stops and says what to install.

# Shells that have been set up for conda have a function of that name, which scripts do not inherit.
find_conda()
{
    for tool in micromamba "${CONDA_EXE:-conda}" "${MAMBA_EXE:-mamba}"; do
        command -v "$tool" && return
    done
}

conda_packages()
{
    case $1 in
    test | check) cat environment.yml tests/environment.yml ;;
    *) cat environment.yml ;;
    esac | awk -v machine="$(uname -m)" '
        /^[a-z]/ { section = $1 }
        /only for x86-64/ && machine != "x86_64" { next }
        section == "dependencies:" && sub(/^ *- /, "") { sub(/ *#.*/, ""); print }'
}

# Adds packages to the environment, unless it has them all from an earlier run.
update_conda_environment()
{
    mkdir -p build
    conda_packages "$1" >"$conda_env.txt"
    verb=create
    if [ -e "$conda_env/installed.txt" ]; then
        grep -qvxFf "$conda_env/installed.txt" "$conda_env.txt" || return 0
        verb=install
    fi
    "$conda" $verb --quiet --yes --prefix "$conda_env" --override-channels --channel conda-forge \
        --file "$conda_env.txt"
    cat "$conda_env.txt" >>"$conda_env/installed.txt"
}

need_dependencies()
{
    conda_env=$PWD/build/conda-env
    [ "${CONDA_PREFIX:-}" != "$conda_env" ] || return 0
    # A checkout stays with conda, because its build trees refer to the environment.
    if [ ! -e "$conda_env/installed.txt" ]; then
        sh scripts/install-deps.sh "$1" && return
        [ $? -eq 3 ] && find_conda >/dev/null || exit 1
    fi
    if ! conda=$(find_conda); then
        echo "This checkout was built with conda, which is not on PATH. To start anew, remove build/." >&2
        exit 1
    fi
    echo "Found $conda, so the dependencies come from conda-forge. They are kept in $conda_env."
    update_conda_environment "$1"
    shift
    case $conda in
    */conda) exec "$conda" run --no-capture-output --prefix "$conda_env" "$@" ;;
    *) exec "$conda" run --prefix "$conda_env" "$@" ;;
    esac
}
