# SPDX-License-Identifier: Apache-2.0
"""What only the journals and pickles of earlier releases need.

They name functions and classes by their modules. `names` says where those are now, and `moved` finds
them. The other modules have what no longer exists elsewhere. Import this package only after the
usual lookup of a name has failed.
"""
