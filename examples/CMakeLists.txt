# SPDX-License-Identifier: Apache-2.0
#
# Each file is one program that sees nothing but the public header and the shared library. The
# demonstration goes with the other programs as bin/tessera-demo; the rest are under examples/.

file(GLOB sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/cluster/*.c
     ${CMAKE_CURRENT_SOURCE_DIR}/gallery/*.c ${CMAKE_CURRENT_SOURCE_DIR}/*.c)
foreach(source IN LISTS sources)
    cmake_path(GET source STEM stem)
    add_executable(example_${stem} ${source})
    target_link_libraries(example_${stem} PRIVATE tessera tess_warnings m)
    if(stem STREQUAL "demo")
        set_target_properties(example_${stem} PROPERTIES OUTPUT_NAME tessera-demo)
    else()
        set_target_properties(example_${stem} PROPERTIES
            OUTPUT_NAME ${stem} RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/examples)
    endif()
endforeach()

# Without OpenMP, this example runs its simulation on one thread. ThreadSanitizer does not understand
# the barriers of OpenMP.
find_package(OpenMP QUIET COMPONENTS C)
if(OpenMP_C_FOUND AND NOT TESSERA_SANITIZE STREQUAL "thread")
    target_link_libraries(example_in_situ PRIVATE OpenMP::OpenMP_C)
else()
    target_compile_options(example_in_situ PRIVATE -Wno-unknown-pragmas)
endif()
