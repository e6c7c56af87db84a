# SPDX-License-Identifier: Apache-2.0
#
# Tessera: a library, two daemons and a benchmark program. One static library a layer; the shared
# library, the daemons and the tests are put together from them.

cmake_minimum_required(VERSION 4.4)

# The version is written once, in the public header.
file(STRINGS include/tessera/version.h version_line REGEX "define TESS_VERSION_TEXT")
string(REGEX MATCH "[0-9]+\\.[0-9]+\\.[0-9]+" TESSERA_VERSION "${version_line}")
project(tessera VERSION ${TESSERA_VERSION} LANGUAGES C
        DESCRIPTION "Chunked lazy arrays, computed by threads or by a cluster")

# scikit-build-core defines SKBUILD when it builds the Python package.
set(builds_all OFF)
if(PROJECT_IS_TOP_LEVEL AND NOT SKBUILD)
    set(builds_all ON)
endif()

option(TESSERA_WERROR "Treat warnings as errors" OFF)
option(TESSERA_TESTS "Build the tests" ${builds_all})
option(TESSERA_PLAIN_TESTS "Run the tests by tests/plain instead of Criterion" OFF)
option(TESSERA_BENCH "Build all suites of tessera-bench, and not only `short`" ${builds_all})
option(TESSERA_EXAMPLES "Build the examples" ${builds_all})
option(TESSERA_PYTHON "Build the extension of the Python package" OFF)
option(TESSERA_BUNDLE "Give the Python package private libraries (scripts/wheel.sh)" OFF)
option(TESSERA_CODEGEN "Generate machine code at run time, if Xbyak is installed" ON)
option(TESSERA_FUZZ "Build the fuzz targets with libFuzzer (clang only)" OFF)
set(TESSERA_KERNELS all CACHE STRING "Instruction sets: all, native, baseline, avx2 or avx512")
set(TESSERA_SANITIZE "" CACHE STRING "Sanitizers, as -fsanitize= takes them")

include(GNUInstallDirs)
include(cmake/TessSettings.cmake)
include(cmake/TessDependencies.cmake)
include(cmake/TessKernels.cmake)
include(cmake/TessLayers.cmake)

set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bin)
set(CMAKE_LIBRARY_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/lib)
set(CMAKE_ARCHIVE_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/lib)

# The layers, lowest first. A layer may include the headers of the layers it names and of theirs,
# and of no others; scripts/tidy.py reads this table and holds every #include against it.
tess_layer(base engine/base LIBRARIES Threads::Threads m ${CMAKE_DL_LIBS} PkgConfig::xxhash)
# gcc leaves the order of instructions to the processor, which looks ahead less than a group of
# blocks of random bits takes. With AVX-512, the source itself gives the order (isa_draw_stream.h).
set(is_avx512 "$<STREQUAL:$<TARGET_PROPERTY:NAME>,tess_kernel_avx512>")
set_source_files_properties(${PROJECT_SOURCE_DIR}/engine/kernel/isa_random.c
    ${PROJECT_SOURCE_DIR}/engine/kernel/isa_fold_drawn.c PROPERTIES
    COMPILE_OPTIONS "$<$<AND:$<C_COMPILER_ID:GNU>,$<NOT:${is_avx512}>>:-fschedule-insns>")
tess_layer(kernel engine/kernel DEPENDS base LIBRARIES tess_openblas_header PkgConfig::sleef)
tess_layer(codegen engine/codegen DEPENDS base kernel)
include(cmake/TessXbyak.cmake)
tess_layer(program engine/program DEPENDS base)
tess_layer(storage engine/storage DEPENDS base kernel
           LIBRARIES ${CMAKE_DL_LIBS} PkgConfig::jansson)
target_link_libraries(tess_storage PRIVATE tess_store_headers)
tess_layer(function engine/function KERNELS engine/ops DEPENDS base kernel storage)
tess_layer(exec engine/exec DEPENDS base kernel codegen program storage function)
tess_layer(graph engine/graph DEPENDS base storage function)
tess_layer(optimize engine/optimize DEPENDS base kernel function graph)
tess_layer(plan engine/plan DEPENDS base program function graph optimize)
tess_layer(scheduler_core scheduler/core WHOLE DEPENDS base program)
tess_layer(worker_core worker/core WHOLE DEPENDS base program)
tess_layer(wire scheduler/wire DEPENDS base program)
tess_layer(net engine/net DEPENDS base program wire
           LIBRARIES PkgConfig::zmq PkgConfig::jansson)
target_include_directories(tess_net SYSTEM PRIVATE ${openssl_INCLUDE_DIRS})
tess_layer(task engine/task DEPENDS base wire net)
tess_layer(record scheduler/record DEPENDS base program scheduler_core worker_core wire
           LIBRARIES Threads::Threads)
tess_layer(worker_loop worker/loop DEPENDS base program storage exec worker_core wire record net
           LIBRARIES PkgConfig::zmq)
tess_layer(runtime engine/runtime
           DEPENDS base kernel program storage exec graph plan scheduler_core worker_core wire net
                   task worker_loop
           LIBRARIES PkgConfig::zmq)
tess_layer(ops engine/ops DEPENDS base function graph runtime)

tess_shared_library(tessera)
tess_static_library(tessera)

# What the daemons alone have. CZMQ is theirs too: it keeps settings and signal handlers for a whole
# process, which a library has to leave to the program that uses it.
tess_layer(queue scheduler/queue DEPENDS base wire)
tess_layer(relay scheduler/relay DEPENDS base wire)
tess_layer(daemon engine/daemon DEPENDS base net LIBRARIES PkgConfig::zmq tess_czmq)
tess_layer(ranks engine/ranks DEPENDS base wire net LIBRARIES Threads::Threads)
tess_program(tessera-scheduler scheduler/daemon
             DEPENDS base program scheduler_core queue relay wire record net daemon)
tess_program(tessera-worker worker/daemon
             DEPENDS base worker_loop task daemon)
tess_program(tessera-cli scheduler/cli DEPENDS base net ranks LIBRARIES PkgConfig::jansson)
set_target_properties(tessera-cli PROPERTIES OUTPUT_NAME tessera)
tess_program(tessera-store engine/shell DEPENDS ops)

add_subdirectory(bench)
if(TESSERA_EXAMPLES)
    add_subdirectory(examples)
endif()
if(TESSERA_PYTHON)
    add_subdirectory(python)
endif()
include(cmake/TessInstall.cmake)
if(PROJECT_IS_TOP_LEVEL)
    include(cmake/TessPackage.cmake)
endif()
if(TESSERA_TESTS)
    enable_testing()
    add_subdirectory(tests)
endif()
