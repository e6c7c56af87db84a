# SPDX-License-Identifier: Apache-2.0
apiVersion: v2
name: tessera
description: A Tessera cluster with one scheduler and any number of workers
version: 0.1.0
