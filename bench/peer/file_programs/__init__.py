# SPDX-License-Identifier: Apache-2.0
"""Jobs from files to files, modelled on public benchmarks and tutorials. None mentions Tessera.

Each module other than `synthetic` is one job. The names of those in a subpackage start with its
name, as in `loop-days`. A module has two functions:

``write_inputs(folder, rng, size)``
    Writes made-up inputs. ``size(full, tiny)`` chooses between a length of the measured run and
    that of the warm-up.
``run(folder, out)``
    Reads the inputs and writes its results into the folder `out`. A job that only opens files
    returns the dataset instead, which is saved after the measurement.
"""

import importlib
from types import ModuleType

SUBPACKAGES = ("bucket", "field", "loop", "script")


def load(name: str) -> ModuleType:
    """Return the module of a job, given its name in tessera-bench."""
    first, _, rest = name.partition("-")
    path = f"{first}.{rest}" if first in SUBPACKAGES else name
    return importlib.import_module(f"{__name__}.{path.replace('-', '_')}")
