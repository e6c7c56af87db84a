# SPDX-License-Identifier: Apache-2.0
"""Translates what the clients of other libraries have resolved into options of the engine.

Each module lists the settings that it knows. Any other setting or state declines, so that the library
makes the requests itself.
"""
