# SPDX-License-Identifier: Apache-2.0
"""The base class of Dask's cluster managers, such as SpecCluster."""

import abc
import html
import os
import weakref
from typing import Any

from tessera._compat.dask import installed
from tessera._compat.dask.launchers.commands import with_shims
from tessera._distributed.client import tunnel
from tessera._distributed.client.administration import _table
from tessera._distributed.cluster import base

__all__ = ["Cluster"]

_Usual: Any = installed.own("distributed.deploy.cluster", "Cluster")

# The first finalizer registers the exit handler of all. SpecCluster's must be registered later, so
# that it runs while the scheduler is still there.
weakref.finalize(_Usual, bool)


class Cluster(_Usual, metaclass=abc.ABCMeta):  # type: ignore[misc]
    """Tessera's own clusters count as instances too."""

    def __init__(self, *args: Any, **options: Any) -> None:
        os.environ.update(with_shims(os.environ))  # for the scripts that a subclass starts
        super().__init__(*args, **options)

    @property
    def dashboard_link(self) -> str:
        if "page" not in (status := self.scheduler_info):
            return ""
        return tunnel.proxy_link(status) or tunnel.dashboard_link(status) or ""

    def _repr_html_(self, cluster_status: Any = None) -> str:
        """Dask's template needs figures that only its own workers report."""
        rows, page = list(self.scheduler_info["workers"].values()), html.escape(self.dashboard_link)
        link = f', <a href="{page}" target="_blank">dashboard</a>' if page else ""
        table = _table(rows, ("name", "address", "nthreads", "memory_limit"))
        return f"<p>{html.escape(repr(self))}{link}</p>{table}"


Cluster.register(base.Cluster)
