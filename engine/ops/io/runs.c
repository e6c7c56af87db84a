// SPDX-License-Identifier: Apache-2.0
//
// A system call costs as much as copying several kilobytes, so a tile of a wide map is far slower
// to read than its share of whole rows. The chunks that are joined are in memory together, which
// limits their number.

#include "engine/ops/io/runs.h"

#include "engine/base/saturate.h"
#include "engine/base/threshold.h"
#include "engine/graph/session.h"
#include "engine/ops/chunking.h"

// Runs of at most SHORT_BYTES are lengthened up to LONG_BYTES.
#define SHORT_BYTES tsi_threshold(4 << 10)
#define LONG_BYTES tsi_threshold(32 << 10)
// Joined chunks take at most this part of the memory limit, which on a cluster is not known.
#define GROUP_PART 8
#define GROUP_BYTES_MAX (INT64_C(256) << 20)
#define CLUSTER_GROUP_BYTES (INT64_C(64) << 20)
// Of the chunks that are read or written.
#define TASK_BYTES tsi_threshold(4 << 20)

static int64_t
group_bytes_of(const tess_session *session)
{
    const uint64_t limit = session->options.memory_limit_bytes;
    if (!session->is_local) {
        return CLUSTER_GROUP_BYTES;
    }
    return limit > 0 ? (int64_t)tsi_number_smaller_u64(limit / GROUP_PART, GROUP_BYTES_MAX)
                     : GROUP_BYTES_MAX;
}

bool
tsi_runs_lengthen(struct tsi_builder *builder, struct tsi_grid *grid, tess_dtype dtype,
                  bool is_fortran)
{
    const int64_t item_bytes = (int64_t)tess_dtype_bytes(dtype);
    const int64_t chunk_bytes =
        tsi_saturate_multiply_i64(tsi_grid_chunk_elements_max(grid), item_bytes);
    int64_t times_max = chunk_bytes > 0 ? group_bytes_of(builder->session) / chunk_bytes : 0;
    int64_t step_bytes = item_bytes;
    uint32_t whole_axes = 0;
    uint32_t fixed_axes = 0;
    for (int i = 0; i < grid->ndim - 1 && times_max > 1; i++) {
        const int a = is_fortran ? i : grid->ndim - 1 - i;
        struct tsi_axis *axis = &grid->axis[a];
        const int64_t length = tsi_axis_chunk_size_max(axis);
        whole_axes |= UINT32_C(1) << a;
        if (axis->count > 1 && length <= SHORT_BYTES / step_bytes) {
            const int64_t times = tsi_number_smaller(
                tsi_number_smaller(LONG_BYTES / step_bytes / length, axis->count), times_max);
            *axis = tsi_axis_regular(axis->size, times * length);
            times_max /= times;
            fixed_axes = whole_axes;
        }
        if (axis->count > 1 || axis->size > SHORT_BYTES / step_bytes) {
            break;
        }
        step_bytes *= axis->size;
    }
    // On a cluster, the pieces of a chunk could be read by different workers, and have to move.
    if (fixed_axes != 0 && builder->session->is_local) {
        tsi_chunking_split(builder, grid, fixed_axes, TASK_BYTES / item_bytes);
    }
    return fixed_axes != 0;
}
