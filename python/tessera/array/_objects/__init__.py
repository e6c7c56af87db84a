# SPDX-License-Identifier: Apache-2.0
"""Arrays whose chunks are delayed calls: those of Python objects, and those made from graphs."""
