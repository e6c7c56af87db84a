# SPDX-License-Identifier: Apache-2.0
"""The public functions that apply a Python function to chunks."""
