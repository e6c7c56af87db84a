# SPDX-License-Identifier: Apache-2.0
"""The rules by which results get Dask's chunks, whichever parts the engine computes them in."""
