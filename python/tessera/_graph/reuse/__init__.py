# SPDX-License-Identifier: Apache-2.0
"""How a compute reuses its results, so that each Python function runs once in it."""
