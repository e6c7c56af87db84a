# SPDX-License-Identifier: Apache-2.0
"""Delayed calls, task graphs, and the plans that one `compute` runs."""
