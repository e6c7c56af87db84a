# SPDX-License-Identifier: Apache-2.0
#
# The quick tier, which scripts/test.sh runs by default. It has all tests of units, of the C interface,
# of races, of parsers and of the examples, and a fixed selection of the others.

set(quick_labels unit api race fuzz examples)
set(quick_tests
    sim.seeds_0 sim.loops sim.mixed sim.network sim.passes_after_leader
    cluster.cancel cluster.journal cluster.memory cluster.module cluster.old_journal cluster.persist
    cluster.run_programs cluster.save cluster.security cluster.tasks cluster.test_files
    cluster.worker_faults
    bench.published bench.short bench.stats
    build.cpp build.exports build.fortran build.headers)

# Each folder of tests/python must have a file here.
set(quick_files
    array/classes/test_array.py array/classes/test_conversions.py array/classes/test_everywhere.py
    array/encodings/test_masked.py array/encodings/test_times.py
    array/functions/test_map_blocks.py array/functions/test_unknown_sizes.py
    array/grid/test_object_arrays.py
    array/io/formats/test_ordinary_files.py array/io/formats/test_tiff.py
    array/io/resume/test_resume_xarray.py
    array/io/servers/test_servers.py
    array/io/zarr/test_store_parts.py array/io/zarr/test_store_safety.py
    array/ops/elementwise/test_complex.py array/ops/elementwise/test_functions.py
    array/ops/indexing/test_index.py array/ops/indexing/test_take.py
    array/ops/linalg/test_einsum.py array/ops/linalg/test_linalg.py
    array/ops/manipulation/test_create.py array/ops/manipulation/test_shape.py
    array/ops/reduction/test_scan.py array/ops/reduction/test_sort.py
    array/ops/signal/test_filter.py array/ops/signal/test_signal.py
    array/translate/test_translation_values.py
    client/test_client.py client/test_futures.py
    cluster/test_stopping.py
    compat/dask/served_chunks.py compat/dask/test_dask_protocols.py
    compat/writers/test_worker_writes.py
    compat/xarray/test_xarray_engine.py compat/xarray/test_xarray_values.py
    engine/execution/test_passes.py
    engine/interface/test_c_examples.py engine/interface/test_store_program.py
    engine/optimizer/test_fusion.py engine/optimizer/test_optimizer_random.py
    graph/test_executors.py graph/test_graphs.py
    messages/test_messages.py
    project/test_public_names.py project/test_released_files.py project/test_released_work.py
    runtime/test_loops.py
    serialize/test_captured_state.py serialize/test_tokens.py
    tasks/test_celery.py
    timing/test_report.py
    verify/test_summaries.py
    worker/test_worker.py)

get_property(all_tests DIRECTORY PROPERTY TESTS)
foreach(test IN LISTS all_tests)
    get_test_property(${test} LABELS labels)
    # A slow test has two labels, so it does not match.
    if("${labels}" IN_LIST quick_labels OR test IN_LIST quick_tests)
        set_property(TEST ${test} APPEND PROPERTY LABELS quick)
    endif()
endforeach()

if(NOT TESSERA_PYTHON OR TESSERA_SANITIZE)
    return()
endif()

file(GLOB_RECURSE files RELATIVE ${python_tests} ${python_tests}/test_*.py)
foreach(file IN LISTS files)
    cmake_path(GET file PARENT_PATH folder)
    if(NOT quick_files MATCHES "(^|;)${folder}/[^/;]+(;|$)")
        message(FATAL_ERROR "tests/quick.cmake has no file of tests/python/${folder}")
    endif()
endforeach()

tess_add_parallel_test(quick ${PROJECT_BINARY_DIR} ${quick_files} -m ${ordinary})
tess_add_python_test(quick_direct --direct ${PROJECT_BINARY_DIR} ${quick_files}
    -m "direct and ${ordinary}")

# The other tiers have the same tests in larger entries.
set_property(TEST python.quick python.quick_direct APPEND PROPERTY LABELS quick repeated)
