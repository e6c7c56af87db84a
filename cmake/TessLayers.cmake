# SPDX-License-Identifier: Apache-2.0
#
# tess_layer() makes the library of one layer, tess_shared_library() libtessera.so from all layers
# so far, tess_program() a program that stands on layers.

set_property(GLOBAL PROPERTY TESS_LAYERS "")
set_property(GLOBAL PROPERTY TESS_LIBRARIES "")

# The .c files of a folder, looked up again at every build.
function(tess_sources folder result)
    file(GLOB sources CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/${folder}/*.c)
    set(${result} ${sources} PARENT_SCOPE)
endfunction()

# A layer: the static library tess_NAME of the .c files in `folder` and its subfolders, which
# stands on the layers after DEPENDS and the libraries after LIBRARIES. A folder without sources is a
# layer of headers.
# With WHOLE an optimized build compiles all its files as one, so that calls from one to another are
# as cheap as those within a file; no two of them may then use one name for two things.
# Files named *_kernel.c belong to the layer that names their folder after KERNELS.
function(tess_layer name folder)
    cmake_parse_arguments(layer "WHOLE" "KERNELS" "DEPENDS;LIBRARIES" ${ARGN})
    list(TRANSFORM layer_DEPENDS PREPEND tess_)
    set(needs ${layer_DEPENDS} ${layer_LIBRARIES})
    tess_sources(${folder} sources)
    tess_sources(${folder}/* nested)
    list(APPEND sources ${nested})
    list(FILTER sources EXCLUDE REGEX "_kernel\\.c$")
    if(layer_KERNELS)
        tess_sources(${layer_KERNELS}/* kernels)
        list(FILTER kernels INCLUDE REGEX "_kernel\\.c$")
        list(APPEND sources ${kernels})
    endif()
    set(isa_sources ${sources})
    list(FILTER isa_sources INCLUDE REGEX "/isa_[^/]*\\.c$")
    list(FILTER sources EXCLUDE REGEX "/isa_[^/]*\\.c$")

    set(objects "")
    if(isa_sources)
        tess_isa_objects(${name} "${isa_sources}" "${needs}" objects)
    endif()
    if(sources OR objects)
        add_library(tess_${name} STATIC ${sources} ${objects})
        target_link_libraries(tess_${name} PRIVATE tess_warnings PUBLIC tess_settings ${needs})
        if(layer_WHOLE AND CMAKE_BUILD_TYPE STREQUAL "Release")
            set_target_properties(tess_${name} PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 0)
            set_target_properties(tess_${name} PROPERTIES TESS_WHOLE ON)
            target_compile_options(tess_${name} PRIVATE -O3)
        endif()
        set_property(GLOBAL APPEND PROPERTY TESS_LAYERS ${name})
        set_property(GLOBAL APPEND PROPERTY TESS_OBJECTS ${objects})
        if(sources)
            set_property(GLOBAL APPEND PROPERTY TESS_OBJECTS $<TARGET_OBJECTS:tess_${name}>)
        endif()
    else()
        add_library(tess_${name} INTERFACE)
        target_link_libraries(tess_${name} INTERFACE tess_settings ${needs})
    endif()
    set_property(GLOBAL APPEND PROPERTY TESS_LIBRARIES ${layer_LIBRARIES})
    if(name MATCHES "^(kernel|function)$" AND sources)
        target_compile_options(tess_${name} PRIVATE $<$<CONFIG:Release>:-O3>)
    endif()
endfunction()

# libtessera.so, made of the objects of all layers so far. It exports tess_* and nothing else. Its
# soname has the minor version, because any release may change the binary interface.
function(tess_shared_library name)
    get_property(objects GLOBAL PROPERTY TESS_OBJECTS)
    get_property(libraries GLOBAL PROPERTY TESS_LIBRARIES)
    list(REMOVE_DUPLICATES libraries)
    set(script ${PROJECT_SOURCE_DIR}/cmake/tessera.map)
    add_library(${name} SHARED ${objects})
    add_library(tessera::${name} ALIAS ${name})
    set_target_properties(${name} PROPERTIES
        LINKER_LANGUAGE C VERSION ${PROJECT_VERSION}
        SOVERSION ${PROJECT_VERSION_MAJOR}.${PROJECT_VERSION_MINOR} LINK_DEPENDS ${script})
    target_include_directories(${name} INTERFACE
        $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/include>
        $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
    target_link_libraries(${name} PRIVATE ${libraries})
    target_link_options(${name} PRIVATE -Wl,--version-script=${script})
    # Its background threads may outlive the last session, so dlclose() must not unmap it.
    target_link_options(${name} PRIVATE -Wl,-z,nodelete)
    # A sanitizer's run-time library is in the program and not in the shared library.
    if(TESSERA_SANITIZE STREQUAL "" AND NOT TESSERA_FUZZ)
        target_link_options(${name} PRIVATE -Wl,-z,defs)
    endif()
endfunction()

# libtessera.a, made of the same objects. Its users link the system libraries themselves, which are
# named as on a command line, so that an installed target does not depend on this build.
function(tess_static_library name)
    get_property(objects GLOBAL PROPERTY TESS_OBJECTS)
    set(libraries ${zmq_LDFLAGS} ${jansson_LDFLAGS} ${sleef_LDFLAGS} ${xxhash_LDFLAGS})
    if(TARGET tess_assembler)
        list(APPEND libraries -lstdc++)
    endif()
    list(APPEND libraries -lm -ldl -pthread)
    list(REMOVE_DUPLICATES libraries)
    add_library(${name}_static STATIC ${objects})
    add_library(tessera::${name}_static ALIAS ${name}_static)
    set_target_properties(${name}_static PROPERTIES LINKER_LANGUAGE C OUTPUT_NAME ${name})
    target_include_directories(${name}_static INTERFACE
        $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/include>
        $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
    target_link_libraries(${name}_static INTERFACE ${libraries})
endfunction()

# A program of the .c files in `folder`, under bin/ of the build tree, installed with the library.
function(tess_program name folder)
    cmake_parse_arguments(program "" "" "DEPENDS;LIBRARIES" ${ARGN})
    tess_sources(${folder} sources)
    if(NOT sources)
        return()
    endif()
    list(TRANSFORM program_DEPENDS PREPEND tess_)
    add_executable(${name} ${sources})
    target_link_libraries(${name} PRIVATE tess_settings tess_warnings ${program_DEPENDS}
                                          ${program_LIBRARIES})
    install(TARGETS ${name} RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})
endfunction()
