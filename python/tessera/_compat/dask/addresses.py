# SPDX-License-Identifier: Apache-2.0
"""Lets the helpers of `distributed.comm` parse the addresses of a local cluster."""

import importlib
from typing import NoReturn

from tessera._distributed.status import LOCAL_HOST


class _UnixSockets:
    def get_address_host(self, location: str) -> str:
        return LOCAL_HOST

    def resolve_address(self, location: str) -> str:
        return location

    def get_address_host_port(self, location: str) -> NoReturn:
        raise ValueError(
            f"ipc://{location} has no port; create the cluster with host={LOCAL_HOST!r}"
        )


importlib.import_module("distributed.comm.registry").backends["ipc"] = _UnixSockets()
