#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Checks the Helm chart with an image that was built from the Containerfile. As root:
#
#   podman build --tag tessera . && sh scripts/kubernetes.sh localhost/tessera
#
# It needs Debian's podman, iproute2 and openssl, and conda-forge's etcd, kubernetes-server,
# kubernetes-client and kubernetes-helm. The servers and pods are on a private network that has no
# route to the outside. docs/cluster/kubernetes.md says what is checked.

set -eu

room=$(mktemp -d)
trap 'rm -rf "$room"' EXIT
timeout --signal INT 900 unshare --net --mount \
    python3 -B "$(dirname "$0")/kubernetes/check.py" "${1:?the name of the image}" "$room"
