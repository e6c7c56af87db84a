# SPDX-License-Identifier: Apache-2.0
"""Functions that create arrays."""
