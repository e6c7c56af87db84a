# SPDX-License-Identifier: Apache-2.0
"""Makes time.sleep interruptible on all threads of a worker.

Python delivers an exception to another thread only between two instructions, so a cancelled call
would first sleep to the end.
"""

import functools
import time

SLICE_SECONDS = 0.1


def install() -> None:
    usual = time.sleep

    @functools.wraps(usual)
    def sleep(seconds: float, /) -> None:
        if isinstance(seconds, (int, float)) and seconds > SLICE_SECONDS:
            end = time.monotonic() + seconds
            while (seconds := max(0.0, end - time.monotonic())) > SLICE_SECONDS:
                usual(SLICE_SECONDS)
        usual(seconds)

    time.sleep = sleep  # type: ignore[assignment]
