#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Starts clusters under the real mpirun, Slurm and sshd, lends the ranks of an MPI program, and has
# the files of examples/deploy/ checked by their own tools. What is not installed is said and left out. As root:
#
#   sh scripts/launchers.sh BUILD-DIRECTORY [PYTHON]
#
# With PYTHON, it also runs Dask's launchers. That is the absolute path of an interpreter in which tessera,
# distributed, dask-jobqueue, dask-mpi and asyncssh are installed.
#
# Debian's packages: openmpi-bin, libopenmpi-dev; slurm-wlm, munge;
# openssh-server; systemd; iproute2. All runs in namespaces of
# its own, so the servers are reached by nothing else and end with the script.

set -eu

if [ $$ -ne 1 ]; then
    exec unshare --net --uts --pid --fork --kill-child --mount-proc sh "$0" "$@"
fi
build=$(cd "${1:?the build directory}" && pwd)
source=$(cd "$(dirname "$0")/.." && pwd)
deploy=$source/examples/deploy
room=$(mktemp -d)
trap 'rm -rf "$room"' EXIT
cd "$room"
export XDG_RUNTIME_DIR="$room" TMPDIR="$room"
hostname localhost
ip link set lo up
# Open MPI needs more than loopback; this cable leads nowhere.
ip link add here up type veth peer name there
ip link set there up
ip address add 192.0.2.1/24 dev here

has()
{
    command -v "$1" >/dev/null || {
        echo "$1: not installed"
        return 1
    }
}

launch_by()
{
    name=$1
    shift
    example=$build/examples/there_and_back
    timeout 120 "$@" -n 4 "$build/bin/tessera-worker" --mpi --nthreads 1 --log-level error -- \
        sh -c "'$example' 1 & '$example' 0; wait; '$build/bin/tessera' status" >said
    grep -q 'the sum ends with 2999997' said
    grep -q 'workers    3 ' said
    echo "$name: ok"
}

if has mpirun; then
    launch_by mpirun mpirun --allow-run-as-root --oversubscribe --bind-to none
fi
has_mpi_header()
{
    echo '#include <mpi.h>' >header.c
    mpicc -E header.c >/dev/null 2>&1 || {
        echo "mpi.h: not installed"
        return 1
    }
}

if has mpicc && has_mpi_header; then
    mpicc -Wall -Werror -I "$source/include" "$source/examples/mpi/lend.c" -L "$build/lib" -ltessera \
        -Wl,-rpath,"$build/lib" -o lend
    timeout 120 mpirun --allow-run-as-root --oversubscribe --bind-to none -n 4 \
        "$build/bin/tessera" launch --all-ranks -- ./lend >said 2>logged
    grep -q 'step 1: the mean is 3$' said
    grep -q 'worker joined' logged
    echo "lent ranks: ok"
fi
if has systemd-analyze; then
    for unit in "$deploy"/*.service; do
        sed "s|/usr/bin/|$build/bin/|" "$unit" >"${unit##*/}"
    done
    systemd-analyze verify --recursive-errors=no ./*.service
    echo "systemd-analyze: ok"
fi
if has srun; then
    launch_by srun sh "$source/scripts/with-slurm.sh" srun
fi

python=${2:-}
[ -n "$python" ] || exit 0
export HOME="$room"

# Runs a program of tests/python/launchers.py under a command.
compute_by()
{
    name=$1
    shift
    timeout 180 "$@" "$python" -m tessera "$source/tests/python/launchers.py" "$name" >said 2>&1 || {
        cat said
        exit 1
    }
    grep "^$name: ok" said
}

if has mpirun; then
    compute_by mpi mpirun --allow-run-as-root --oversubscribe --bind-to none -n 4
fi
if has srun; then
    compute_by slurm sh "$source/scripts/with-slurm.sh"
    compute_by slurm_runner sh "$source/scripts/with-slurm.sh" srun -n 4
fi
if has sshd; then
    mount -t tmpfs tmpfs /run
    mkdir /run/sshd
    ssh-keygen -q -t ed25519 -N '' -f host_key
    ssh-keygen -q -t ed25519 -N '' -f user_key
    echo "localhost $(cat host_key.pub)" >known_hosts
    "$(command -v sshd)" -f /dev/null -h "$room/host_key" -o ListenAddress=127.0.0.1 -o StrictModes=no \
        -o AuthorizedKeysFile="$room/user_key.pub" -o PasswordAuthentication=no \
        -o AcceptEnv=TESSERA_KEY_DIRECTORY -o "SetEnv=HOME=$room TMPDIR=$room"
    compute_by ssh
fi
