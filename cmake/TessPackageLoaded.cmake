# SPDX-License-Identifier: Apache-2.0
#
# cpack runs this file to list the packages of the libraries that Tessera loads on first use. Their
# names differ between releases of Debian, so it asks dpkg which package owns each library.

if(NOT CPACK_GENERATOR STREQUAL "DEB")
    return()
endif()

set(CPACK_DEBIAN_PACKAGE_DEPENDS libopenblas0) # any of its variants will do
foreach(name IN ITEMS blosc bz2 curl deflate expat hdf5_serial lz4 lzf lzma microhttpd ssl tiff
                      utf8proc z zip zstd)
    file(REAL_PATH ${CPACK_TESSERA_LIBRARY_DIRECTORY}/lib${name}.so library)
    string(REGEX REPLACE "^/usr/" "*/" pattern ${library}) # dpkg may know it below /lib
    execute_process(COMMAND dpkg-query --search ${pattern} OUTPUT_VARIABLE owner
                    COMMAND_ERROR_IS_FATAL ANY)
    string(REGEX MATCH "^[^:]+" package "${owner}")
    string(APPEND CPACK_DEBIAN_PACKAGE_DEPENDS ", ${package}")
endforeach()
