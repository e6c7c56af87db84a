# SPDX-License-Identifier: Apache-2.0
"""Compares the results of a program on Dask and on Tessera: `--record` and `--verify`.

Both runs observe the same public calls (calls.py), divide each result into arrays (values.py and
files.py), and summarize those (summaries.py). A summary does not depend on the other run, so the
comparison (comparison.py) needs only two recordings (recording.py).

The modules that need NumPy are imported when the first result arrives, because a program may set
environment variables before it imports NumPy.
"""
