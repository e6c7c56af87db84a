// SPDX-License-Identifier: Apache-2.0
//
// Chunks that tasks make in the caller's memory, where they go, instead of in memory of their own
// from which they are copied. The caller's memory is ours until the future ends. So such a chunk
// pins its job: the future ends only when nobody has the chunk any more, be it a task that runs, a
// user of the chunk, or a thread that writes it to disk. Users' functions do not do so, because a
// cancelled job would wait for them.
//
// A chunk that is a span there is as any other. One that lies in parts of rows is made there only
// by tasks that store elements one by one (tsi_exec_takes_strides()), and only if no task reads it;
// before it is written to disk it is made a span.
//
// A chunk that only a join reads is made at the place of the join's chunk. The join's task then
// hands it on without reading it. A reshape counts as a join of one array; its chunk must be a
// span, unless it only adds or removes axes of one element.

#include "engine/runtime/local.h"

#include <string.h>

#include "engine/base/memory.h"
#include "engine/base/threshold.h"
#include "engine/exec/fused/bundle.h"
#include "engine/runtime/scatter.h"

// Smaller chunks are copied sooner than their places are found.
#define PLACED_BYTES_MIN ((size_t)tsi_threshold(64 << 10))

// A chunk in parts of rows, or one that was made for a join.
struct apart {
    struct tsi_local_job *job;
    const struct tsi_grid *grid; // of the job's program
    int64_t chunk;
    size_t item_bytes;
    void *array;
};

struct destination {
    int op;
    int64_t chunk;
};

// By whoever drops the last reference, with the lock or without; the next pump looks.
static void
unpin(void *owner)
{
    struct tsi_local_job *job = owner;
    atomic_fetch_sub_explicit(&job->pins, 1, memory_order_release);
}

static void
unpin_apart(void *owner)
{
    struct apart *apart = owner;
    struct tsi_local_job *job = apart->job;
    tsi_free(apart);
    unpin(job);
}

static bool
is_join(const struct tsi_chunk_op *op)
{
    return op->work == TSI_WORK_CALL && op->call.builtin == TSI_BUILTIN_PASS;
}

// The strides in the whole of `to` for the axes of the chunk of `from` that becomes its chunk.
// False unless the two chunks differ only in axes of one element, which do not come last.
static bool
find_strides(const struct tsi_grid *from, int64_t from_chunk, const struct tsi_grid *to,
             int64_t to_chunk, size_t item_bytes, int64_t *strides)
{
    int64_t start[TESS_NDIM_MAX];
    int64_t size[2][TESS_NDIM_MAX];
    int64_t own[TESS_NDIM_MAX];
    bool fits = tsi_grid_box(from, from_chunk, start, size[0]) ==
                tsi_grid_box(to, to_chunk, start, size[1]);
    tsi_scatter_strides(to, item_bytes, own);
    for (int a = from->ndim - 1, b = to->ndim - 1; a >= 0 && fits; a--) {
        const bool is_last = a == from->ndim - 1;
        while (b >= 0 && !is_last && size[1][b] == 1 && size[0][a] != 1) {
            b--;
        }
        if (b >= 0 && size[0][a] == size[1][b]) {
            strides[a] = own[b--];
        } else {
            fits = !is_last && size[0][a] == 1;
            strides[a] = fits ? strides[a + 1] * size[0][a + 1] : 0;
        }
    }
    return fits;
}

// Whether a chunk of an input of `join` is all of one chunk of the join, and a part of no other.
static bool
find_joined(const struct tsi_chunk_op *join, const struct tsi_index_map *map,
            const struct tsi_chunk_op *source, int64_t chunk, int64_t *joined)
{
    struct tsi_chunk_set users = tsi_index_map_users(map, &join->loop, &source->array, chunk);
    if (source->dtype != join->dtype || tsi_chunk_set_count(&users) != 1 ||
        !tsi_chunk_set_next(&users, joined)) {
        return false;
    }
    int64_t start[TESS_NDIM_MAX];
    int64_t size[TESS_NDIM_MAX];
    int64_t strides[TESS_NDIM_MAX];
    const int64_t count = tsi_grid_box(&source->array, chunk, start, size);
    const int64_t joined_count = tsi_grid_box(&join->array, *joined, start, size);
    const struct tsi_chunk_set deps = tsi_index_map_deps(map, &join->loop, &source->array, *joined);
    return tsi_chunk_set_count(&deps) == 1 && count == joined_count &&
           (tsi_chunk_is_span(&join->array, *joined) ||
            find_strides(&source->array, chunk, &join->array, *joined, 1, strides));
}

// The chunk of a result that the task of `slot` makes, itself or for a join; else its own chunk.
static struct destination
find_destination(const struct tsi_local_job *job, const struct tsi_attempt_slot *slot)
{
    const struct tsi_program *program = job->plan.program;
    const struct tsi_edge_range *readers = &job->readers.ranges[slot->op];
    const struct destination own = {slot->op, slot->chunk};
    if (readers->count != 1 || tsi_future_has_target(job->future, slot->op)) {
        return own;
    }
    const struct tsi_edge *edge = &job->readers.edges[readers->first];
    const struct tsi_chunk_op *join = &program->ops[edge->op];
    struct destination found = {edge->op, 0};
    const bool is_joined = is_join(join) && job->readers.ranges[edge->op].count == 0 &&
                           find_joined(join, &join->inputs[edge->input].map,
                                       &program->ops[slot->op], slot->chunk, &found.chunk);
    return is_joined ? found : own;
}

// A buffer over the place of a chunk in parts of rows of `array`; NULL if there is no memory.
static struct tsi_buf *
wrap_apart(struct tsi_local_job *job, struct tsi_attempt_slot *slot, struct destination to,
           void *array)
{
    const struct tsi_chunk_op *made = &job->plan.program->ops[to.op];
    const size_t item_bytes = tess_dtype_bytes((tess_dtype)made->dtype);
    struct apart *apart = tsi_alloc(sizeof *apart);
    if (apart == NULL) {
        return NULL;
    }
    *apart = (struct apart){job, &made->array, to.chunk, item_bytes, array};
    void *place = tsi_scatter_place(&made->array, to.chunk, item_bytes, array);
    struct tsi_buf *buf = tsi_buf_wrap(place, slot->output_bytes, unpin_apart, apart);
    if (buf == NULL) {
        tsi_free(apart);
        return NULL;
    }
    // If this fails, the place is a span, which needs no strides.
    (void)find_strides(&job->plan.program->ops[slot->op].array, slot->chunk, &made->array, to.chunk,
                       item_bytes, slot->place_strides);
    slot->is_apart = true;
    return buf;
}

void
tsi_local_place(struct tsi_local_job *job, struct tsi_attempt_slot *slot,
                struct tsi_buf *only_input)
{
    const struct tsi_program *program = job->plan.program;
    const size_t bytes = slot->output_bytes;
    // Only a join reads such a chunk, and it is already at the place of the join's.
    if (only_input != NULL && only_input->on_free == unpin_apart) {
        slot->place = tsi_buf_ref(only_input);
        slot->is_made = true;
        return;
    }
    if (bytes < PLACED_BYTES_MIN || job->future == NULL || job->ends ||
        !tsi_exec_makes_in_place(&program->ops[slot->op])) {
        return;
    }
    if (job->readers.program == NULL && !tsi_readers_init(&job->readers, program)) {
        return;
    }
    const struct destination to = find_destination(job, slot);
    const struct tsi_chunk_op *made = &program->ops[to.op];
    void *array = tsi_future_place(job->future, to.op);
    if (array == NULL) {
        return;
    }
    const bool is_span = tsi_chunk_is_span(&made->array, to.chunk);
    if (is_span && to.op == slot->op) {
        const size_t item_bytes = tess_dtype_bytes((tess_dtype)made->dtype);
        void *place = tsi_scatter_place(&made->array, to.chunk, item_bytes, array);
        slot->place = tsi_buf_wrap(place, bytes, unpin, job);
    } else if (is_span || (tsi_exec_takes_strides(program, slot->op) &&
                           job->readers.ranges[to.op].count == 0)) {
        slot->place = wrap_apart(job, slot, to, array);
        slot->is_apart = slot->is_apart && !is_span;
    }
    if (slot->place != NULL) {
        atomic_fetch_add_explicit(&job->pins, 1, memory_order_relaxed);
    }
}

struct tsi_buf *
tsi_local_span_of(struct tsi_buf *chunk)
{
    if (tsi_bundle_parts(chunk) != NULL) {
        return tsi_bundle_join(chunk);
    }
    if (chunk->on_free != unpin_apart) {
        return tsi_buf_ref(chunk);
    }
    const struct apart *apart = chunk->owner;
    struct tsi_buf *run = tsi_buf_new(chunk->bytes);
    if (run != NULL) {
        int64_t strides[TESS_NDIM_MAX];
        tsi_scatter_strides(apart->grid, apart->item_bytes, strides);
        tsi_gather_chunk(apart->grid, apart->chunk, apart->item_bytes, apart->array, strides,
                         run->data, NULL);
    }
    return run;
}

// A job that could be settled by now; `*left` if there are others that still cannot.
static struct tsi_local_job *
find_unpinned(struct tsi_local *local, bool *left)
{
    size_t cursor = 0;
    uint64_t key;
    uint64_t value;
    *left = false;
    while (tsi_map_next(&local->jobs_by_token, &cursor, &key, &value)) {
        struct tsi_local_job *job = (struct tsi_local_job *)(uintptr_t)value;
        if (job->waits_for_pins) {
            if (atomic_load_explicit(&job->pins, memory_order_acquire) == 0) {
                return job;
            }
            *left = true;
        }
    }
    return NULL;
}

void
tsi_local_settle_unpinned(struct tsi_local *local)
{
    struct tsi_local_job *job;
    while (local->some_wait_for_pins &&
           (job = find_unpinned(local, &local->some_wait_for_pins)) != NULL) {
        local->some_wait_for_pins = true;
        tsi_local_settle_job(local, job);
    }
}
