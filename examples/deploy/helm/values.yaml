# SPDX-License-Identifier: Apache-2.0

# Required: an image built from Tessera's Containerfile, such as registry.example.org/tessera:1.
image: ""
imagePullPolicy: IfNotPresent
imagePullSecrets: []

# A Secret with the entry `keys`. By default, the chart creates one and keeps it across upgrades.
existingSecret: ""

podSecurityContext:
  runAsNonRoot: true
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}

securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}

scheduler:
  # A PersistentVolumeClaim for the journal, with which jobs survive the loss of the scheduler.
  journalClaim: ""
  resources:
    requests: {cpu: "1", memory: 2Gi}
  # The time for finishing the running jobs.
  terminationGracePeriodSeconds: 300
  # The scheduler also takes the workers' values from extraArgs onwards.

worker:
  replicas: 2
  # Lets clients run their Python code on the workers.
  allowPickle: false
  # A worker has a thread for each CPU, and 90 % of the memory for its chunks and functions.
  resources:
    limits: {cpu: "2", memory: 4Gi}
  # The size of the volume for chunks that do not fit in memory. With "", they go to /tmp, unbounded.
  spillSize: 50Gi
  # The time for finishing the running tasks and handing chunks to other workers.
  terminationGracePeriodSeconds: 300
  # More command-line flags.
  extraArgs: []
  # The rest are copied to the pod or its container.
  env: []
  envFrom: []
  volumes: []
  volumeMounts: []
  podLabels: {}
  podAnnotations: {}
  serviceAccountName: ""
  nodeSelector: {}
  affinity: {}
  tolerations: []
