# SPDX-License-Identifier: Apache-2.0
"""Sorting, searching and sets."""
