# SPDX-License-Identifier: Apache-2.0
#
#   tessera-scheduler &
#   tessera-worker --python-module tasks.py &
#   python tasks.py

from tessera.celery import Celery, chord

app = Celery("tasks")


@app.task
def add(x, y):
    return x + y


@app.task
def total(numbers):
    return sum(numbers)


if __name__ == "__main__":
    print(add.delay(4, 4).get())
    print(chord(add.s(i, i) for i in range(100))(total.s()).get())
