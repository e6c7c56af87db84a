# SPDX-License-Identifier: Apache-2.0
"""What this process may use of its machine."""

import functools
import os

from tessera import _core

THREADS_MAX = 512  # of one process, as in engine/base/limits.h


@functools.cache
def _within_quota(allowed: int) -> int:
    return min(allowed, _core.processors())


def processors() -> int:
    """The processors in the affinity mask, limited by the CPU quota of the control group."""
    return _within_quota(len(os.sched_getaffinity(0)))
