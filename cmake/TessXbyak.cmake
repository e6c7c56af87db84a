# SPDX-License-Identifier: Apache-2.0
#
# Gives the layer codegen its assembler, if the target is x86-64 and both Xbyak and a C++ compiler
# are installed. Otherwise tile programs are always interpreted.

if(TESSERA_CODEGEN AND TESS_IS_X86)
    include(CheckLanguage)
    check_language(CXX)
    find_path(XBYAK_INCLUDE_DIR xbyak/xbyak.h HINTS ${sleef_INCLUDEDIR})
endif()
if(NOT (TESSERA_CODEGEN AND XBYAK_INCLUDE_DIR AND CMAKE_CXX_COMPILER))
    message(STATUS "Generated code: no (it needs x86-64, Xbyak and a C++ compiler)")
    return()
endif()
message(STATUS "Generated code: yes")

enable_language(CXX)
tess_require_compiler(CXX)
# The C compiler links everything. The C++ compiler may be of another family, so it does not get the
# options for sanitizers.
set(CMAKE_CXX_LINKER_PREFERENCE_PROPAGATES OFF)
if(TESSERA_BUNDLE)
    # The wheel must run with an older libstdc++ than its compiler has.
    list(TRANSFORM CMAKE_CXX_IMPLICIT_LINK_LIBRARIES REPLACE "^stdc[+][+]$" "-l:libstdc++.a")
    add_link_options(-Wl,--exclude-libs,libstdc++.a)
endif()
add_library(tess_assembler OBJECT engine/codegen/x86.cpp)
set_target_properties(tess_assembler PROPERTIES
    CXX_VISIBILITY_PRESET hidden VISIBILITY_INLINES_HIDDEN ON
    COMPILE_OPTIONS "-O2;-Wall;-Wextra" COMPILE_DEFINITIONS NDEBUG)
target_include_directories(tess_assembler PRIVATE ${PROJECT_SOURCE_DIR})
target_include_directories(tess_assembler SYSTEM PRIVATE ${XBYAK_INCLUDE_DIR})

target_sources(tess_codegen PRIVATE $<TARGET_OBJECTS:tess_assembler>)
target_compile_definitions(tess_codegen PRIVATE TSI_WITH_XBYAK)
set_property(GLOBAL APPEND PROPERTY TESS_OBJECTS $<TARGET_OBJECTS:tess_assembler>)
