# SPDX-License-Identifier: Apache-2.0
"""Fixtures that all tests may use."""

from places import anywhere, cluster  # noqa: F401
