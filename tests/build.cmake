# SPDX-License-Identifier: Apache-2.0
#
# What a user's build sees: headers, symbols, an installation. And that the lint finds faults.

set(build_tests ${CMAKE_CURRENT_SOURCE_DIR}/build)

tess_add_test(build.headers build COMMAND sh ${build_tests}/headers.sh ${CMAKE_C_COMPILER})
tess_add_test(build.axes build COMMAND sh ${build_tests}/axes.sh ${CMAKE_C_COMPILER})
tess_add_test(build.layers build COMMAND python3 -B ${build_tests}/planted_imports.py)
tess_add_test(build.arguments build COMMAND python3 ${build_tests}/arguments.py)
tess_add_test(build.buffer build COMMAND sh ${build_tests}/buffer.sh ${CMAKE_C_COMPILER})
tess_add_test(build.exports build COMMAND sh ${build_tests}/exports.sh $<TARGET_FILE:tessera>)
tess_add_test(build.lint build COMMAND sh ${build_tests}/lint.sh)
tess_add_test(build.number build COMMAND sh ${build_tests}/number.sh ${CMAKE_C_COMPILER})
tess_add_test(build.skips build COMMAND sh ${build_tests}/skips.sh)
set_tests_properties(build.lint PROPERTIES SKIP_RETURN_CODE 77)
tess_thorough(build.arguments build.layers build.lint)

# Only a build without the baseline kernels can meet a processor that is too old.
if(NOT "baseline" IN_LIST TESS_ISA_LIST AND TESSERA_SANITIZE STREQUAL "")
    tess_add_test(build.processor native COMMAND sh ${build_tests}/processor.sh ${PROJECT_BINARY_DIR})
endif()

# Programs that know nothing of a sanitizer cannot load a library that was built with one.
if(TESSERA_SANITIZE STREQUAL "")
    tess_add_test(build.cpp build COMMAND sh ${build_tests}/bindings.sh ${PROJECT_BINARY_DIR} cpp)
    tess_add_test(build.fortran build COMMAND sh ${build_tests}/bindings.sh ${PROJECT_BINARY_DIR} f90)
    tess_add_test(build.install build
                  COMMAND sh ${build_tests}/install.sh ${PROJECT_BINARY_DIR} ${CMAKE_C_COMPILER})
    tess_add_test(build.package build
                  COMMAND sh ${build_tests}/package.sh ${PROJECT_BINARY_DIR} ${CMAKE_C_COMPILER})
    tess_thorough(build.package)
endif()
