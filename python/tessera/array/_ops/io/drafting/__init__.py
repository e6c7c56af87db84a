# SPDX-License-Identifier: Apache-2.0
"""Drafts, which protect a file while another library writes it. Start with drafts.py."""
