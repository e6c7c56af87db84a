# SPDX-License-Identifier: Apache-2.0
#
# The directory tessera/bundled of the self-contained wheel (engine/base/loader.c).
#
# auditwheel copies into the wheel only libraries that are linked, and gives them private names. So
# each library that Tessera loads on first use is represented by an empty library that links it.
# dlsym() on the empty library searches its dependencies.

set(empty ${CMAKE_CURRENT_BINARY_DIR}/empty.c)
file(CONFIGURE OUTPUT ${empty} CONTENT "\n")

# A module in tessera/bundled that is called `file`.
function(tess_bundle name file)
    add_library(bundled_${name} MODULE ${empty})
    set_target_properties(bundled_${name} PROPERTIES PREFIX "" SUFFIX "" OUTPUT_NAME ${file}
                          LIBRARY_OUTPUT_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR}/bundled)
    target_link_libraries(bundled_${name} PRIVATE ${ARGN})
    add_dependencies(python_package bundled_${name})
    install(TARGETS bundled_${name} LIBRARY DESTINATION tessera/bundled ${in_package})
endfunction()

# Debian's libtiff links JBIG-KIT, which is under the GPL. The wheel that is cross-compiled from
# Debian's packages therefore uses the libtiff of the system.
if(NOT CMAKE_CROSSCOMPILING)
    set(tiff libtiff.so.6)
endif()

# Where conda-forge and Debian have different names, both are listed.
foreach(names IN ITEMS libblosc.so.1 libbz2.so.1.0 libcurl.so.4 libdeflate.so.0
        "libhdf5.so.310;libhdf5_serial.so.103" liblz4.so.1 liblzf.so.1 liblzma.so.5
        libmicrohttpd.so.12 libssl.so.3 ${tiff} "libutf8proc.so.3;libutf8proc.so.2" libz.so.1
        "libzip.so.5;libzip.so.4" libzstd.so.1)
    string(MAKE_C_IDENTIFIER "${names}" name)
    find_library(${name}_path NAMES ${names} REQUIRED)
    cmake_path(GET ${name}_path FILENAME file)
    tess_bundle(${name} ${file} -Wl,--no-as-needed ${${name}_path})
endforeach()

# OpenBLAS is linked anew with -Bsymbolic. Its LAPACK then calls its own BLAS, even in a process
# that has loaded another one globally.
find_library(openblas_archive libopenblas.a REQUIRED)
find_library(gfortran_path libgfortran.so.5 REQUIRED)
tess_bundle(openblas libopenblas.so.0 -Wl,-Bsymbolic,-z,defs,-z,noexecstack
            "$<LINK_LIBRARY:WHOLE_ARCHIVE,${openblas_archive}>" ${gfortran_path} Threads::Threads m)

# auditwheel expects every system to have expat, but minimal ones do not.
find_library(expat_archive libexpat.a REQUIRED)
tess_bundle(expat libexpat.so.1 -Wl,-Bsymbolic,-z,defs "$<LINK_LIBRARY:WHOLE_ARCHIVE,${expat_archive}>")
