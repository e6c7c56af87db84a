# SPDX-License-Identifier: Apache-2.0
"""Arrays of other libraries that the engine reads as tables of chunks."""
