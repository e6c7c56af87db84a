# SPDX-License-Identifier: Apache-2.0
"""Schedulers and workers that are children of this process."""
