# SPDX-License-Identifier: Apache-2.0
"""Arrays whose chunks are made by Python tasks."""
