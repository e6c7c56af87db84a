# SPDX-License-Identifier: Apache-2.0
"""The adapter for the private objects through which xarray reads, decodes and writes variables.

Tessera does some of xarray's work itself, and any release may change what that work is. A private
name therefore only suggests a replacement. The replacement is used if xarray's own code gives the
same result on probe values. Otherwise the adapter returns None, and xarray does the work.
"""
