# SPDX-License-Identifier: Apache-2.0
"""Readers, by which the engine reads what another library has opened. offer.py has their list."""
