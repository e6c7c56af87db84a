#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Runs a command on a Slurm cluster of one node with 8 processors and 16 GB, and ends with its status. As root:
#
#   sh scripts/with-slurm.sh COMMAND [ARGUMENT]...
#
# Debian's packages: slurm-wlm, munge, iproute2. The configuration and the key are in a temporary directory, and
# all processes are in namespaces of their own. So Slurm is reached by nothing else, and ends with the command.

set -eu

if [ $$ -ne 1 ]; then
    : "${1:?the command to run}"
    exec unshare --net --uts --pid --fork --kill-child --mount-proc sh "$0" "$@"
fi
room=$(mktemp -d)
daemons=
# The daemons write until they have ended, and a failed removal must not change the exit status.
trap 'kill -KILL $daemons 2>/dev/null || :; wait; rm -rf "$room" || :' EXIT
hostname localhost
ip link set lo up
# Slurm needs an address other than loopback. This link leads nowhere.
ip link add here up type veth peer name there
ip link set there up
ip address add 192.0.2.1/24 dev here

export SLURM_CONF="$room/slurm.conf"
cat >"$SLURM_CONF" <<END
ClusterName=tessera
SlurmctldHost=localhost(127.0.0.1)
AuthType=auth/munge
CredType=cred/munge
AuthInfo=socket=$room/munge.socket
ProctrackType=proctrack/linuxproc
SelectType=select/cons_tres
SelectTypeParameters=CR_CPU_Memory
DefMemPerCPU=1000
SchedulerParameters=batch_sched_delay=0,sched_interval=1
SlurmdParameters=config_overrides
MailProg=/bin/true
StateSaveLocation=$room
SlurmdSpoolDir=$room
SlurmctldPidFile=$room/slurmctld.pid
SlurmdPidFile=$room/slurmd.pid
NodeName=localhost NodeAddr=127.0.0.1 CPUs=8 RealMemory=16000
PartitionName=all Nodes=ALL Default=YES
END

await()
{
    timeout 30 sh -c "until $1; do sleep 0.1; done" || {
        tail "$room"/*.log >&2
        exit 1
    }
}

mungekey --create --keyfile "$room/munge.key"
# Without --force, munged refuses a socket that other users cannot reach.
munged --foreground --force --key-file "$room/munge.key" --socket "$room/munge.socket" \
    --pid-file "$room/munge.pid" --seed-file "$room/munge.seed" >"$room/munged.log" 2>&1 &
daemons=$!
await "test -S '$room/munge.socket'"
slurmctld -D >"$room/slurmctld.log" 2>&1 &
daemons="$daemons $!"
slurmd -D >"$room/slurmd.log" 2>&1 &
daemons="$daemons $!"
await "sinfo -h -o %t 2>/dev/null | grep -qx idle"
"$@"
