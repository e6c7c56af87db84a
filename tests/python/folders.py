# SPDX-License-Identifier: Apache-2.0
"""The folders in which tests find the sources and the programs that they run."""

import pathlib

HELPERS = pathlib.Path(__file__).resolve().parent
SOURCE = HELPERS.parents[1]
