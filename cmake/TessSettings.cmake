# SPDX-License-Identifier: Apache-2.0
#
# How every file of the project is compiled. Nothing here depends on the machine that builds: the
# only files compiled for a particular instruction set are those of tess_layer() named isa_*.c.

# The sources are compiled as C23 and C++23 by the compilers that support these standards well. They
# are also valid C17 and C++17, because the compilers of Debian 12 must build them.
if((CMAKE_C_COMPILER_ID STREQUAL "GNU" AND CMAKE_C_COMPILER_VERSION VERSION_GREATER_EQUAL 15) OR
   (CMAKE_C_COMPILER_ID STREQUAL "Clang" AND CMAKE_C_COMPILER_VERSION VERSION_GREATER_EQUAL 20))
    set(CMAKE_C_STANDARD 23)
    set(CMAKE_CXX_STANDARD 23)
else()
    set(CMAKE_C_STANDARD 17)
    set(CMAKE_CXX_STANDARD 17)
endif()
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)
set(CMAKE_C_STANDARD_REQUIRED ON)
set(CMAKE_C_EXTENSIONS OFF)
set(CMAKE_C_VISIBILITY_PRESET hidden)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)

# Builds with tests go through ccache where it is installed. Its "depend mode" saves a run of the
# preprocessor for each file that is not in the cache.
find_program(TESSERA_CCACHE ccache)
foreach(language IN ITEMS C CXX)
    if(TESSERA_TESTS AND TESSERA_CCACHE AND NOT DEFINED CMAKE_${language}_COMPILER_LAUNCHER)
        set(CMAKE_${language}_COMPILER_LAUNCHER env CCACHE_DEPEND=1 ${TESSERA_CCACHE})
    endif()
endforeach()

# Contracting a*b+c to one rounding would make results depend on the compiler and the processor.
# Functions with arrays or whose locals have their address taken guard the stack; in the cores, which
# are many small functions, only those with arrays of characters do: there the guards of the others
# would be a twentieth of all instructions. __FILE__ is seen from the root of the project, so messages
# are the same wherever it was built.
add_library(tess_settings INTERFACE)
target_compile_options(tess_settings INTERFACE
    -ffp-contract=off -fmacro-prefix-map=${PROJECT_SOURCE_DIR}/=
    $<$<CONFIG:Release>:-fstack-protector$<$<NOT:$<BOOL:$<TARGET_PROPERTY:TESS_WHOLE>>>:-strong>>)
target_compile_definitions(tess_settings INTERFACE
    _GNU_SOURCE $<$<CONFIG:Release>:_FORTIFY_SOURCE=2>)
target_include_directories(tess_settings INTERFACE ${PROJECT_SOURCE_DIR}
                                                   ${PROJECT_SOURCE_DIR}/include)

# Since version 15, gcc clears only the initialized member of a union, but nodes are copied and sent
# as bytes.
if(CMAKE_C_COMPILER_ID STREQUAL "GNU" AND CMAKE_C_COMPILER_VERSION VERSION_GREATER_EQUAL 15)
    target_compile_options(tess_settings INTERFACE -fzero-init-padding-bits=unions)
endif()

# Messages are cut to their room by snprintf() on purpose, so gcc's warning of that is off.
# Integer constants are enumerators, so clang's warning of their use with floats is off too.
add_library(tess_warnings INTERFACE)
target_compile_options(tess_warnings INTERFACE
    -Wall -Wextra -Wpedantic -Wshadow -Wconversion -Wstrict-prototypes -Wmissing-prototypes -Wvla
    -Wundef $<$<C_COMPILER_ID:GNU>:-Wno-format-truncation>
    $<$<C_COMPILER_ID:Clang>:-Wno-enum-float-conversion>)
if(TESSERA_WERROR)
    target_compile_options(tess_warnings INTERFACE -Werror)
endif()

if(NOT TESSERA_SANITIZE STREQUAL "")
    add_compile_options(-fsanitize=${TESSERA_SANITIZE} -fno-sanitize-recover=all
                        -fno-omit-frame-pointer)
    add_link_options(-fsanitize=${TESSERA_SANITIZE})
endif()

# In a fuzzing build all code is instrumented; only the targets themselves get libFuzzer's main.
if(TESSERA_FUZZ)
    if(NOT CMAKE_C_COMPILER_ID STREQUAL "Clang")
        message(FATAL_ERROR "TESSERA_FUZZ needs clang; use the preset fuzz")
    endif()
    add_compile_options(-fsanitize=fuzzer-no-link)
endif()
