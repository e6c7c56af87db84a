# SPDX-License-Identifier: Apache-2.0
"""Indexing, assignment and selection."""
