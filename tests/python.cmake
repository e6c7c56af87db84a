# SPDX-License-Identifier: Apache-2.0
#
# The Python package of this build, in the environment that scripts/python-env.sh makes. Without that
# the tests are skipped. They run in Dask mode unless an entry says --direct.

if(NOT TESSERA_PYTHON)
    return()
endif()

set(python_tests ${CMAKE_CURRENT_SOURCE_DIR}/python)

function(tess_add_python_test name)
    tess_add_test(python.${name} python COMMAND sh ${python_tests}/run.sh ${ARGN})
    tess_start_early(python.${name})
    set_tests_properties(python.${name} PROPERTIES TIMEOUT 1800)
endfunction()

if(TESSERA_SANITIZE)
    # The files that reach all of the extension between them. They must not fork: under
    # AddressSanitizer, the child hangs if another thread was inside the allocator.
    tess_add_python_test(sanitized --direct ${PROJECT_BINARY_DIR}
        array/functions/test_map_blocks.py array/functions/test_outer_arrays.py
        array/functions/test_snapshots.py client/test_client.py client/test_persist_sessions.py
        messages/test_messages.py tasks/test_task_control.py tasks/test_tasks.py
        worker/test_pickled_functions.py worker/test_worker.py)
    tess_add_python_test(sanitized_arrays ${PROJECT_BINARY_DIR}
        array/classes/test_array.py array/classes/test_conversions.py array/classes/test_keywords.py
        array/classes/test_requests.py array/classes/test_shortcuts.py
        array/io/formats/test_objects.py array/io/formats/test_store_objects.py
        array/io/zarr/test_zarr.py array/ops/indexing/test_index.py
        array/ops/indexing/test_select.py array/ops/manipulation/test_routines.py)
    return()
endif()

# An entry whose files pytest-xdist deals out to processes. There is one more of those than there are
# cores, because many tests wait for daemons.
cmake_host_system_information(RESULT cores QUERY NUMBER_OF_LOGICAL_CORES)
math(EXPR processes "${cores} + 1")
function(tess_add_parallel_test name)
    tess_add_python_test(${name} ${ARGN} -n ${processes} --maxprocesses 16)
    set_tests_properties(python.${name} PROPERTIES COST 200 PROCESSORS ${cores} TIMEOUT 5400)
endfunction()

# Two entries for the same files. NAME_thorough has the tests with that mark (python/conftest.py).
function(tess_add_python_tiers name)
    tess_add_python_test(${name} ${ARGN} -m "not thorough")
    tess_add_python_test(${name}_thorough ${ARGN} -m thorough)
    tess_thorough(python.${name}_thorough)
endfunction()

# The ordinary tests in Dask mode, and those of them that need the direct import or the real Dask.
set(ordinary "not thorough and not integration")
tess_add_parallel_test(dask_mode ${PROJECT_BINARY_DIR} -m ${ordinary})
tess_add_python_test(direct --direct ${PROJECT_BINARY_DIR} -m "direct and ${ordinary}")
set_tests_properties(python.direct PROPERTIES COST 200)

# The slow tests with the direct import. Of the others, it repeats those for which the modes differ most.
tess_add_parallel_test(direct_thorough --direct ${PROJECT_BINARY_DIR} -m "thorough or integration")
tess_add_parallel_test(libraries_thorough --direct ${PROJECT_BINARY_DIR}
    -m "not direct and ${ordinary}" compat/xarray compat/writers array/io/zarr array/ops/indexing)

# The slow tests that need Dask mode, and some that run in both.
file(GLOB_RECURSE served CONFIGURE_DEPENDS RELATIVE ${python_tests} ${python_tests}/served_*.py)
tess_add_python_test(dask_mode_thorough ${PROJECT_BINARY_DIR} -m thorough ${served}
    array/classes/test_scalars.py array/functions/test_run_once.py array/grid/test_task_limit.py
    compat/dask/test_dask_meanings.py compat/dask/test_dask_protocols.py
    compat/xarray/test_xarray_chunk_types.py graph/test_identity.py graph/test_task_model.py)
tess_add_python_test(both_modes_thorough ${PROJECT_BINARY_DIR} -m "thorough(both_modes=True)")
tess_thorough(python.direct_thorough python.libraries_thorough python.dask_mode_thorough
    python.both_modes_thorough)

# Random programs against NumPy and Dask, and the check that they reach every operation and patch.
tess_add_python_test(programs --programs ${PROJECT_BINARY_DIR} short)
tess_add_python_test(chunks_thorough --programs ${PROJECT_BINARY_DIR} chunks 80 1000)
tess_add_python_test(small_chunks_thorough --programs ${PROJECT_BINARY_DIR} chunks 1000 300 --small)
tess_thorough(python.chunks_thorough python.small_chunks_thorough)

# The tests that Dask ships for delayed calls, bags and data frames.
tess_add_python_test(collections --collections ${PROJECT_BINARY_DIR} --scale 0.15)
tess_add_python_test(collections_thorough --collections ${PROJECT_BINARY_DIR})
tess_add_python_test(collections_client --collections ${PROJECT_BINARY_DIR} --client --scale 0.2)
tess_thorough(python.collections_thorough python.collections_client)

tess_add_python_tiers(credentials --isolated --direct ${PROJECT_BINARY_DIR}
    array/io/servers/isolated_credentials.py array/io/servers/isolated_endpoints.py)
tess_add_python_tiers(hosts --isolated ${PROJECT_BINARY_DIR} cluster/isolated_hosts.py)

# Without Dask, flox and bottleneck.
tess_add_python_test(bare --bare --direct ${PROJECT_BINARY_DIR}
    array/classes/test_requests.py compat/xarray/test_xarray.py)
tess_add_python_test(bare_thorough --bare --direct ${PROJECT_BINARY_DIR}
    array/io/formats/test_objects.py array/io/formats/test_store_objects.py
    compat/xarray/test_xarray_lazy.py compat/xarray/test_xarray_values.py)

tess_add_test(python.install python COMMAND sh ${python_tests}/install.sh ${PROJECT_BINARY_DIR})
tess_add_test(python.site python COMMAND sh ${python_tests}/site.sh ${PROJECT_BINARY_DIR})
set_tests_properties(python.install python.site PROPERTIES SKIP_RETURN_CODE 77)
tess_thorough(python.bare_thorough python.install python.site)
