# SPDX-License-Identifier: Apache-2.0
"""The methods of `Client`, its futures, and the graphs that it sends to the workers."""
