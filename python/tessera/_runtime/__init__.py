# SPDX-License-Identifier: Apache-2.0
"""Sessions, settings, errors and clocks: the state that surrounds every call of the library."""
