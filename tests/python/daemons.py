# SPDX-License-Identifier: Apache-2.0
"""Real daemons for tests, in a folder of the test's own."""

import json
import os
import subprocess
import sys
import time

from tessera._runtime.programs import path_of

HELPERS = os.path.dirname(os.path.abspath(__file__))
PATIENCE = 120  # seconds; only a test that fails waits for so long


def until(look):
    """What `look` returns, once that is true."""
    end = time.monotonic() + PATIENCE
    while not (seen := look()):
        assert time.monotonic() < end, "it did not happen"
        time.sleep(0.02)
    return seen


class Daemons:
    def __init__(self, room):
        self.room = room
        self.file = str(room / "scheduler.json")
        self.started = []
        self.environment = {
            **os.environ,
            "XDG_RUNTIME_DIR": str(room),
            "TESSERA_PYTHON": sys.executable,
            # A worker may load a test's own file, which imports the helpers.
            "PYTHONPATH": os.pathsep.join(filter(None, [os.getenv("PYTHONPATH"), HELPERS])),
        }

    def words(self, program, *flags):
        return [path_of(program), *map(str, flags), "--scheduler-file", self.file]

    def start(self, program, *flags, **options):
        words = self.words(program, *flags)
        self.started.append(subprocess.Popen(words, env=self.environment, **options))
        return self.started[-1]

    def run(self, program, *flags):
        words = self.words(program, *flags)
        return subprocess.run(
            words,
            env=self.environment,
            capture_output=True,
            text=True,
            check=False,
            timeout=2 * PATIENCE,
        )

    def scheduler(self, *flags):
        return self.start("tessera-scheduler", "--worker-ttl", PATIENCE, *flags)

    def worker(self, *flags, threads=1):
        return self.start("tessera-worker", "--nthreads", threads, *flags)

    def tessera(self, *flags):
        done = self.run("tessera", *flags, "--timeout", PATIENCE)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def status(self):
        return json.loads(self.tessera("status", "--json"))

    def __enter__(self):
        return self

    def __exit__(self, *unused):
        for process in reversed(self.started):
            process.kill()
            process.wait()
