# SPDX-License-Identifier: Apache-2.0
"""The distributions of random generators."""
