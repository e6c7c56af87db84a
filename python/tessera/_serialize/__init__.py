# SPDX-License-Identifier: Apache-2.0
"""Values and functions as bytes, names and tokens."""
