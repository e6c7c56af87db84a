# SPDX-License-Identifier: Apache-2.0
"""Sessions, settings, errors and clocks: the state that surrounds every call of the library."""

import os
import sys

os.putenv("_TESSERA_PYTHON", sys.executable or "")  # with which the library gets cloud credentials
