# SPDX-License-Identifier: Apache-2.0
#
# tessera._core, the extension of the Python package. It is linked with libtessera.so, which lies
# beside it both in the build tree and in the installed package.

find_package(Python3 3.14 REQUIRED COMPONENTS Interpreter)

# A free-threaded interpreter has no stable ABI, and CMake finds its headers only on request.
execute_process(
    COMMAND ${Python3_EXECUTABLE} -c "from sysconfig import get_config_vars as get
print(*get('Py_GIL_DISABLED', 'EXT_SUFFIX', 'INCLUDEPY'), sep=';', end='')"
    OUTPUT_VARIABLE interpreter COMMAND_ERROR_IS_FATAL ANY)
list(POP_FRONT interpreter is_free_threaded extension_suffix Python3_INCLUDE_DIRS)
if(NOT EXISTS ${Python3_INCLUDE_DIRS}/Python.h)
    message(FATAL_ERROR "Tessera needs the headers of ${Python3_EXECUTABLE}, which are not installed")
endif()
set(extension_api "")
if(NOT is_free_threaded STREQUAL "1")
    # In later versions of the stable ABI, every change of a reference count is a call.
    set(extension_suffix .abi3.so)
    set(extension_api Py_LIMITED_API=0x030B0000)
endif()

tess_sources(python/core core_sources)
add_library(python_core MODULE ${core_sources})
set_target_properties(python_core PROPERTIES
    PREFIX "" OUTPUT_NAME _core SUFFIX ${extension_suffix}
    BUILD_WITH_INSTALL_RPATH ON INSTALL_RPATH "$ORIGIN")
target_compile_definitions(python_core PRIVATE ${extension_api})
target_include_directories(python_core SYSTEM PRIVATE ${Python3_INCLUDE_DIRS} ${jansson_INCLUDE_DIRS})
target_link_libraries(python_core PRIVATE tess_settings tess_warnings tessera)
# For process.c, publish.c, tensor.c, tree.c and the parser of NetCDF-3 headers, which the library does
# not export.
target_link_libraries(python_core PRIVATE $<TARGET_FILE:tess_storage> $<TARGET_FILE:tess_base>
                                          PkgConfig::xxhash ${CMAKE_DL_LIBS})
target_link_options(python_core PRIVATE -Wl,--exclude-libs,ALL)
add_dependencies(python_core tess_storage tess_base)
# Python keeps functions and data in the same kind of pointer.
set_source_files_properties(${core_sources} PROPERTIES COMPILE_OPTIONS -Wno-pedantic)

# tessera._daemon is tessera-worker for an interpreter to run. It has its own copy of the engine,
# whose symbols must not be taken for those of libtessera.so in the same process.
tess_sources(worker/daemon daemon_sources)
list(FILTER daemon_sources EXCLUDE REGEX "worker_main\\.c$")
add_library(python_daemon MODULE daemon/py_daemon.c daemon/py_operate.c core/py_section.c
                                 ${daemon_sources})
set_target_properties(python_daemon PROPERTIES
    PREFIX "" OUTPUT_NAME _daemon SUFFIX ${extension_suffix})
target_compile_definitions(python_daemon PRIVATE ${extension_api})
target_include_directories(python_daemon SYSTEM PRIVATE ${Python3_INCLUDE_DIRS})
target_link_libraries(python_daemon PRIVATE tess_settings tess_warnings tess_worker_loop tess_task
                                            tess_daemon)
target_link_options(python_daemon PRIVATE -Wl,--exclude-libs,ALL)
add_dependencies(python_core python_daemon)

# tessera._ranks moves the messages of tessera.mpi. It has its own copy of the lower layers, too.
tess_sources(python/ranks ranks_sources)
add_library(python_ranks MODULE ${ranks_sources} core/py_section.c)
set_target_properties(python_ranks PROPERTIES
    PREFIX "" OUTPUT_NAME _ranks SUFFIX ${extension_suffix})
target_compile_definitions(python_ranks PRIVATE ${extension_api})
target_include_directories(python_ranks SYSTEM PRIVATE ${Python3_INCLUDE_DIRS})
target_link_libraries(python_ranks PRIVATE tess_settings tess_warnings tess_ranks)
target_link_options(python_ranks PRIVATE -Wl,--exclude-libs,ALL)
set_source_files_properties(${ranks_sources} PROPERTIES COMPILE_OPTIONS -Wno-pedantic)
add_dependencies(python_core python_ranks)

# The target python_package builds the compiled files of the package, and the component `python`
# installs them. A wheel cannot hold symbolic links, so the library gets the name that is loaded.
set(programs tessera-bench tessera-cli tessera-scheduler tessera-store tessera-worker)
set(in_package COMPONENT python EXCLUDE_FROM_ALL)
add_custom_target(python_package)
add_dependencies(python_package python_core ${programs})
install(TARGETS python_core python_daemon python_ranks LIBRARY DESTINATION tessera ${in_package})
install(TARGETS ${programs} RUNTIME DESTINATION tessera/bin ${in_package})
install(PROGRAMS $<TARGET_FILE:tessera> DESTINATION tessera
        RENAME $<TARGET_SONAME_FILE_NAME:tessera> ${in_package})

if(SKBUILD)
    install(DIRECTORY ${PROJECT_SOURCE_DIR}/docs/reference/man/
            DESTINATION ${SKBUILD_DATA_DIR}/share/man/man1 ${in_package} FILES_MATCHING PATTERN "*.1")
endif()

if(TESSERA_BUNDLE)
    include(bundled.cmake)
endif()
