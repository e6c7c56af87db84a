# SPDX-License-Identifier: Apache-2.0
#
# The Python package of this build, in the environment that scripts/python-env.sh makes. Without that
# the tests are skipped.

if(NOT TESSERA_PYTHON)
    return()
endif()

set(python_tests ${CMAKE_CURRENT_SOURCE_DIR}/python)

# Each starts a cluster too.
function(tess_add_python_test name)
    tess_add_test(python.${name} python COMMAND sh ${python_tests}/run.sh ${ARGN})
    tess_run_in_turn(python.${name})
    set_tests_properties(python.${name} PROPERTIES TIMEOUT 1800)
endfunction()

if(TESSERA_SANITIZE)
    # The files that reach all of the extension between them. They must not fork: under GCC 12's
    # AddressSanitizer, the child hangs if another thread was inside the allocator.
    tess_add_python_test(sanitized ${PROJECT_BINARY_DIR}
        test_client.py test_map_blocks.py test_messages.py test_persist_sessions.py
        test_snapshots.py test_pickled_functions.py test_task_control.py test_tasks.py
        test_outer_arrays.py test_worker.py)
    tess_add_python_test(sanitized_arrays ${PROJECT_BINARY_DIR}
        test_array.py test_conversions.py test_index.py test_keywords.py test_objects.py
        test_requests.py test_routines.py test_select.py test_store_objects.py test_zarr.py)
    # These hardly depend on timing, so they run beside the others.
    set_tests_properties(python.sanitized_arrays PROPERTIES RESOURCE_LOCK "")
    return()
endif()

tess_add_test(python.install python COMMAND sh ${python_tests}/install.sh ${PROJECT_BINARY_DIR})
tess_add_test(python.site python COMMAND sh ${python_tests}/site.sh ${PROJECT_BINARY_DIR})
tess_add_test(python.types python
              COMMAND sh ${python_tests}/run.sh ${PROJECT_BINARY_DIR} test_types.py)
set_tests_properties(python.install python.site python.types PROPERTIES
    SKIP_RETURN_CODE 77 TIMEOUT 900)
# Two halves, so that each has time to spare on a slow machine.
tess_add_python_test(tests_a_to_n ${PROJECT_BINARY_DIR} "--ignore-glob=test_[!a-n]*.py")
tess_add_python_test(tests_o_to_z ${PROJECT_BINARY_DIR} "--ignore-glob=test_[a-n]*.py"
    --ignore test_types.py)
tess_add_python_test(bare --bare ${PROJECT_BINARY_DIR}
    test_objects.py test_requests.py test_store_objects.py test_xarray.py test_xarray_lazy.py
    test_xarray_values.py)

tess_add_python_test(served --served ${PROJECT_BINARY_DIR}
    served_chunks.py served_frames.py test_dask_meanings.py test_dask_protocols.py
    test_identity.py test_run_once.py test_scalars.py test_task_limit.py test_task_model.py
    test_xarray_chunk_types.py)

# The oldest supported releases of the libraries, and two of xarray that are older still.
tess_add_python_test(oldest --oldest ${PROJECT_BINARY_DIR} test_releases.py unsupported_xarray.py)
tess_add_python_test(oldest_served --oldest --served ${PROJECT_BINARY_DIR} test_releases.py
    test_dask_protocols.py -k "not test_process")
