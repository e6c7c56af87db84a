// SPDX-License-Identifier: Apache-2.0
//
// A join has nothing to compute: that it runs means that its inputs are there. The last join of a
// file gives the file its name. What is in the file is known by the operation that wrote its
// chunks.

#include <fcntl.h>
#include <string.h>

#include "engine/exec/inputs/files.h"
#include "engine/exec/pipeline/pipeline.h"
#include "engine/exec/run.h"
#include "engine/storage/npy/npy.h"

// The operation that writes a file, found along first inputs; NULL if there is none. Inputs are
// earlier operations, so this ends.
static const struct tsi_chunk_op *
find_writer(const struct tsi_program *program, const struct tsi_chunk_op *op)
{
    while (op->temporary == NULL && op->input_count > 0) {
        op = &program->ops[op->inputs[0].op];
    }
    return op->temporary != NULL ? op : NULL;
}

static bool
are_beside(const char *a, const char *b)
{
    const char *const a_end = strrchr(a, '/');
    const char *const b_end = strrchr(b, '/');
    const size_t count = a_end == NULL ? 0 : (size_t)(a_end - a) + 1;
    return count == (b_end == NULL ? 0 : (size_t)(b_end - b) + 1) && memcmp(a, b, count) == 0;
}

static tess_status
commit_in(struct tsi_run *run, const struct tsi_chunk_op *writer, const int *directory)
{
    const char *const path = run->op->call.arguments.bytes;
    if (*directory != AT_FDCWD && !are_beside(writer->temporary, path)) {
        return tsi_error_set(run->error, TESS_EACCESS, "%s and %s are in two directories",
                             writer->temporary, path);
    }
    const struct tsi_npy_target target = {
        .path = path,
        .temporary = writer->temporary,
        .dtype = tsi_pipeline_dtype(&writer->tile, writer->tile.instruction_count - 1),
        .shape = tsi_grid_shape(&writer->loop),
        .chunk_count = tsi_grid_chunk_count(&writer->loop),
        .directory = directory,
    };
    // Nothing waits for empty chunks, so those of an array without elements are written here.
    if (tsi_grid_element_count(&writer->loop) == 0) {
        int64_t start[TESS_NDIM_MAX];
        int64_t size[TESS_NDIM_MAX];
        for (int64_t chunk = 0; chunk < target.chunk_count; chunk++) {
            tsi_grid_box(&writer->loop, chunk, start, size);
            const tess_status written =
                tsi_npy_write_chunk(&target, chunk, start, size, NULL, run->error);
            if (written != TESS_OK) {
                return written;
            }
        }
    }
    return tsi_npy_commit(&target, run->error);
}

tess_status
tsi_run_join(struct tsi_run *run)
{
    int directory = 0;
    if (run->op->call.arguments.byte_count == 0) {
        return TESS_OK;
    }
    const struct tsi_chunk_op *const writer = find_writer(run->task->program, run->op);
    if (writer == NULL) {
        return tsi_run_internal(run, "nothing writes the file that it ends");
    }
    tess_status status = tsi_files_open_target(run->task->files, &run->task->program->origin,
                                               writer->temporary, &directory, run->error);
    if (status == TESS_OK) {
        status = commit_in(run, writer, &directory);
        tsi_files_close_target(directory);
    }
    return status;
}
