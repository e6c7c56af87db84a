# SPDX-License-Identifier: Apache-2.0
#
# Tessera's side of celery_tasks.py: the same source, with tessera.celery for celery.

import os

from peer import find_built_package, need

find_built_package()
os.environ["CELERY_BENCH_PACKAGE"] = "tessera.celery"
need("celery_tasks").main()
