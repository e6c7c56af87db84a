# SPDX-License-Identifier: Apache-2.0
"""The classes `Array` and `MaskedArray`, whose methods call the operations."""
