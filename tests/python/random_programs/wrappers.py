# SPDX-License-Identifier: Apache-2.0
"""Notes which of Tessera's wrappers of other libraries are installed, and which are called.

Tessera installs them when a library is imported, so `watch` must run before that. A wrapper is
named by its module and its function, as in "_compat.xarray.patches._fit".
"""

import functools

installed = set()
called = set()


def watch():
    from tessera._compat import patches

    install = patches._install

    def install_noting(target, wrapper, *options):
        name = f"{wrapper.__module__}.{wrapper.__name__}".removeprefix("tessera.")
        installed.add(name)

        @functools.wraps(wrapper)
        def noting(*args, **keywords):
            called.add(name)
            return wrapper(*args, **keywords)

        install(target, noting, *options)

    patches._install = install_noting
