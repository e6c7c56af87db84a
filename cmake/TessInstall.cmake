# SPDX-License-Identifier: Apache-2.0
#
# What an installation has: the library, its headers, the manual pages, a pkg-config file, and a
# CMake package that gives the targets tessera::tessera and tessera::tessera_static. Programs install
# themselves in tess_program().

include(CMakePackageConfigHelpers)

set(package_dir ${CMAKE_INSTALL_LIBDIR}/cmake/tessera)

# The source of the module for Fortran, which takes no compiler of that to make.
set(fortran_module ${PROJECT_BINARY_DIR}/tessera.f90)
file(GLOB fortran_inputs CONFIGURE_DEPENDS cmake/fortran/* include/tessera/*.h)
add_custom_command(OUTPUT ${fortran_module} DEPENDS ${fortran_inputs}
    COMMAND ${CMAKE_COMMAND} -DINCLUDE=${PROJECT_SOURCE_DIR}/include -DOUT=${fortran_module}
            -P ${PROJECT_SOURCE_DIR}/cmake/fortran/module.cmake)
add_custom_target(fortran_module DEPENDS ${fortran_module})
add_dependencies(tessera fortran_module)

install(TARGETS tessera tessera_static EXPORT tessera-targets
        LIBRARY DESTINATION ${CMAKE_INSTALL_LIBDIR} ARCHIVE DESTINATION ${CMAKE_INSTALL_LIBDIR})
install(FILES include/tessera.h include/tessera.hpp ${fortran_module}
        DESTINATION ${CMAKE_INSTALL_INCLUDEDIR})
install(DIRECTORY include/tessera DESTINATION ${CMAKE_INSTALL_INCLUDEDIR}
        FILES_MATCHING PATTERN "*.h")

file(GLOB manual_pages CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/docs/reference/man/*.1)
if(manual_pages)
    install(FILES ${manual_pages} DESTINATION ${CMAKE_INSTALL_MANDIR}/man1)
endif()

# The file says where everything is from where it is itself, so an installation may be moved, or be
# staged by --prefix. An absolute libdir or includedir is taken as it is.
cmake_path(APPEND CMAKE_INSTALL_FULL_LIBDIR pkgconfig OUTPUT_VARIABLE pc_dir)
file(RELATIVE_PATH pc_to_prefix ${pc_dir} ${CMAKE_INSTALL_PREFIX})
cmake_path(APPEND pc_prefix "\${pcfiledir}" ${pc_to_prefix})
cmake_path(APPEND pc_libdir "\${prefix}" ${CMAKE_INSTALL_LIBDIR})
cmake_path(APPEND pc_includedir "\${prefix}" ${CMAKE_INSTALL_INCLUDEDIR})
get_target_property(pc_private tessera_static INTERFACE_LINK_LIBRARIES)
list(JOIN pc_private " " pc_private)
configure_file(cmake/tessera.pc.in tessera.pc @ONLY)
install(FILES ${PROJECT_BINARY_DIR}/tessera.pc DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig)

install(EXPORT tessera-targets NAMESPACE tessera:: DESTINATION ${package_dir})
configure_package_config_file(cmake/tessera-config.cmake.in tessera-config.cmake
                              INSTALL_DESTINATION ${package_dir})
write_basic_package_version_file(tessera-config-version.cmake COMPATIBILITY SameMajorVersion)
install(FILES ${PROJECT_BINARY_DIR}/tessera-config.cmake
              ${PROJECT_BINARY_DIR}/tessera-config-version.cmake
        DESTINATION ${package_dir})

install(DIRECTORY examples/deploy DESTINATION ${CMAKE_INSTALL_DATADIR}/tessera)
