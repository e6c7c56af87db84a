// SPDX-License-Identifier: Apache-2.0
//
// The task that encodes chunks for a file of HDF5. It touches no file.

#include "engine/base/saturate.h"
#include "engine/base/team.h"
#include "engine/function/function.h"
#include "engine/storage/hdf5/hdf5_block.h"

#define BYTE_NS 5

static bool
read_coding(const tess_task *task, struct tsi_hdf5_coding *coding)
{
    struct tsi_recipe recipe = {.source = &task->arguments};
    tsi_hdf5_block_pass(&recipe, coding);
    return !recipe.has_failed;
}

struct tsi_resources
tsi_resources_encode_chunks(const tess_task *task)
{
    struct tsi_hdf5_coding coding = {0};
    if (!read_coding(task, &coding)) {
        return (struct tsi_resources){0};
    }
    return (struct tsi_resources){
        .workspace_bytes = tsi_hdf5_block_workspace_bytes(&coding) +
                           tsi_codecs_library_bytes(&coding.codecs, true),
        .cost_ns = tsi_saturate_multiply((uint64_t)task->results->count, BYTE_NS)};
}

tess_status
tsi_function_encode_chunks(tess_task *task)
{
    const tess_box *box = task->inputs;
    struct tsi_hdf5_coding coding = {0};
    if (!read_coding(task, &coding) || box->dtype != coding.dtype || box->count == 0 ||
        box->ndim != coding.chunk.ndim || task->results->dtype != TESS_U8) {
        return tsi_function_refuse(task);
    }
    unsigned char *workspace = task->take(task, tsi_hdf5_block_workspace_bytes(&coding));
    if (workspace == NULL) {
        return TESS_ENOMEM;
    }
    // The first blocks can then be written while the others are being compressed.
    const uint64_t rank = tsi_team_set_rank((uint64_t)task->results->start[0]);
    const tess_status status = tsi_hdf5_block_encode(&coding, box, task->results, workspace,
                                                     ((struct tsi_function_task *)task)->error);
    tsi_team_set_rank(rank);
    return status;
}
