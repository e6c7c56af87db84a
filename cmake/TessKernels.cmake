# SPDX-License-Identifier: Apache-2.0
#
# The instruction sets that the files isa_*.c are compiled for, and their flags.
#
# The flag -ffp-contract=off holds for all of them, so the compiler fuses no multiply-add by itself.
# Nobody reads errno or the exception flags of their floats, which would keep sqrt and comparisons
# from being vectorized; the values are the same with and without the two flags that say so.

set(TESS_ISA_LIST baseline)
set(TESS_IS_X86 OFF)
if(CMAKE_SYSTEM_PROCESSOR MATCHES "^(x86_64|amd64|AMD64)$")
    set(TESS_IS_X86 ON)
    list(APPEND TESS_ISA_LIST avx2 avx512)
endif()

set(only ${TESSERA_KERNELS})
if(only STREQUAL "native")
    if(CMAKE_CROSSCOMPILING)
        message(FATAL_ERROR "TESSERA_KERNELS cannot be native in a cross build")
    endif()
    try_run(native_index has_compiled
        SOURCES ${CMAKE_CURRENT_LIST_DIR}/processor_level.c
        NO_CACHE CMAKE_FLAGS -DINCLUDE_DIRECTORIES=${PROJECT_SOURCE_DIR})
    list(GET TESS_ISA_LIST ${native_index} only)
endif()
if(only IN_LIST TESS_ISA_LIST)
    set(TESS_ISA_LIST ${only})
elseif(NOT only STREQUAL "all")
    list(JOIN TESS_ISA_LIST ", " names)
    message(FATAL_ERROR "TESSERA_KERNELS is \"${only}\", but must be all, native or one of: ${names}")
endif()
list(JOIN TESS_ISA_LIST ", " names)
message(STATUS "Kernels: ${names}")

if(TESS_ISA_LIST MATCHES "^[^;]+$")
    set(TSI_ONLY_ISA ${TESS_ISA_LIST})
endif()
file(CONFIGURE OUTPUT generated/tessera_kernels.h CONTENT "#cmakedefine TSI_ONLY_ISA @TSI_ONLY_ISA@\n")
target_include_directories(tess_settings INTERFACE ${PROJECT_BINARY_DIR}/generated)

set(TESS_ISA_FLAGS_baseline "")
set(TESS_ISA_FLAGS_avx2 -mavx2 -mfma)
if(CMAKE_C_COMPILER_ID STREQUAL "GNU")
    # Without it gcc copies the 32 bytes of a register in two halves, by way of the stack.
    list(APPEND TESS_ISA_FLAGS_avx2 -mmove-max=256)
    # Files that are scheduled before registers are chosen are so with a look at how many there are.
    list(APPEND TESS_ISA_FLAGS_avx2 -fsched-pressure)
endif()
set(TESS_ISA_FLAGS_avx512 -mavx512f -mavx512dq -mavx512bw -mavx512vl -mavx2 -mfma
                          -mprefer-vector-width=512)

# Compiles `sources` once for each instruction set; the objects' names come back in `result`. Such
# a file sees TSI_ISA, the bare name of its instruction set, and TSI_ISA_<name>, which is 1.
function(tess_isa_objects layer sources libraries result)
    set(objects "")
    foreach(isa IN LISTS TESS_ISA_LIST)
        set(target tess_${layer}_${isa})
        add_library(${target} OBJECT ${sources})
        target_link_libraries(${target} PRIVATE tess_settings tess_warnings ${libraries})
        target_compile_options(${target} PRIVATE $<$<CONFIG:Release>:-O3>
                                                 -fno-math-errno -fno-trapping-math
                                                 ${TESS_ISA_FLAGS_${isa}})
        if(CMAKE_C_COMPILER_ID STREQUAL "GNU")
            # These report prefetches beyond an array, and unused lanes of unrolled loops.
            target_compile_options(${target} PRIVATE -Wno-array-bounds -Wno-maybe-uninitialized)
            # Without optimization, gcc's intrinsics are macros that cause this warning.
            target_compile_options(${target} PRIVATE $<$<CONFIG:Debug>:-Wno-sign-conversion>)
        endif()
        if(CMAKE_C_COMPILER_ID STREQUAL "GNU" AND TESSERA_SANITIZE MATCHES "address")
            # gcc aligns the frames that it keeps for this check to less than a vector needs.
            target_compile_options(${target} PRIVATE --param=asan-use-after-return=0)
        endif()
        target_compile_definitions(${target} PRIVATE TSI_ISA=${isa} TSI_ISA_${isa}=1)
        list(APPEND objects $<TARGET_OBJECTS:${target}>)
    endforeach()
    set(${result} ${objects} PARENT_SCOPE)
endfunction()
