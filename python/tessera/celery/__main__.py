# SPDX-License-Identifier: Apache-2.0
"""What `tessera -A APP COMMAND` runs."""

import sys

from tessera.celery._command import main

sys.exit(main(sys.argv[1:]))
