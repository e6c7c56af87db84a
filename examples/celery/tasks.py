# SPDX-License-Identifier: Apache-2.0
"""A program for Celery in which only the import is changed. The broker is not contacted.

tessera -A tasks worker &
python -c 'from tasks import add; print(add.delay(4, 4).get(timeout=10))'
"""

from tessera.celery import Celery

app = Celery("tasks", broker="pyamqp://guest@localhost//", backend="rpc://")


@app.task
def add(x, y):
    return x + y
