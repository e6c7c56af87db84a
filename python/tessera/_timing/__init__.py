# SPDX-License-Identifier: Apache-2.0
"""The report of `python -m tessera --report`. Without that option, nothing here is imported."""
