# SPDX-License-Identifier: Apache-2.0
#
# Tests that start the daemons of this build, which they find by the environment variables that
# tess_add_test() sets. Each has a directory and ports of its own, so they can run together.

# An entry of ctest for real processes. With a sanitizer they take more memory, which is then not
# measured (TESSERA_SANITIZED).
function(tess_add_cluster_test name)
    tess_add_test(cluster.${name} cluster ${ARGN})
    tess_start_early(cluster.${name})
endfunction()

file(GLOB programs CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/cluster/*.c)
foreach(source IN LISTS programs)
    cmake_path(GET source STEM stem)
    tess_plain_test(cluster_${stem} ${source})
    tess_add_cluster_test(${stem} COMMAND cluster_${stem})
endforeach()

file(GLOB shell_scripts CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/cluster/test_*.sh)
foreach(source IN LISTS shell_scripts)
    cmake_path(GET source STEM stem)
    tess_add_cluster_test(${stem} COMMAND sh ${source})
endforeach()

tess_thorough(cluster.limits)

set(held_calls tsi_exec_run tsi_run_check tsi_pipeline_run tsi_team_for)
tess_planted_daemon(held_worker worker/daemon)
tess_plant(held_worker held_task.c ${held_calls})
tess_plant(cluster_cancel held_task.c ${held_calls})

add_library(blas_that_exits MODULE planted/blas_that_exits.c)
set_target_properties(blas_that_exits PROPERTIES
    PREFIX "" LIBRARY_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tests)
target_link_libraries(blas_that_exits PRIVATE tess_settings tess_warnings tess_openblas_header)
target_compile_options(blas_that_exits PRIVATE -fvisibility=default)

set(door_calls zmq_setsockopt zmq_send)
tess_planted_daemon(open_scheduler scheduler/daemon)
tess_plant(open_scheduler open_door.c ${door_calls})

# Links that a test blocks: connections go where it says.
set(detour_calls tsi_stream_connect tsi_fetcher_new)
tess_planted_daemon(detour_worker worker/daemon)
tess_plant(detour_worker detour.c ${detour_calls})
tess_plant(cluster_firewall detour.c ${detour_calls})

# Modules of functions, the example among them.
foreach(source ../examples/module/halve.c planted/unruly_module.c
               ../examples/module/tasks.c planted/unruly_tasks.c planted/nested_tasks.c)
    cmake_path(GET source STEM stem)
    add_library(${stem} MODULE ${source})
    set_target_properties(${stem} PROPERTIES
        PREFIX "" LIBRARY_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tests)
    target_link_libraries(${stem} PRIVATE tess_settings tess_warnings)
    add_dependencies(cluster_module ${stem} blas_that_exits)
endforeach()
target_link_libraries(nested_tasks PRIVATE tessera)
