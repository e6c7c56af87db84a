# SPDX-License-Identifier: Apache-2.0
#
# `cpack` in the build directory makes a Debian package of what is installed.
#
# What the programs are linked with is found out by dpkg-shlibdeps. The library loads OpenBLAS with
# the first product of matrices, so that only the benchmark program shows that it is needed.

set(CPACK_GENERATOR DEB)
set(CPACK_PACKAGE_NAME tessera)
set(CPACK_PACKAGE_CONTACT "The developers of Tessera")
set(CPACK_PACKAGING_INSTALL_PREFIX /usr)
set(CPACK_STRIP_FILES ON)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_SECTION science)
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_PACKAGE_GENERATE_SHLIBS ON)
if(NOT TESSERA_BENCH)
    set(CPACK_DEBIAN_PACKAGE_DEPENDS libopenblas0)
endif()
list(APPEND CPACK_DEBIAN_PACKAGE_DEPENDS libmicrohttpd12) # loaded for the first visitor of the page
list(APPEND CPACK_DEBIAN_PACKAGE_DEPENDS libssl3) # loaded for encrypted data connections
list(APPEND CPACK_DEBIAN_PACKAGE_DEPENDS libzstd1 libblosc1 liblz4-1 libdeflate0 libbz2-1.0 liblzma5
     zlib1g liblzf1 libcurl4 libhdf5-103-1 libtiff6 libutf8proc2 libzip4) # loaded by the stores that need them
list(JOIN CPACK_DEBIAN_PACKAGE_DEPENDS ", " CPACK_DEBIAN_PACKAGE_DEPENDS)
set(CPACK_DEBIAN_PACKAGE_SUGGESTS "gcc, pkg-config")
set(CPACK_DEBIAN_PACKAGE_DESCRIPTION
    "The library with its headers, the scheduler and the worker of a cluster, the
benchmark program, and their manual pages.")
include(CPack)
