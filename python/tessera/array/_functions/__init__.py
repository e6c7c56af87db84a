# SPDX-License-Identifier: Apache-2.0
"""Python functions on chunks: how they are declared, sent to workers and run."""
