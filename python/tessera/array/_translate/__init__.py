# SPDX-License-Identifier: Apache-2.0
"""Translates Python functions on chunks into expressions (docs/internals/translation.md)."""
