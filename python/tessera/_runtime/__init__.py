# SPDX-License-Identifier: Apache-2.0
"""Sessions, settings, errors and clocks: the state that surrounds every call of the library."""

import os
import sys

os.putenv("_TESSERA_PYTHON", sys.executable or "")  # with which the library gets cloud credentials

# Only the self-contained wheel has this directory. Its libcurl knows no certificates.
if os.path.isdir(os.path.join(os.path.dirname(__file__), os.pardir, "bundled")):
    import certifi

    os.environ["_TESSERA_CERTIFICATES"] = certifi.where()
