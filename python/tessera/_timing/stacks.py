# SPDX-License-Identifier: Apache-2.0
"""Whose code a stack is running, and which line of the user's program led there."""

import functools
from collections.abc import Iterator
from types import FrameType

from tessera._timing.ledger import Account, Kind, Site
from tessera._util.libraries import STANDARD_LIBRARY, is_installed_file
from tessera._util.warnings import PACKAGE

USER, PYTHON, IMPORT, TESSERA, CLIENT = "<user>", "<python>", "<import>", "<tessera>", "<client>"
CLIENT_FILES = tuple(PACKAGE + name for name in ("_distributed", "distributed", "_runtime/tickets"))


@functools.cache
def _owner(path: str, module: str) -> str:
    """Return one of the constants above, or the name of a library."""
    package = module.partition(".")[0]
    if path.startswith(PACKAGE):
        return CLIENT if path.startswith(CLIENT_FILES) else TESSERA
    if module == "__main__":
        return USER
    if package == "dask" or is_installed_file(path):
        return package
    if path.startswith("<frozen importlib"):
        return IMPORT
    return PYTHON if path.startswith(("<", STANDARD_LIBRARY)) else USER


def _outwards(frame: FrameType | None) -> Iterator[tuple[str, FrameType]]:
    """Yield frames with their owners, up to the innermost frame of the user."""
    while frame is not None:
        owner = _owner(frame.f_code.co_filename, str(frame.f_globals.get("__name__")))
        yield owner, frame
        frame = None if owner == USER else frame.f_back


def site_of(innermost: FrameType | None) -> Site | None:
    """Return the innermost line of the user's program on a stack, if there is one."""
    library = ""
    for owner, frame in _outwards(innermost):
        if owner == USER:
            return Site(frame.f_code.co_filename, frame.f_lineno or 0, library)
        library = library if owner.startswith("<") else owner
    return None


def is_importing(innermost: FrameType | None) -> bool:
    """Whether a stack runs the body of a module that is not the user's."""
    return any(owner == IMPORT for owner, _ in _outwards(innermost))


def account_of(innermost: FrameType | None) -> Account:
    """Return the account of a thread that runs neither a task nor an engine program."""
    owners = [owner for owner, _ in _outwards(innermost) if owner not in (PYTHON, "numpy")]
    if IMPORT in owners:
        return Account(Kind.IMPORTS)
    if next((one for one in owners if one in ("dask", TESSERA, CLIENT)), None) == "dask":
        return Account(Kind.DASK, site_of(innermost) or Site(), "Dask's own code")
    if CLIENT in owners:
        return Account(Kind.CLUSTER, site_of(innermost) or Site(), "cluster")
    # Tessera wraps functions of other libraries, whose time is still their own.
    return Account(Kind.TESSERA if owners[:1] == [TESSERA] else Kind.PROGRAM)
