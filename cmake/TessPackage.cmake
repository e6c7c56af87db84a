# SPDX-License-Identifier: Apache-2.0
#
# `cpack` in the build directory makes a Debian package of what is installed.
#
# dpkg-shlibdeps finds the libraries that the programs are linked with, and TessPackageLoaded.cmake
# adds those that are loaded on first use.

set(CPACK_GENERATOR DEB)
set(CPACK_PACKAGE_NAME tessera)
set(CPACK_PACKAGE_CONTACT "The developers of Tessera")
set(CPACK_PACKAGING_INSTALL_PREFIX /usr)
set(CPACK_STRIP_FILES ON)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_SECTION science)
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_PACKAGE_GENERATE_SHLIBS ON)
set(CPACK_TESSERA_LIBRARY_DIRECTORY /usr/lib/${CMAKE_LIBRARY_ARCHITECTURE})
set(CPACK_PROJECT_CONFIG_FILE ${CMAKE_CURRENT_LIST_DIR}/TessPackageLoaded.cmake)
set(CPACK_DEBIAN_PACKAGE_SUGGESTS "gcc, pkg-config")
set(CPACK_DEBIAN_PACKAGE_DESCRIPTION
    "The library with its headers, the scheduler and the worker of a cluster, the
benchmark program, and their manual pages.")
include(CPack)
