# SPDX-License-Identifier: Apache-2.0
"""Quantiles, histograms, moments and weighted statistics."""
