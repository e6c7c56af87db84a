# SPDX-License-Identifier: Apache-2.0
"""What a handle says about its layout beyond its expression: its order and its parts."""
