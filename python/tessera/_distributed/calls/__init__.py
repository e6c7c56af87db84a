# SPDX-License-Identifier: Apache-2.0
"""Calls of arbitrary Python functions through the task queue.

On the client, `dispatch` decides where a call runs, and `task_state` follows it to its end.
`threads` and `pickled` run calls. `payloads` has the forms in which values travel.
`objects` has the results that stay in the process that made them.
"""
