# SPDX-License-Identifier: Apache-2.0
#
# Every example runs, embedded. One reads a file, which it makes before; one reads a seed of the
# fuzzer.

if(NOT TESSERA_EXAMPLES)
    return()
endif()

set(arguments_of_out_of_core_mean ${PROJECT_BINARY_DIR}/examples/data.npy)
set(arguments_of_netcdf_to_zarr ${PROJECT_SOURCE_DIR}/tests/fuzz/corpus/fuzz_hdf5/netcdf
    ${PROJECT_BINARY_DIR}/examples/copy.zarr 3 decoded v x)
file(GLOB examples CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/examples/*.c)
# python/engine/interface/test_c_examples.py gives this one a file.
list(FILTER examples EXCLUDE REGEX "/climatology\\.c$")
foreach(source IN LISTS examples)
    cmake_path(GET source STEM stem)
    tess_add_test(examples.${stem} examples COMMAND example_${stem} ${arguments_of_${stem}})
endforeach()

tess_add_test(examples.make_data examples
              COMMAND example_out_of_core_mean --make ${arguments_of_out_of_core_mean} 3000 1000)
set_tests_properties(examples.make_data PROPERTIES FIXTURES_SETUP data)
set_tests_properties(examples.out_of_core_mean PROPERTIES FIXTURES_REQUIRED data)
