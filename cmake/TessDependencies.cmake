# SPDX-License-Identifier: Apache-2.0
#
# The libraries that Tessera depends on. scripts/install-deps.sh installs them on Debian, and
# environment.yml lists them for conda.

set(THREADS_PREFER_PTHREAD_FLAG ON)
find_package(Threads REQUIRED)
find_package(PkgConfig REQUIRED)

# Libraries outside the system's directories are found at run time, also those loaded on first use.
set(CMAKE_INSTALL_RPATH_USE_LINK_PATH ON)

pkg_check_modules(openblas REQUIRED openblas)
pkg_check_modules(sleef REQUIRED IMPORTED_TARGET sleef)
pkg_check_modules(zmq REQUIRED IMPORTED_TARGET libzmq>=4.3.4)
include(cmake/TessCzmq.cmake)
pkg_check_modules(jansson REQUIRED IMPORTED_TARGET jansson)
pkg_check_modules(xxhash REQUIRED IMPORTED_TARGET libxxhash>=0.8.0)

# OpenBLAS is loaded when the first product is computed, so only its header is needed here.
# LAPACKE provides lapack.h, the declarations of the LAPACK routines in OpenBLAS; it is not linked.
pkg_check_modules(lapacke QUIET lapacke)
find_path(LAPACK_INCLUDE_DIR lapack.h HINTS ${lapacke_INCLUDE_DIRS} ${openblas_INCLUDE_DIRS} REQUIRED)
add_library(tess_openblas_header INTERFACE)
target_include_directories(tess_openblas_header SYSTEM INTERFACE ${openblas_INCLUDE_DIRS}
                           ${LAPACK_INCLUDE_DIR})
target_link_libraries(tess_openblas_header INTERFACE ${CMAKE_DL_LIBS})

# Likewise libmicrohttpd, when the scheduler's page has its first visitor.
pkg_check_modules(microhttpd REQUIRED libmicrohttpd>=0.9.71)

# Likewise OpenSSL, for the first encrypted data connection.
pkg_check_modules(openssl REQUIRED libssl>=3)

# The libraries of stores are loaded when one is needed. libbz2 has no file for pkg-config, and
# HDF5 has one only in some distributions.
pkg_check_modules(stores REQUIRED libzstd blosc liblz4 libdeflate liblzma liblzf zlib libcurl>=7.85
                  libzip>=1.7 expat libssl>=3)
pkg_search_module(hdf5 QUIET hdf5-serial hdf5)
find_path(HDF5_INCLUDE_DIR hdf5.h HINTS ${stores_INCLUDE_DIRS} ${hdf5_INCLUDE_DIRS} REQUIRED)
# pkg-config would also ask for the development files of all of libtiff's codecs.
find_path(TIFF_INCLUDE_DIR tiffio.h HINTS ${stores_INCLUDE_DIRS} REQUIRED)
add_library(tess_store_headers INTERFACE)
target_include_directories(tess_store_headers SYSTEM INTERFACE ${HDF5_INCLUDE_DIR}
                           ${TIFF_INCLUDE_DIR} ${stores_INCLUDE_DIRS})
