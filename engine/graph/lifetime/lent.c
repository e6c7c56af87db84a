// SPDX-License-Identifier: Apache-2.0
//
// Arrays in the caller's memory. Such an array is known by its address and its strides, so that a
// program that gives the same memory again and again has one node; but not across a persist, since
// what is kept must not be taken for what the memory has by then. Memory that somebody wants back
// is an array of its own each time.

#include "engine/graph/lifetime/lent.h"

#include <string.h>

#include "engine/base/buf.h"
#include "engine/base/limits.h"
#include "engine/base/memory.h"
#include "engine/base/text.h"
#include "engine/graph/constructors/create.h"
#include "engine/graph/dtypes/cast.h"
#include "engine/graph/lifetime/owner.h"
#include "engine/graph/session.h"
#include "tessera/create.h"
#include "tessera/expression.h"
#include "tessera/prepared.h"

// Fills the strides of `memory`, given ones or those of C order. False if an element would lie
// farther away than addresses reach.
static bool
set_strides(struct tsi_node_memory *memory, const struct tsi_grid *grid, tess_dtype dtype,
            const int64_t *strides)
{
    if (strides == NULL) {
        tsi_create_steps(grid, (int64_t)tess_dtype_bytes(dtype), memory->stride);
        return true;
    }
    int64_t farthest = 0;
    for (int i = 0; i < grid->ndim; i++) {
        if (grid->axis[i].size > 1) {
            int64_t reach = 0;
            const bool fits = strides[i] != INT64_MIN &&
                              tsi_mul_i64(grid->axis[i].size - 1,
                                          strides[i] < 0 ? -strides[i] : strides[i], &reach) &&
                              tsi_add_i64(farthest, reach, &farthest);
            if (!fits) {
                return false;
            }
            memory->stride[i] = strides[i];
        }
    }
    return true;
}

static bool
is_placeholder(const struct tsi_node_lease *lease)
{
    return lease != NULL && lease->placeholder_dtype != TESS_NONE;
}

// Fills draft->memory; a failed array if the memory cannot be, else NULL.
static struct tess_array *
set_memory(struct tess_session *session, const void *data, const int64_t *strides,
           struct tess_array *draft)
{
    char text[TSI_SHAPE_TEXT_MAX];
    const struct tess_shape shape = tsi_grid_shape(&draft->grid);
    if (tsi_grid_element_count(&draft->grid) == 0) {
        return NULL;
    }
    if (data == NULL && !is_placeholder(draft->memory.lease)) {
        return tsi_node_fail(session, TESS_EINVAL, draft->name, "%s: the data is NULL",
                             tsi_text_shape(text, shape.ndim, shape.size));
    }
    draft->memory.data = data;
    if (!set_strides(&draft->memory, &draft->grid, draft->dtype, strides)) {
        return tsi_node_fail(session, TESS_EOVERFLOW, draft->name,
                             "%s: the strides do not fit in 64 bits",
                             tsi_text_shape(text, shape.ndim, shape.size));
    }
    return NULL;
}

// The order of the axes by how far apart neighbours are; axes that repeat have no say. The shape
// may still be wrong: then there may be fewer strides than it has axes.
static enum tsi_chunks_way
way_of(const struct tess_shape *shape, const int64_t *strides)
{
    bool is_c = true;
    bool is_fortran = true;
    int64_t outer = 0;
    if (strides == NULL || shape->ndim < 0 || shape->ndim > TESS_NDIM_MAX) {
        return TSI_CHUNKS_C_SPANS;
    }
    for (int i = 0; i < shape->ndim; i++) {
        const int64_t stride = strides[i] < 0 && strides[i] != INT64_MIN ? -strides[i] : strides[i];
        if (shape->size[i] <= 1 || stride == 0) {
            continue;
        }
        is_c = is_c && (outer == 0 || stride <= outer);
        is_fortran = is_fortran && stride >= outer;
        outer = stride;
    }
    return is_c ? TSI_CHUNKS_C_SPANS : is_fortran ? TSI_CHUNKS_FORTRAN_SPANS : TSI_CHUNKS_EVEN;
}

// Checks the arguments and fills `draft`. Returns a failed array, or NULL if they are valid.
static struct tess_array *
describe_memory(struct tess_session *session, const void *data, const struct tess_shape *shape,
                const int64_t *strides, const struct tess_chunks *chunks, struct tsi_arena *scratch,
                struct tess_array *draft)
{
    struct tess_array *bad = tsi_create_bad(session, draft->name, draft->dtype);
    if (bad == NULL) {
        bad = tsi_create_cut(session, shape, chunks, way_of(shape, strides), scratch, draft);
    }
    return bad != NULL ? bad : set_memory(session, data, strides, draft);
}

static struct tess_array *
make_array(struct tess_session *session, const void *data, tess_dtype dtype,
           const struct tess_shape *shape, const int64_t *strides, const struct tess_chunks *chunks,
           struct tsi_node_lease *lease)
{
    struct tess_array draft = {.name = is_placeholder(lease) ? "placeholder" : "from_memory",
                               .kind = TSI_NODE_MEMORY,
                               .dtype = dtype,
                               .memory = {.lease = lease}};
    struct tsi_arena scratch;
    tsi_arena_init(&scratch);
    struct tess_array *array =
        describe_memory(session, data, shape, strides, chunks, &scratch, &draft);
    if (array == NULL) {
        draft.epoch = session->epoch;
        tsi_overwrites_note(&session->overwrites, &draft);
        array = tsi_node_make(session, &draft);
    }
    tsi_arena_fini(&scratch);
    return array;
}

tess_array *(tess_from_memory)(tess_session *session, const void *data, tess_dtype dtype,
                               tess_shape shape, const int64_t *strides, tess_chunks chunks)
{
    return tsi_owner_give(
        tsi_cast_truth(make_array(session, data, dtype, &shape, strides, &chunks, NULL)));
}

// Complex numbers, 16-bit floats and booleans have further nodes above their memory.
static struct tess_array *
find_leaf(struct tess_array *x)
{
    while (tsi_node_input_count(x) == 1 && x->kind != TSI_NODE_CALL) {
        x = x->operand[0];
    }
    return x;
}

const struct tess_array *
tsi_lent_placeholder_memory(struct tess_array *x)
{
    const struct tess_array *leaf = x->needs_binding ? find_leaf(x) : NULL;
    const bool is_placeholder = leaf != NULL && leaf->kind == TSI_NODE_MEMORY &&
                                leaf->memory.lease->placeholder_serial == x->serial;
    return is_placeholder ? leaf : NULL;
}

void
tess_array_set_constant(tess_array *x)
{
    if (tess_array_status(x) != TESS_OK) {
        return;
    }
    x = find_leaf(x);
    if (x->kind == TSI_NODE_MEMORY && x->memory.lease != NULL && !x->needs_binding) {
        x->is_constant = true;
    }
}

static void
release_share(void *buf)
{
    tsi_buf_unref(buf);
}

struct tsi_node_lease
tsi_lent_share(void (*release)(void *owner), void *owner)
{
    struct tsi_buf *buf = tsi_buf_wrap(NULL, 0, release, owner);
    if (buf == NULL) {
        release(owner);
    }
    return (struct tsi_node_lease){.release = release_share, .user = buf, .is_own = true};
}

struct tess_array *
tsi_lent_array(struct tess_session *session, const void *data, tess_dtype dtype,
               const tess_shape *shape, const int64_t *strides, const tess_chunks *chunks,
               struct tsi_node_lease terms)
{
    struct tsi_node_lease *lease = tsi_alloc(sizeof *lease);
    if (lease == NULL) {
        terms.release(terms.user);
        return tsi_owner_give(tsi_node_fail(session, TESS_ENOMEM, "from_memory", "out of memory"));
    }
    *lease = terms;
    struct tess_array *array = make_array(session, data, dtype, shape, strides, chunks, lease);
    if (array->status != TESS_OK) {
        tsi_free(lease);
        terms.release(terms.user);
    }
    return tsi_owner_give(tsi_cast_truth(array));
}

// The lease makes each placeholder a node of its own.
tess_array *(tess_placeholder)(tess_session *session, tess_dtype dtype, tess_shape shape,
                               const int64_t *strides, tess_chunks chunks)
{
    struct tsi_node_lease lease = tsi_lent_share(tsi_free, NULL);
    if (lease.user == NULL) {
        return tsi_owner_give(tsi_node_fail(session, TESS_ENOMEM, "placeholder", "out of memory"));
    }
    lease.placeholder_dtype = dtype;
    struct tess_array *x = tsi_lent_array(session, NULL, dtype, &shape, strides, &chunks, lease);
    if (x->status == TESS_OK) {
        find_leaf(x)->memory.lease->placeholder_serial = x->serial;
    }
    return x;
}

static struct tess_array *
adopt(struct tess_session *session, void *data, tess_dtype dtype, tess_shape shape,
      const int64_t *strides, tess_chunks chunks)
{
    const struct tsi_node_lease lease = tsi_lent_share(tsi_free, data);
    if (lease.user == NULL) {
        return tsi_owner_give(tsi_node_fail(session, TESS_ENOMEM, "from_memory", "out of memory"));
    }
    struct tess_array *array =
        tsi_lent_array(session, data, dtype, &shape, strides, &chunks, lease);
    tess_array_set_constant(array);
    return array;
}

struct tess_array *
tsi_lent_adopt(struct tess_session *session, void *data, tess_dtype dtype, tess_shape shape,
               tess_chunks chunks)
{
    return adopt(session, data, dtype, shape, NULL, chunks);
}

// Copies the elements of `x` to `out` without gaps, in Fortran or C order, and stores their
// strides.
static void
pack(const struct tess_array *x, bool is_fortran, unsigned char *out, int64_t *strides)
{
    const int ndim = x->grid.ndim;
    int64_t bytes = (int64_t)tess_dtype_bytes(x->dtype);
    int64_t run_bytes = bytes;
    for (int i = 0; i < ndim; i++) {
        const int a = is_fortran ? i : ndim - 1 - i;
        strides[a] = bytes;
        bytes *= x->grid.axis[a].size;
        if (run_bytes == strides[a] && x->memory.stride[a] == strides[a]) {
            run_bytes = bytes;
        }
    }
    for (int64_t done = 0; done < bytes; done += run_bytes) {
        int64_t offset = 0;
        for (int a = 0; a < ndim; a++) {
            offset += done / strides[a] % x->grid.axis[a].size * x->memory.stride[a];
        }
        memcpy(out + done, x->memory.data + offset, (size_t)run_bytes);
    }
}

tess_array *(tess_from_memory_copy)(tess_session *session, const void *data, tess_dtype dtype,
                                    tess_shape shape, const int64_t *strides, tess_chunks chunks)
{
    struct tess_array draft = {.name = "from_memory_copy", .dtype = dtype};
    struct tsi_arena scratch;
    tsi_arena_init(&scratch);
    struct tess_array *bad =
        describe_memory(session, data, &shape, strides, &chunks, &scratch, &draft);
    tsi_arena_fini(&scratch); // the boundaries of the chunks are not needed
    if (bad != NULL) {
        return tsi_owner_give(bad);
    }
    unsigned char *copy = tsi_alloc((size_t)tsi_node_count(&draft) * tess_dtype_bytes(dtype) + 1);
    if (copy == NULL) {
        return tsi_owner_give(tsi_node_fail(session, TESS_ENOMEM, draft.name, "out of memory"));
    }
    int64_t packed[TESS_NDIM_MAX] = {0};
    if (draft.memory.data != NULL) {
        pack(&draft, way_of(&shape, strides) == TSI_CHUNKS_FORTRAN_SPANS, copy, packed);
    }
    return adopt(session, copy, dtype, shape, packed, chunks);
}

tess_array *(tess_from_memory_with)(tess_session *session, const void *data, tess_dtype dtype,
                                    tess_shape shape, const int64_t *strides, tess_chunks chunks,
                                    void (*release)(void *user), void *user)
{
    if (release == NULL) {
        return (tess_from_memory)(session, data, dtype, shape, strides, chunks);
    }
    return tsi_lent_array(session, data, dtype, &shape, strides, &chunks,
                          (struct tsi_node_lease){.release = release, .user = user});
}
