# SPDX-License-Identifier: Apache-2.0
"""Calls of arbitrary Python functions through the task queue.

On the client, `dispatch` decides where a call runs, `runs` follows it to its end, and `graphs`
submits delayed calls. `serving` and `pickled` run calls. `parcels` and `failures` are the forms in
which values and exceptions travel.
"""
