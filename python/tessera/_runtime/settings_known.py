# SPDX-License-Identifier: Apache-2.0
"""Which of Dask's settings Tessera honours, and the values that they have in Dask by default."""

import math
from typing import Any

# Any other name at the top belongs to another library, or to Dask's data frames.
SECTIONS = {
    "admin",
    "array",
    "array-optimize",
    "array-plugins",
    "chunksize",
    "delayed-optimize",
    "distributed",
    "logging",
    "multiprocessing",
    "optimization",
    "pool",
    "scheduler",
    "tokenize",
    "visualization",
}

HONOURED = {
    "array.chunk-size",
    "array.chunk-size-tolerance",
    "array.resume",
    "array.salvage",
    "distributed.comm.require-encryption",
    "distributed.comm.timeouts.connect",
    "distributed.dashboard.link",
    "distributed.deploy.lost-worker-timeout",
    "distributed.nanny.environ",
    "distributed.scheduler.allowed-failures",
    "distributed.scheduler.contact-address",
    "distributed.scheduler.idle-timeout",
    "distributed.scheduler.worker-ttl",
    "distributed.worker.lifetime.duration",
    "distributed.worker.lifetime.restart",
    "distributed.worker.lifetime.stagger",
    "distributed.worker.memory.max-spill",
    "distributed.worker.preload",
    "distributed.worker.preload-argv",
    "multiprocessing.initializer",
    "optimization.disable",
    "optimization.translate",
    "tokenize.ensure-deterministic",
}

# The defaults of the clusters that a program starts. Dask mode replaces them by Dask's.
CLUSTERS: dict[str, Any] = {
    "tessera.cluster.workers": 1,
    "tessera.cluster.run-calls": "client",
    "tessera.cluster.dashboard-token": True,
    "distributed.scheduler.allowed-failures": None,
}
CLUSTERS_OF_DASK = {
    "tessera.cluster.workers": "auto",
    "tessera.cluster.run-calls": "threads",
    "distributed.scheduler.allowed-failures": 3,
}

SYNCHRONOUS = ("sync", "synchronous", "single-threaded")
THREADED = ("threads", "threading")
PROCESSES = ("processes", "multiprocessing")
DISTRIBUTED = ("distributed", "dask.distributed")

# These only shape Dask's task graph. Libraries set them around their own calls, which a user could
# do nothing about, so `config.set` accepts them in silence.
HINTS = (
    "array.chunk-size-tolerance",
    "array.query-planning",
    "array.rechunk",
    "array.shuffle",
    "array.slicing",
    "optimization",
)

# These list parts of Dask itself, so they have no meaning here whatever their values are.
INTERNAL = (
    "admin.traceback.shorten",
    "distributed.scheduler.default-task-durations",
    "distributed.scheduler.dashboard.bokeh-application",
    "distributed.scheduler.http.routes",
    "distributed.scheduler.allowed-imports",
    "distributed.scheduler.active-memory-manager.policies",
    "distributed.worker.http.routes",
    "distributed.diagnostics.computations.ignore-modules",
    "distributed.diagnostics.computations.ignore-files",
)

# Settings that are None or empty by default are left out.
_DEFAULTS: dict[str, dict[str, Any]] = {
    "tokenize": {"ensure-deterministic": False},
    "array": {"backend": "numpy", "chunk-size": "128MiB", "chunk-size-tolerance": 1.25},
    "array.rechunk": {"threshold": 4},
    "array.svg": {"size": 120},
    "optimization.annotations": {"fuse": True},
    "optimization.tune": {"active": True},
    "optimization.fuse": {
        "ave-width": 1,
        "max-height": math.inf,
        "rename-keys": True,
        "delayed": False,
    },
    "distributed": {"version": 2},
    "distributed.scheduler": {
        "allowed-failures": 3,
        "bandwidth": 100000000,
        "default-data-size": "1kiB",
        "reuse-broadcast-comm": True,
        "events-cleanup-delay": "1h",
        "work-stealing": True,
        "work-stealing-interval": "1s",
        "worker-saturation": 1.1,
        "rootish-taskgroup": 5,
        "rootish-taskgroup-dependencies": 5,
        "worker-ttl": "5 minutes",
        "unknown-task-duration": "500ms",
        "validate": False,
        "dashboard.status.task-stream-length": 1000,
        "dashboard.tasks.task-stream-length": 100000,
        "locks.lease-validation-interval": "10s",
        "locks.lease-timeout": "30s",
        "active-memory-manager.start": True,
        "active-memory-manager.interval": "2s",
        "active-memory-manager.measure": "optimistic",
    },
    "distributed.worker": {
        "multiprocessing-method": "spawn",
        "use-file-locking": True,
        "transfer.message-bytes-limit": "50MB",
        "connections.outgoing": 50,
        "connections.incoming": 10,
        "daemon": True,
        "validate": False,
        "lifetime.stagger": "0 seconds",
        "lifetime.restart": False,
        "profile.enabled": True,
        "profile.interval": "10ms",
        "profile.cycle": "1000ms",
        "profile.low-level": False,
        "memory.recent-to-old-time": "30s",
        "memory.rebalance.measure": "optimistic",
        "memory.rebalance.sender-min": 0.3,
        "memory.rebalance.recipient-max": 0.6,
        "memory.rebalance.sender-recipient-gap": 0.1,
        "memory.transfer": 0.1,
        "memory.target": 0.6,
        "memory.spill": 0.7,
        "memory.pause": 0.8,
        "memory.terminate": 0.95,
        "memory.max-spill": False,
        "memory.spill-compression": "auto",
        "memory.monitor-interval": "100ms",
    },
    "distributed.nanny": {
        "pre-spawn-environ.MALLOC_TRIM_THRESHOLD_": 65536,
        "pre-spawn-environ.OMP_NUM_THREADS": 1,
        "pre-spawn-environ.MKL_NUM_THREADS": 1,
        "pre-spawn-environ.OPENBLAS_NUM_THREADS": 1,
    },
    "distributed.client": {"heartbeat": "5s", "scheduler-info-interval": "2s"},
    "distributed.deploy": {"lost-worker-timeout": "15s", "cluster-repr-interval": "500ms"},
    "distributed.adaptive": {
        "interval": "1s",
        "target-duration": "5s",
        "minimum": 0,
        "maximum": math.inf,
        "wait-count": 3,
    },
    "distributed.comm": {
        "retry.count": 0,
        "retry.delay.min": "1s",
        "retry.delay.max": "20s",
        "compression": False,
        "shard": "64MiB",
        "offload": "10MiB",
        "default-scheme": "tcp",
        "socket-backlog": 2048,
        "zstd.level": 3,
        "zstd.threads": 0,
        "timeouts.connect": "30s",
        "timeouts.tcp": "30s",
        "tls.min-version": 1.2,
        "websockets.shard": "8MiB",
    },
    "distributed.diagnostics": {
        "nvml": True,
        "cudf": False,
        "computations.max-history": 100,
        "computations.nframes": 0,
        "erred-tasks.max-history": 100,
    },
    "distributed.p2p": {
        "comm.buffer": "1 GiB",
        "comm.concurrency": 10,
        "comm.message-bytes-limit": "2 MiB",
        "comm.retry.count": 10,
        "comm.retry.delay.min": "1s",
        "comm.retry.delay.max": "30s",
        "storage.buffer": "100 MiB",
        "storage.disk": True,
    },
    "distributed.dashboard": {
        "link": "{scheme}://{host}:{port}/status",
        "export-tool": False,
        "graph-max-items": 5000,
        "prometheus.namespace": "dask",
    },
    "distributed.admin": {
        "large-graph-warning-threshold": "10MB",
        "tick.interval": "20ms",
        "tick.limit": "3s",
        "tick.cycle": "1s",
        "max-error-length": 10000,
        "log-length": 10000,
        "log-format": "%(asctime)s - %(name)s - %(levelname)s - %(message)s",
        "low-level-log-length": 1000,
        "pdb-on-err": False,
        "system-monitor.interval": "500ms",
        "system-monitor.log-length": 7200,
        "system-monitor.disk": True,
        "system-monitor.host-cpu": False,
        "system-monitor.gil.enabled": True,
        "system-monitor.gil.interval": "1ms",
        "event-loop": "tornado",
    },
}
DEFAULTS = {
    f"{prefix}.{name}".replace("_", "-"): value
    for prefix, part in _DEFAULTS.items()
    for name, value in part.items()
}
