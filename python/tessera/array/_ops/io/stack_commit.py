# SPDX-License-Identifier: Apache-2.0
"""Replaces the files of a stack of NPY files, in steps that a later call can complete.

The commit is decided when the folder with the new files gets the name ARRIVING. They are then moved
out of it, `info` last. The stack has the record of an unfinished write while its files are mixed.
"""

import contextlib
import fcntl
import os
from collections.abc import Iterator, Sequence

from tessera import _core
from tessera._util import shared_files
from tessera.array._ops.io.unfinished import WHOLE, UnfinishedFile

ARRIVING = ".tessera-arriving"


@contextlib.contextmanager
def _locked(folder: str) -> Iterator[None]:
    with contextlib.ExitStack() as stack:
        with contextlib.suppress(OSError):  # a file system may have no locks on directories
            stack.callback(os.close, descriptor := os.open(folder, os.O_RDONLY))
            fcntl.flock(descriptor, fcntl.LOCK_EX)
            stack.callback(fcntl.flock, descriptor, fcntl.LOCK_UN)  # a child may share it
        yield


def _move_in(folder: str) -> None:
    arriving, record = f"{folder}/{ARRIVING}", UnfinishedFile(f"{folder}/info")
    if names := sorted(os.listdir(arriving)):  # digits come before letters
        record.add([WHOLE])
    for name in names:
        new, path = os.fsencode(f"{arriving}/{name}"), os.fsencode(f"{folder}/{name}")
        _core.publish_file(new, path, False)
    record.remove([WHOLE])
    os.rmdir(arriving)


def _is_superseded(folder: str) -> bool:
    """Whether another program has written the stack after the commit had stopped."""
    arriving = f"{folder}/{ARRIVING}"
    with contextlib.suppress(FileNotFoundError):
        return os.stat(f"{folder}/info").st_mtime_ns > os.stat(arriving).st_ctime_ns
    return False


def _complete(folder: str) -> None:
    import shutil

    if shared_files.exists(arriving := f"{folder}/{ARRIVING}"):
        if _is_superseded(folder):
            shutil.rmtree(arriving)
        else:
            _move_in(folder)


def complete(folder: str) -> None:
    """Complete a commit that was cut short, or wait for one that is running."""
    if shared_files.exists(f"{folder}/{ARRIVING}"):
        with _locked(folder):
            _complete(folder)


def commit(staging: str, folder: str, names: Sequence[str]) -> None:
    """Publish the files of `staging`. Those that the old stack lacks get the mode of its first."""
    import shutil

    with _locked(folder):
        _complete(folder)
        model = f"{folder}/{names[0]}"
        for name in names if os.path.exists(model) else ():
            if not os.path.exists(f"{folder}/{name}"):
                shutil.copymode(model, f"{staging}/{name}")
        os.rename(staging, f"{folder}/{ARRIVING}")
        _move_in(folder)
