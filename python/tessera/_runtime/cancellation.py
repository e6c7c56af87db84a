# SPDX-License-Identifier: Apache-2.0
"""The error of a cancelled compute. It is apart because `concurrent.futures` is slow to import."""

from concurrent.futures import CancelledError


class JobCancelledError(CancelledError, RuntimeError):
    """A compute was ended from outside, as by `tessera cancel`."""
