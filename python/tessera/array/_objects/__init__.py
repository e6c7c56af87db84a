# SPDX-License-Identifier: Apache-2.0
"""Arrays of Python objects, whose chunks are delayed calls."""
