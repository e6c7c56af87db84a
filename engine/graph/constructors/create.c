// SPDX-License-Identifier: Apache-2.0
//
// The nodes of sources, and scalars.

#include "tessera/create.h"

#include <string.h>

#include "engine/graph/arguments/chunks.h"
#include "engine/graph/constructors/create.h"
#include "engine/graph/lifetime/owner.h"

struct tess_array *
tsi_create_bad(struct tess_session *session, const char *name, tess_dtype dtype)
{
    struct tess_array *bad = tsi_node_bad_session(session, name);
    if (bad == NULL && !tsi_dtype_is_valid((int)dtype)) {
        bad = tsi_node_fail(session, TESS_EDTYPE, name, "%d is not a valid dtype", (int)dtype);
    }
    return bad;
}

struct tess_array *
tsi_create_cut(struct tess_session *session, const struct tess_shape *shape,
               const struct tess_chunks *chunks, enum tsi_chunks_way way, struct tsi_arena *scratch,
               struct tess_array *draft)
{
    struct tsi_error error;
    const tess_status status =
        tsi_chunks_grid(scratch, shape, chunks, draft->dtype, way, &draft->grid, &error);
    return status == TESS_OK ? NULL : tsi_node_fail(session, status, draft->name, "%s", error.text);
}

void
tsi_create_steps(const struct tsi_grid *grid, int64_t unit, int64_t step[TESS_NDIM_MAX])
{
    memset(step, 0, TESS_NDIM_MAX * sizeof step[0]);
    for (int i = grid->ndim - 1; i >= 0; i--) {
        if (grid->axis[i].size > 1) {
            step[i] = unit;
            unit *= grid->axis[i].size;
        }
    }
}

struct tess_array *
tsi_create_node(struct tess_session *session, const struct tess_shape *shape,
                const struct tess_chunks *chunks, struct tess_array *draft)
{
    struct tsi_arena scratch;
    tsi_arena_init(&scratch);
    const enum tsi_chunks_way way = draft->kind != TSI_NODE_FILE       ? TSI_CHUNKS_EVEN
                                    : draft->file.header.fortran_order ? TSI_CHUNKS_FORTRAN_SPANS
                                                                       : TSI_CHUNKS_C_SPANS;
    struct tess_array *array = tsi_create_cut(session, shape, chunks, way, &scratch, draft);
    if (array == NULL) {
        if (draft->kind == TSI_NODE_SOURCE) {
            tsi_create_steps(&draft->grid, 1, draft->source.step);
        }
        array = tsi_node_make(session, draft);
    }
    tsi_arena_fini(&scratch);
    return array;
}

static struct tess_array *
weak_scalar(struct tess_session *session, const char *name, tess_dtype dtype,
            struct tsi_scalar value)
{
    struct tess_array *bad = tsi_node_bad_session(session, name);
    const struct tess_array draft = {
        .name = name,
        .kind = TSI_NODE_CONST,
        .dtype = dtype,
        .weak = true,
        .constant = value,
    };
    return bad != NULL ? bad : tsi_node_make(session, &draft);
}

tess_array *(tess_scalar)(tess_session *session, double value)
{
    return tsi_owner_give(
        weak_scalar(session, "scalar", TESS_F64, tsi_scalar_from_f64(TESS_F64, value)));
}

tess_array *(tess_scalar_int)(tess_session *session, int64_t value)
{
    return tsi_owner_give(
        weak_scalar(session, "scalar_int", TESS_I64, tsi_scalar_from_i64(TESS_I64, value)));
}
