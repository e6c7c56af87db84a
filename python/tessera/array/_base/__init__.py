# SPDX-License-Identifier: Apache-2.0
"""Chunks, dtypes and calls of the extension, which every operation needs."""
