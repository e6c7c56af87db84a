# SPDX-License-Identifier: Apache-2.0
"""Adapts SSHCluster and SubprocessCluster. Keys travel inside the SSH connections."""

import asyncio
import contextlib
import json
import re
import shlex
import tempfile
from typing import Any, NoReturn

from tessera._compat.dask.launchers.commands import in_dask_mode
from tessera._compat.patches import Function, wraps
from tessera._distributed import keys
from tessera._distributed.cluster.daemons import STOP_SECONDS
from tessera._util import imports

# The first line of standard input has the keys. The end of that input stops the command, which
# thus does not outlive the connection.
REMOTE = (
    f"read -r {keys.TEXT_VARIABLE}; export {keys.TEXT_VARIABLE}; exec 3<&0; "
    "{ read -r nothing <&3; kill $$; } >/dev/null 2>&1 & exec "
)


def _create_process(usual: Function, self: Any, *args: Any, **options: Any) -> Any:
    found = re.match(r"env .* -m distributed\.cli\.dask_spec (\S+)", str(args and args[0]))
    if not found:
        return usual(self, *args, **options)

    async def start() -> Any:
        command = "exec sh -c " + shlex.quote(REMOTE + in_dask_mode(args[0]))
        process, file = await usual(self, command, *args[1:], **options), keys.file_of(found[1])
        process.stdin.write(json.dumps(keys.read(file)) + "\n" if file else "\n")
        return process

    return start()


imports.when_imported(
    "asyncssh", lambda: wraps("asyncssh:SSHClientConnection.create_process")(_create_process)
)


@wraps("distributed.deploy.ssh:Scheduler.start")
async def _fetch_keys(usual: Function, self: Any) -> None:
    await usual(self)
    code = f"import {keys.__name__} as keys; print(open(keys.file_of({self.address!r})).read())"
    done = await self.connection.run(f"{self.remote_python} -c {shlex.quote(code)}")
    if done.exit_status:
        raise RuntimeError(f"SSHCluster: cannot fetch the scheduler's keys:\n{done.stderr}")
    self._keys = folder = tempfile.TemporaryDirectory(prefix="tessera-")
    connection = json.loads(done.stdout.splitlines()[-1])
    keys.own[self.address] = keys.write(f"{folder.name}/scheduler.json", connection)


@wraps("distributed.deploy.ssh:Scheduler.close")
async def _remove_keys(usual: Function, self: Any) -> None:
    await usual(self)
    if hasattr(self, "_keys"):
        self._keys.cleanup()


@wraps("distributed.deploy.old_ssh:SSHCluster.__init__")
def _refuse(usual: Function, *args: Any, **options: Any) -> NoReturn:
    raise NotImplementedError(
        "`dask ssh` and the old arguments of SSHCluster are not supported; use SSHCluster(hosts)"
    )


@wraps("distributed.deploy.subprocess:Subprocess.close")
async def _stop_first(usual: Function, self: Any) -> None:
    """Dask kills all descendants, including the one that would remove their files."""
    if self.process is not None:
        with contextlib.suppress(ProcessLookupError, TimeoutError):
            self.process.terminate()
            await asyncio.wait_for(self.process.communicate(), STOP_SECONDS)
    await usual(self)
