# SPDX-License-Identifier: Apache-2.0

def run(*argv: bytes) -> int: ...
def ask(
    scheduler: bytes,
    timeout_ms: int,
    transfer_ms: int,
    what: int,
    job: int,
    number: int,
    name: str,
    data: bytes,
    /,
) -> tuple[str, bytes]: ...
def has_new_plugins() -> bool: ...
def take_plugins() -> bytes: ...
def report_plugins(report: bytes, /) -> None: ...
