# SPDX-License-Identifier: Apache-2.0
#
# tessera-bench: its command line and reports, and every bench once in its smallest size.

if(NOT TESSERA_BENCH)
    return()
endif()

file(GLOB shell_scripts CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/bench/test_*.sh)
foreach(source IN LISTS shell_scripts)
    cmake_path(GET source STEM stem)
    string(REGEX REPLACE "^test_" "" name ${stem})
    tess_add_test(bench.${name} bench COMMAND sh ${source})
    tess_start_early(bench.${name})
endforeach()
tess_thorough(bench.quick)

tess_plain_test(bench_stats ${CMAKE_CURRENT_SOURCE_DIR}/bench/stats.c
                            ${PROJECT_SOURCE_DIR}/bench/bench_stats.c
                            ${PROJECT_SOURCE_DIR}/bench/bench_text.c)
target_link_libraries(bench_stats PRIVATE m)
tess_add_test(bench.stats bench COMMAND bench_stats)

if(TARGET cores-model)
    get_target_property(model_sources cores-model SOURCES)
    list(FILTER model_sources EXCLUDE REGEX "model_cpu\\.c$")
    add_executable(bench_model ${CMAKE_CURRENT_SOURCE_DIR}/bench/model.c ${model_sources})
    set_target_properties(bench_model PROPERTIES
        RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tests)
    target_link_libraries(bench_model PRIVATE tess_settings tess_warnings Threads::Threads
                                              ${CMAKE_DL_LIBS})
    tess_add_test(bench.model bench COMMAND bench_model)
endif()
