# SPDX-License-Identifier: Apache-2.0
#
# Tests of what cannot be seen from outside: mistakes and recorders that are put into programs, and
# parts of the daemons that are linked to unit tests.

# Functions of tests/planted that stand before others, by the linker's --wrap, in a program that is as
# it would be otherwise.
function(tess_plant target source)
    set(file ${CMAKE_CURRENT_SOURCE_DIR}/planted/${source})
    target_sources(${target} PRIVATE ${file})
    # The linker may take a shared library's use of a wrapped function for one of these.
    set_source_files_properties(${file} PROPERTIES COMPILE_OPTIONS -fvisibility=default)
    list(TRANSFORM ARGN PREPEND -Wl,--wrap=)
    target_link_options(${target} PRIVATE ${ARGN})
endfunction()

# A program for them: tests/<target>, the daemon of the folder once more.
function(tess_planted_daemon target folder)
    tess_sources(${folder} sources)
    add_executable(${target} ${sources})
    set_target_properties(${target} PROPERTIES
        RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tests)
    target_link_libraries(${target} PRIVATE tess_support tess_settings tess_warnings ${all_layers}
                                            PkgConfig::zmq tess_czmq)
endfunction()

# The order in which files are written, brought to the disk and named.
set(disk_calls pwrite ftruncate fsync fdatasync rename renameat)
foreach(target IN ITEMS unit_test_npy_write unit_test_npy_pairs unit_test_journal_file)
    tess_plant(${target} disk_order.c ${disk_calls})
endforeach()

tess_plant(unit_test_slab named_files.c open)

# The caches of an NFS client.
tess_plant(unit_test_shared_fs cached_fs.c open openat stat fstat fstatat statx fstatfs readlinkat)

target_sources(unit_test_journal_file PRIVATE
    ${PROJECT_SOURCE_DIR}/scheduler/daemon/journal_file.c)
