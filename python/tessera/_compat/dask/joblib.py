# SPDX-License-Identifier: Apache-2.0
"""joblib's backend "dask". Its own one depends on the event loop of Dask's client."""

import importlib
from collections.abc import Callable
from typing import Any

import joblib
from joblib._parallel_backends import AutoBatchingMixin, SequentialBackend

from tessera._util.warnings import warn_unknown


class Backend(AutoBatchingMixin, joblib.ParallelBackendBase):  # type: ignore[misc]
    """Submits batches of calls to the current client, or to `client`.

    `scatter` is not needed: a large argument that several calls share is sent once anyway.
    """

    MIN_IDEAL_BATCH_DURATION, MAX_IDEAL_BATCH_DURATION = 0.2, 1.0
    supports_retrieve_callback = True
    default_n_jobs = -1

    def __init__(self, client: Any = None, scatter: Any = None, **options: Any) -> None:
        super().__init__(nesting_level=options.pop("nesting_level", None))
        warn_unknown('joblib backend "dask"', options)
        self.client = client or importlib.import_module("distributed").get_client()

    def effective_n_jobs(self, n_jobs: int | None) -> int:
        # With 1, joblib would run the calls in this process.
        threads: int = sum(self.client.nthreads().values())
        return max(2, threads)

    def get_nested_backend(self) -> tuple[Any, None]:
        return SequentialBackend(nesting_level=(self.nesting_level or 0) + 1), None

    def submit(self, func: Callable[[], Any], callback: Any = None) -> Any:
        future = self.client.submit(func, pure=False)
        if callback is not None:
            future.add_done_callback(callback)
        return future

    apply_async = submit  # its name before joblib 1.5

    def retrieve_result_callback(self, future: Any) -> Any:
        return future.result()


joblib.register_parallel_backend("dask", Backend)
