# SPDX-License-Identifier: Apache-2.0
"""Operations on times, strings and records, which the engine holds as integers."""
