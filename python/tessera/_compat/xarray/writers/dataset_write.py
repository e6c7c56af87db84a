# SPDX-License-Identifier: Apache-2.0
"""One call of a writer of xarray as a transaction.

After a failure or a kill, the target has its old data, or a record of which readers warn. xarray
first defines the variables and then fills them. With `compute=False` the call ends after the
definition, and each compute of its result is another attempt of the same transaction.
docs/internals/decisions/0071-dataset-writes.md gives the reasons.
"""

import abc
import contextvars
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from tessera._compat.patches import MISSING
from tessera._graph.writes import Transaction
from tessera._util import scoped

# xarray passes nothing of ours to the steps of a call, so their wrappers find the write here.
current = contextvars.ContextVar["DatasetWrite | None"]("dataset_write", default=None)


class DatasetWrite(Transaction):
    """A call with the arguments `given`. The default of each step leaves the work to xarray."""

    def __init__(self, given: Mapping[str, Any]) -> None:
        self.is_deferred = not given.get("compute", True)

    @abc.abstractmethod
    def _run(self, writer: Callable[..., Any], given: dict[str, Any]) -> Any:
        """Check the target, and call xarray's `writer` inside the transaction."""

    def run(self, writer: Callable[..., Any], given: dict[str, Any]) -> Any:
        """Make the call, and return xarray's result."""
        try:
            with scoped.variable(current, self):
                return self._run(writer, given)
        except MISSING as error:
            # Otherwise xarray's writer would be called again, outside the transaction.
            vars(error)["_is_of_library"] = True
            raise

    def takes_loaded(self, source: Any, target: Any, region: Any) -> bool:
        """Whether this write stores a variable in memory later, so that xarray must not do it now."""
        return False

    @abc.abstractmethod
    def store(self, sources: Sequence[Any], targets: Sequence[Any], **options: Any) -> Any:
        """Write lazy variables, or return that as a delayed value which carries this object."""
