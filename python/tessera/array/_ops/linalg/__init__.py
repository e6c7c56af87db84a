# SPDX-License-Identifier: Apache-2.0
"""Products and linear algebra."""
