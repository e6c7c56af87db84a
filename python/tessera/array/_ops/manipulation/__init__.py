# SPDX-License-Identifier: Apache-2.0
"""Functions that change the shape, the order or the chunks of arrays."""
