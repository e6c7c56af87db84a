# SPDX-License-Identifier: Apache-2.0
#
# How every file of the project is compiled. Nothing here depends on the machine that builds: the
# only files compiled for a particular instruction set are those of tess_layer() named isa_*.c.

# Stops with a message unless the compiler of a language is GCC 16, Clang 22 or later.
function(tess_require_compiler language)
    set(needed_of_GNU 16)
    set(needed_of_Clang 22)
    set(family ${CMAKE_${language}_COMPILER_ID})
    set(version ${CMAKE_${language}_COMPILER_VERSION})
    if(NOT version VERSION_GREATER_EQUAL "${needed_of_${family}}" OR NOT DEFINED needed_of_${family})
        message(FATAL_ERROR "Tessera needs GCC 16 or Clang 22, but ${CMAKE_${language}_COMPILER} is "
                            "${family} ${version}. See docs/start/install.md.")
    endif()
endfunction()

tess_require_compiler(C)
set(CMAKE_C_STANDARD 23)
set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)
set(CMAKE_C_STANDARD_REQUIRED ON)
set(CMAKE_C_EXTENSIONS OFF)
set(CMAKE_C_VISIBILITY_PRESET hidden)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)

# Builds with tests go through ccache where it is installed. Its "depend mode" saves a run of the
# preprocessor for each file that is not in the cache. It makes paths relative to the build directory,
# so that all checkouts share the cache.
find_program(TESSERA_CCACHE ccache)
file(RELATIVE_PATH source_from_build ${PROJECT_BINARY_DIR} ${PROJECT_SOURCE_DIR})
foreach(language IN ITEMS C CXX)
    if(TESSERA_TESTS AND TESSERA_CCACHE AND NOT DEFINED CMAKE_${language}_COMPILER_LAUNCHER)
        set(CMAKE_${language}_COMPILER_LAUNCHER env CCACHE_DEPEND=1 CCACHE_NOHASHDIR=1
            CCACHE_BASEDIR=${PROJECT_SOURCE_DIR} ${TESSERA_CCACHE})
    endif()
endforeach()

# Contracting a*b+c to one rounding would make results depend on the compiler and the processor.
# Functions with arrays or whose locals have their address taken guard the stack; in the cores, which
# are many small functions, only those with arrays of characters do: there the guards of the others
# would be a twentieth of all instructions. __FILE__ is seen from the root of the project, so messages
# are the same wherever it was built.
add_library(tess_settings INTERFACE)
target_compile_options(tess_settings INTERFACE
    -ffp-contract=off
    -fmacro-prefix-map=${PROJECT_SOURCE_DIR}/= -fmacro-prefix-map=${source_from_build}=
    $<$<CONFIG:Release>:-fstack-protector$<$<NOT:$<BOOL:$<TARGET_PROPERTY:TESS_WHOLE>>>:-strong>>)
target_compile_definitions(tess_settings INTERFACE
    _GNU_SOURCE $<$<CONFIG:Release>:_FORTIFY_SOURCE=2>)
target_include_directories(tess_settings INTERFACE ${PROJECT_SOURCE_DIR}
                                                   ${PROJECT_SOURCE_DIR}/include)

# gcc clears only the initialized member of a union, but nodes are copied and sent as bytes.
target_compile_options(tess_settings INTERFACE
    $<$<C_COMPILER_ID:GNU>:-fzero-init-padding-bits=unions>)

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
