# SPDX-License-Identifier: Apache-2.0
#
# The simulator: one program for each *_main.c, with the other files of the folder in a library.

file(GLOB sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/sim/*.c)
set(mains ${sources})
list(FILTER mains INCLUDE REGEX "_main\\.c$")
list(FILTER sources EXCLUDE REGEX "_main\\.c$")
add_library(tess_sim STATIC ${sources})
target_link_libraries(tess_sim PRIVATE tess_warnings PUBLIC tess_support ${all_layers})
foreach(source IN LISTS mains)
    cmake_path(GET source STEM stem)
    tess_plain_test(${stem} ${source})
    target_link_libraries(${stem} PRIVATE tess_sim)
endforeach()

# 2,000 seeds, in parts that can run beside each other. A sanitizer's build is ten times as slow and
# runs a tenth of them.
set(seeds_of_part 250)
if(NOT TESSERA_SANITIZE STREQUAL "")
    set(seeds_of_part 25)
endif()
foreach(part RANGE 7)
    math(EXPR first "1 + ${part} * ${seeds_of_part}")
    tess_add_test(sim.seeds_${part} sim COMMAND sim_main --seeds ${first} ${seeds_of_part})
    if(part GREATER 0)
        tess_thorough(sim.seeds_${part})
    endif()
endforeach()

# A lost chunk of a published array is to come from a client that has left for good.
tess_add_test(sim.gone_client sim COMMAND sim_main --seed 21855)
# The same, while the lease of that client has not yet expired.
tess_add_test(sim.absent_client sim COMMAND sim_main --seed 1702)
# A task fails on the home of its job, and must be retried elsewhere.
tess_add_test(sim.failed_at_home sim COMMAND sim_main --seed 2297)
tess_add_test(sim.loops sim COMMAND sim_main --loops --seeds 1 20)
tess_add_test(sim.loops_thorough sim COMMAND sim_main --loops --seeds 21 80)
tess_add_test(sim.mixed sim COMMAND sim_main --mixed --seeds 1 50)
tess_add_test(sim.mixed_thorough sim COMMAND sim_main --mixed --seeds 51 150)
tess_thorough(sim.loops_thorough sim.mixed_thorough)
tess_add_test(sim.passes sim COMMAND sim_passes_main 1 21)
# A leader halves the pile of this seed, which still needs a second pass.
tess_add_test(sim.passes_after_leader sim COMMAND sim_passes_main 239 1)
if(TESSERA_SANITIZE STREQUAL "")
    tess_add_test(sim.passes_thorough sim COMMAND sim_passes_main 22 320)
    tess_thorough(sim.passes_thorough)
    tess_add_test(sim.network sim COMMAND sim_network_main 4 2 10)
    tess_add_test(sim.network_broadcast sim COMMAND sim_network_main 32 2 10 anomalies)
    tess_add_test(sim.network_shuffle sim COMMAND sim_network_main 16 2 10 rechunk)
    tess_add_test(sim.network_small_lag sim COMMAND sim_network_main 32 1 10 small-lag)
    tess_add_test(sim.network_small_mean sim COMMAND sim_network_main 128 1 10 small-mean)
    tess_add_test(sim.network_small_stencil sim COMMAND sim_network_main 128 1 10 small-stencil)
    # Explain predicts the traffic of reductions and groups within a factor of two.
    foreach(job IN ITEMS reduce group)
        tess_add_test(sim.traffic_${job} sim COMMAND sim_traffic_main slabs 2,8,64 2 4 ${job})
        tess_add_test(sim.traffic_${job}_thorough sim COMMAND sim_traffic_main all 12,40 3 2 ${job})
        tess_thorough(sim.traffic_${job}_thorough)
    endforeach()
    # A source that is joined with the halo of its neighbour must not follow that neighbour.
    tess_add_test(sim.traffic_lag sim COMMAND sim_traffic_main days 3,16 4 8 lag)
    foreach(job IN ITEMS stencil loop anomalies thick-anomalies rechunk)
        tess_add_test(sim.network_${job} sim COMMAND sim_network_main 256 8 10 ${job})
        tess_thorough(sim.network_${job})
    endforeach()
    # On 256 workers, the scheduler's own time keeps these from their target (see "Slow links" in
    # the benchmarks). Each must still reach a lower share of the limit, and move little.
    set_tests_properties(sim.network_loop PROPERTIES
        PASS_REGULAR_EXPRESSION " ([3-9][0-9]|100) % +0[.]0[0-4]")
    set_tests_properties(sim.network_anomalies PROPERTIES
        PASS_REGULAR_EXPRESSION " ([4-9][0-9]|100) % +0[.][01]")
    set_tests_properties(sim.network_thick-anomalies PROPERTIES
        PASS_REGULAR_EXPRESSION " ([6-9][0-9]|100) % +0[.][01]")
    set_tests_properties(sim.network_rechunk PROPERTIES
        PASS_REGULAR_EXPRESSION " ([3-9][0-9]|100) % +(0[.]|1[.]0)")
endif()
tess_add_test(sim.big sim COMMAND sim_main --big 200 100000)
if(TESSERA_SANITIZE STREQUAL "")
    tess_add_test(sim.exhaustive sim COMMAND sim_main --exhaustive)
    tess_thorough(sim.exhaustive)
endif()

# The cores once more, with room for the mistakes of engine/base/planted.h. The objects are named
# before the libraries, so that their functions are taken.
tess_sources(scheduler/core scheduler_sources)
tess_sources(worker/core worker_sources)
add_library(tess_planted OBJECT ${scheduler_sources} ${worker_sources})
target_link_libraries(tess_planted PRIVATE tess_warnings tess_settings tess_program)
target_compile_definitions(tess_planted PRIVATE TSI_PLANT)
target_sources(sim_planted_main PRIVATE $<TARGET_OBJECTS:tess_planted>)
target_compile_definitions(sim_planted_main PRIVATE TSI_PLANT)
# A mistake may well be one that a sanitizer stops at, in words that fail the test.
if(TESSERA_SANITIZE STREQUAL "")
    tess_add_test(sim.planted sim COMMAND sim_planted_main)
    tess_thorough(sim.planted)
endif()

# The cores and the index maps a third time, with a call in each basic block that counts it.
add_library(tess_counted OBJECT ${scheduler_sources} ${worker_sources}
            ${PROJECT_SOURCE_DIR}/engine/program/index_map.c
            ${PROJECT_SOURCE_DIR}/engine/program/program.c
            ${PROJECT_SOURCE_DIR}/engine/program/readers.c)
target_link_libraries(tess_counted PRIVATE tess_warnings tess_settings tess_program)
target_compile_options(tess_counted PRIVATE -fsanitize-coverage=trace-pc)
target_sources(sim_scale_main PRIVATE $<TARGET_OBJECTS:tess_counted>)
if(TESSERA_SANITIZE STREQUAL "")
    foreach(setting IN ITEMS one four loss spill)
        tess_add_test(sim.scale_${setting} sim COMMAND sim_scale_main all all ${setting})
    endforeach()
    tess_thorough(sim.scale_four sim.scale_loss sim.scale_spill)
endif()
