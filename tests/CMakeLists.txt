# SPDX-License-Identifier: Apache-2.0
#
# The entries of ctest. Those with the label `thorough` run only in scripts/check.sh, and those
# with the label `quick` are all that scripts/test.sh runs without --all.
#
#   unit/test_*.c, api/test_*.c   Criterion suites, one entry a file; with TESSERA_PLAIN_TESTS,
#                                 without Criterion and under ThreadSanitizer, they are run by plain/
#   race/*.c                      plain programs with threads, the ones that ThreadSanitizer runs
#   sim/*_main.c                  plain programs; the other files of sim/ are linked to each
#   fuzz/fuzz_*.c                 fuzz targets, run over their corpus
#   cluster/*.c, cluster/*.sh     real daemons on this machine
#   planted/*.c                   mistakes and recorders that planted.cmake and cluster.cmake put into
#                                 programs for them
#   bench/                        tessera-bench
#   python/                       the Python package, by pytest
#   build/                        headers, exported symbols, installation
#   ../examples/*.c               the examples

set(all_layers tess_ranks tess_queue tess_relay tess_worker_loop tess_record tess_daemon tess_ops tess_runtime tess_net tess_wire tess_worker_core tess_scheduler_core tess_plan
               tess_graph tess_exec tess_function tess_storage tess_program tess_kernel tess_base)
set(words_of_failure "(Address|Leak|Thread|Memory)Sanitizer|runtime error:|Assertion Failed")
set(with_tsan OFF)
set(seconds_max 300)
if(TESSERA_SANITIZE MATCHES "thread")
    set(with_tsan ON)
    set(seconds_max 1200) # naive oracles are some twenty times slower
elseif(CMAKE_CROSSCOMPILING)
    set(seconds_max 1200) # and so is an emulator
endif()

# An entry of ctest with what holds for all of them. A leak, or an assertion after the test's own end,
# does not fail a Criterion run by itself, so words in the output do. A scheduler of the user's is left
# alone.
function(tess_add_test name label)
    add_test(NAME ${name} ${ARGN} WORKING_DIRECTORY ${PROJECT_BINARY_DIR})
    set_tests_properties(${name} PROPERTIES
        LABELS ${label} TIMEOUT ${seconds_max} FAIL_REGULAR_EXPRESSION "${words_of_failure}")
    set_property(TEST ${name} APPEND PROPERTY ENVIRONMENT
        TESSERA_BIN=${PROJECT_BINARY_DIR}/bin
        TESSERA_SOURCE=${PROJECT_SOURCE_DIR}
        TESSERA_SCHEDULER=
        AWS_EC2_METADATA_DISABLED=true
        NO_GCE_CHECK=true
        TESSERA_CHECK_MEMORY=1
        TESSERA_SANITIZED=${TESSERA_SANITIZE}
        ASAN_OPTIONS=handle_sigbus=0:detect_stack_use_after_return=1
        LSAN_OPTIONS=print_suppressions=0:suppressions=${PROJECT_SOURCE_DIR}/tests/lsan.supp
        UBSAN_OPTIONS=print_stacktrace=1
        TSAN_OPTIONS=handle_sigbus=0:halt_on_error=1:suppressions=${PROJECT_SOURCE_DIR}/tests/race/tsan.supp)
endfunction()

# Tests that start daemons take longest, so they start first. They end with 77 if the machine lacks
# something that they need.
function(tess_start_early)
    set_tests_properties(${ARGN} PROPERTIES COST 100 SKIP_RETURN_CODE 77)
endfunction()

# Tests that are slow and rarely fail.
function(tess_thorough)
    set_property(TEST ${ARGN} APPEND PROPERTY LABELS thorough)
    set_property(TEST ${ARGN} PROPERTY TIMEOUT 5400)
endfunction()

# What the tests share: helpers that any test may call.
tess_sources(tests/support support_sources)
if(support_sources)
    add_library(tess_support STATIC ${support_sources})
    target_link_libraries(tess_support PRIVATE tess_warnings PUBLIC ${all_layers})
else()
    add_library(tess_support INTERFACE)
    target_link_libraries(tess_support INTERFACE ${all_layers})
endif()

# There are a hundred test programs, and gold links them several times faster.
include(CheckLinkerFlag)
check_linker_flag(C -fuse-ld=gold TESS_HAS_GOLD)

# A program with a main() of its own.
function(tess_plain_test target)
    add_executable(${target} ${ARGN})
    set_target_properties(${target} PROPERTIES
        RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tests)
    target_link_libraries(${target} PRIVATE tess_support tess_warnings ${all_layers})
    if(TESS_HAS_GOLD AND TESSERA_SANITIZE STREQUAL "" AND NOT CMAKE_CROSSCOMPILING)
        target_link_options(${target} PRIVATE -fuse-ld=gold)
    endif()
endfunction()

# The files of a folder are linked into one program, except for those that replace a function of the
# C library, or that planted.cmake links in another way.
set(own_programs
    api_test_forked api_test_lifetime api_test_memory api_test_save api_test_steady
    unit_test_codegen unit_test_cores_steady unit_test_journal_file unit_test_npy_pairs
    unit_test_npy_write unit_test_shared_fs unit_test_slab)

# A file of Criterion tests. Its entry selects the suites of the file, so no other file of the
# folder may use their names.
function(tess_test folder source)
    cmake_path(GET source STEM stem)
    string(REGEX REPLACE "^test_" "${folder}." name ${stem})
    set(target ${folder}_tests)
    if(${folder}_${stem} IN_LIST own_programs)
        set(target ${folder}_${stem})
    endif()
    if(NOT TARGET ${target})
        tess_plain_test(${target})
        add_dependencies(suites ${target})
        target_link_libraries(${target} PRIVATE tess_criterion m)
        # Optimizing the assertions any further takes longer than running them.
        target_compile_options(${target} PRIVATE $<$<CONFIG:Release>:-O1>)
    endif()
    target_sources(${target} PRIVATE ${source})

    file(STRINGS ${source} suites REGEX "^Test\\(")
    list(TRANSFORM suites REPLACE "^Test\\(([A-Za-z0-9_]+),.*" "\\1")
    list(REMOVE_DUPLICATES suites)
    list(JOIN suites "|" suites)
    tess_add_test(${name} ${folder} COMMAND ${target} --filter "@(${suites})/*")
    set(no_tests "Tested: 0 ")
    if(NOT TESSERA_SANITIZE STREQUAL "")
        # Some files skip all their tests under a sanitizer, and then list them after this line.
        string(APPEND no_tests "[^\n]*\n*$")
    endif()
    set_property(TEST ${name} APPEND PROPERTY FAIL_REGULAR_EXPRESSION "${no_tests}")
endfunction()

if(NOT TESSERA_FUZZ)
    pkg_check_modules(criterion IMPORTED_TARGET criterion)
    if(TESSERA_PLAIN_TESTS OR with_tsan OR NOT criterion_FOUND)
        add_library(tess_criterion OBJECT plain/plain.c)
        target_include_directories(tess_criterion PUBLIC plain)
        target_link_libraries(tess_criterion PRIVATE tess_settings tess_warnings)
    else()
        add_library(tess_criterion OBJECT unit/report_skips.c)
        target_link_libraries(tess_criterion PUBLIC PkgConfig::criterion
                                             PRIVATE tess_settings tess_warnings)
    endif()
    add_custom_target(suites)
    foreach(folder IN ITEMS unit api)
        file(GLOB sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/${folder}/test_*.c)
        foreach(source IN LISTS sources)
            tess_test(${folder} ${source})
        endforeach()
    endforeach()
    tess_thorough(unit.battery) # test vectors fix the generator's bits
endif()

if(NOT TESSERA_FUZZ)
    include(planted.cmake)
    include(race.cmake)
    include(sim.cmake)
    include(cluster.cmake)
    include(bench.cmake)
    include(examples.cmake)
    include(build.cmake)
    include(python.cmake)
    include(crush.cmake)
endif()
include(fuzz.cmake)
if(NOT TESSERA_FUZZ)
    include(quick.cmake)
endif()
