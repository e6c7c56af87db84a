# SPDX-License-Identifier: Apache-2.0
"""The scheduler "processes", which runs the Python functions of a compute in child processes."""
