# SPDX-License-Identifier: Apache-2.0
"""flox's group-by, computed by Tessera."""
