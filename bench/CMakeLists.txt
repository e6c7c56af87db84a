# SPDX-License-Identifier: Apache-2.0
#
# tessera-bench measures through the layers themselves, so it links the static libraries. Every
# build has it, with the suite `short`. TESSERA_BENCH adds the other suites, the programs that do the
# same work without Tessera, and the peers, which are in libexec/tessera beside bin.

tess_program(tessera-bench bench
             DEPENDS base kernel program storage exec graph plan scheduler_core worker_core wire net
                     runtime ops
             LIBRARIES PkgConfig::zmq PkgConfig::jansson tess_store_headers m)

# Connections of the bench itself go through its cables (bench_cable.c).
target_link_options(tessera-bench PRIVATE -Wl,--wrap=zmq_connect)

if(NOT TESSERA_BENCH)
    get_target_property(sources tessera-bench SOURCES)
    list(FILTER sources EXCLUDE REGEX "/(suite_[a-z]+|bench_(delay|store|swarm))\\.c$")
    set_target_properties(tessera-bench PROPERTIES SOURCES "${sources};suite_short.c")
    return()
endif()

set_property(SOURCE bench_suites.c PROPERTY COMPILE_DEFINITIONS BENCH_HAS_ALL)
if(TESSERA_PYTHON)
    set_property(SOURCE bench_suites.c APPEND PROPERTY COMPILE_DEFINITIONS BENCH_HAS_PYTHON)
    add_dependencies(tessera-bench python_core)
endif()

set(libexec ${PROJECT_BINARY_DIR}/libexec/tessera)
file(MAKE_DIRECTORY ${libexec})
file(CREATE_LINK ${CMAKE_CURRENT_SOURCE_DIR}/peer ${libexec}/peer SYMBOLIC)
file(GLOB peers CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/peer/*.py
                                  ${CMAKE_CURRENT_SOURCE_DIR}/peer/*.txt)
install(FILES ${peers} DESTINATION ${CMAKE_INSTALL_LIBEXECDIR}/tessera/peer)
install(DIRECTORY peer/file_programs DESTINATION ${CMAKE_INSTALL_LIBEXECDIR}/tessera/peer
        PATTERN __pycache__ EXCLUDE)

# Their inner loops may fuse multiplications and additions, and need not raise what nobody reads.
add_library(tess_limit STATIC limit/limit.c)
target_link_libraries(tess_limit PRIVATE tess_warnings PUBLIC tess_settings Threads::Threads)
tess_isa_objects(limit limit/isa_kernels.c tess_settings kernels)
add_library(tess_limit_isa STATIC limit/limit_isa.c ${kernels})
target_link_libraries(tess_limit_isa PRIVATE tess_settings tess_warnings)
set_source_files_properties(limit/isa_kernels.c PROPERTIES
    COMPILE_OPTIONS "-ffp-contract=fast;$<$<C_COMPILER_ID:GNU>:-fschedule-insns>")
foreach(isa IN LISTS TESS_ISA_LIST)
    # The 16 registers of AVX2 are not enough for loops that are unrolled further.
    if(NOT isa STREQUAL "avx2")
        target_compile_options(tess_limit_${isa} PRIVATE -funroll-loops)
    endif()
endforeach()

# The program limit-NAME of limit/limit_NAME.c.
function(tess_limit name)
    add_executable(limit-${name} limit/limit_${name}.c)
    set_target_properties(limit-${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${libexec})
    target_link_libraries(limit-${name} PRIVATE tess_settings tess_warnings tess_limit ${ARGN})
    install(TARGETS limit-${name}
            RUNTIME DESTINATION ${CMAKE_INSTALL_LIBEXECDIR}/tessera)
endfunction()

# Tessera loads OpenBLAS when it needs it; its limit is linked with it.
pkg_check_modules(openblas_linked REQUIRED IMPORTED_TARGET openblas)

tess_limit(normal tess_limit_isa)
tess_limit(bandwidth tess_limit_isa)
tess_limit(blas PkgConfig::openblas_linked)
tess_limit(round_trip PkgConfig::zmq)
tess_limit(stream)
tess_limit(delay)
tess_limit(spill)
tess_limit(checksum PkgConfig::xxhash)
pkg_check_modules(codecs REQUIRED IMPORTED_TARGET libzstd blosc libdeflate)
tess_limit(codec PkgConfig::codecs)
pkg_check_modules(crypto REQUIRED IMPORTED_TARGET libcrypto)
tess_limit(cipher PkgConfig::crypto)

# What scripts/instructions.sh counts the instructions of.
add_executable(instructions instructions/instructions.c)
set_target_properties(instructions PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${libexec})
target_link_libraries(instructions PRIVATE tess_settings tess_warnings tess_ops tess_plan
                                           tess_exec tess_scheduler_core)

# The example that the rows `climatology` run.
add_executable(bench_climatology ${PROJECT_SOURCE_DIR}/examples/climatology.c)
set_target_properties(bench_climatology PROPERTIES
    OUTPUT_NAME climatology RUNTIME_OUTPUT_DIRECTORY ${libexec})
target_link_libraries(bench_climatology PRIVATE tess_settings tess_warnings tess_ops)
add_dependencies(tessera-bench bench_climatology)
install(TARGETS bench_climatology RUNTIME DESTINATION ${CMAKE_INSTALL_LIBEXECDIR}/tessera)

# The tasks that the suite `queue` calls.
add_library(bench_tasks MODULE ${PROJECT_SOURCE_DIR}/examples/module/tasks.c)
set_target_properties(bench_tasks PROPERTIES
    PREFIX "" OUTPUT_NAME tasks LIBRARY_OUTPUT_DIRECTORY ${libexec})
target_link_libraries(bench_tasks PRIVATE tess_settings tess_warnings)
add_dependencies(tessera-bench bench_tasks)
install(TARGETS bench_tasks LIBRARY DESTINATION ${CMAKE_INSTALL_LIBEXECDIR}/tessera)

# The modules that cores/cores.py loads. Sanitizers replace the same functions as the model does.
if(NOT TESSERA_SANITIZE)
    file(GLOB model_sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/cores/model_*.c)
    add_library(cores-model MODULE ${model_sources})
    target_link_libraries(cores-model PRIVATE tess_settings tess_warnings Threads::Threads
                                              ${CMAKE_DL_LIBS})

    tess_sources(scheduler/daemon scheduler_sources)
    list(FILTER scheduler_sources EXCLUDE REGEX "_main\\.c$")
    get_target_property(scheduler_libraries tessera-scheduler LINK_LIBRARIES)
    add_library(cores-scheduler MODULE cores/scheduler.c ${scheduler_sources})
    target_link_libraries(cores-scheduler PRIVATE ${scheduler_libraries})
    set_target_properties(cores-model cores-scheduler PROPERTIES
        PREFIX "" LIBRARY_OUTPUT_DIRECTORY ${libexec})
endif()
