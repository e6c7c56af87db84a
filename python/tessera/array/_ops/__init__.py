# SPDX-License-Identifier: Apache-2.0
"""The operations, in the same families as engine/ops."""
