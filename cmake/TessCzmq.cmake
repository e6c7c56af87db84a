# SPDX-License-Identifier: Apache-2.0
#
# Defines tess_czmq, which is the system's CZMQ if there is one. Otherwise the source is downloaded
# and linked statically, since not every distribution packages it. To build offline, set
# TESSERA_CZMQ_ARCHIVE to a copy of the archive.

add_library(tess_czmq INTERFACE)
pkg_check_modules(czmq QUIET IMPORTED_TARGET libczmq>=4.2.0)
if(czmq_FOUND)
    target_link_libraries(tess_czmq INTERFACE PkgConfig::czmq)
    return()
endif()

set(TESSERA_CZMQ_ARCHIVE "https://deb.debian.org/debian/pool/main/c/czmq/czmq_4.2.1.orig.tar.gz"
    CACHE STRING "URL or path of the source archive of CZMQ 4.2.1")
message(STATUS "CZMQ is not installed; building it from ${TESSERA_CZMQ_ARCHIVE}")
include(FetchContent)
# Its own build files need an old CMake, so SOURCE_SUBDIR names a directory that has none.
FetchContent_Declare(czmq URL ${TESSERA_CZMQ_ARCHIVE} SOURCE_SUBDIR include TLS_VERIFY ON
    URL_HASH SHA256=5d720a204c2a58645d6f7643af15d563a712dad98c9d32c1ed913377daa6ac39)
FetchContent_MakeAvailable(czmq)

# The archive comes with the configuration of another machine, which enables optional libraries.
file(CONFIGURE OUTPUT ${czmq_SOURCE_DIR}/src/platform.h CONTENT "\
#define CZMQ_HAVE_LINUX 1
#define CZMQ_HAVE_SOCK_CLOEXEC 1
#define HAVE_GETIFADDRS 1
#define HAVE_NET_IF_H 1
")
file(GLOB czmq_sources ${czmq_SOURCE_DIR}/src/z*.c)
# Leave out its programs and its draft classes.
list(FILTER czmq_sources EXCLUDE REGEX "/z(args|http_[a-z_]*|makecert|osc|proc|sp|timerset|trie)\\.c$")
add_library(czmq_static STATIC EXCLUDE_FROM_ALL ${czmq_sources})
set_target_properties(czmq_static PROPERTIES C_EXTENSIONS ON EXPORT_COMPILE_COMMANDS OFF)
target_compile_options(czmq_static PRIVATE -w)
target_compile_definitions(czmq_static PUBLIC CZMQ_STATIC)
target_include_directories(czmq_static SYSTEM PUBLIC ${czmq_SOURCE_DIR}/include)
target_link_libraries(czmq_static PUBLIC PkgConfig::zmq Threads::Threads)
target_link_libraries(tess_czmq INTERFACE czmq_static)
