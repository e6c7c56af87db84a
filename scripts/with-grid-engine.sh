#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Runs a command on a Grid Engine cluster of one node with 8 slots, and ends with its status. As root:
#
#   sh scripts/with-grid-engine.sh COMMAND [ARGUMENT]...
#
# Debian's packages: gridengine-master, gridengine-exec, gridengine-client, iproute2. The cluster has its own
# configuration in a temporary directory, and its own namespaces, so nothing else reaches it.

set -eu

if [ $$ -ne 1 ]; then
    : "${1:?the command to run}"
    exec unshare --net --uts --pid --fork --kill-child --mount-proc sh "$0" "$@"
fi
room=$(mktemp -d)
trap 'rm -rf "$room" || :' EXIT
hostname localhost
ip link set lo up
mount -t tmpfs tmpfs /run
mkdir /run/gridengine

export SGE_ROOT="$room" SGE_CELL=default
shared=/usr/share/gridengine
tools=/usr/lib/gridengine
mkdir -p "$room/default/common" "$room/spooldb" "$room/qmaster" "$room/execd"
for part in bin lib util utilbin; do
    ln -s "/var/lib/gridengine/$part" "$room"
done
echo localhost >"$room/default/common/act_qmaster"
moved="s|/var/spool/gridengine|$room|"
sed "$moved; s/sgeadmin/none/" $shared/default-bootstrap >"$room/default/common/bootstrap"
# The jobs of this cluster are root's.
sed "$moved; s/^\(min_.id\).*/\1 0/" $shared/default-configuration >"$room/global"
$tools/spoolinit berkeleydb libspoolb "$room/spooldb" init
$tools/spooldefaults configuration "$room/global"
$tools/spooldefaults complexes $shared/util/resources/centry
$tools/spooldefaults usersets $shared/util/resources/usersets
$tools/spooldefaults managers root

sge_qmaster
timeout 30 sh -c 'until qconf -as localhost; do sleep 0.2; done'
qconf -ssconf | sed 's/^schedule_interval.*/schedule_interval 0:0:1/' >"$room/scheduling"
qconf -Msconf "$room/scheduling"
qconf -sq | sed 's/^qname.*/qname main/; s/^hostlist.*/hostlist localhost/; s/^slots.*/slots 8/
    s/^\(load_thresholds\|pe_list\).*/\1 NONE/; s/^shell_start_mode.*/shell_start_mode unix_behavior/' >"$room/queue"
qconf -Aq "$room/queue"
sge_execd
"$@"
