# SPDX-License-Identifier: Apache-2.0
"""Cumulative functions and differences."""
