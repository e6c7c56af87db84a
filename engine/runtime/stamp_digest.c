// SPDX-License-Identifier: Apache-2.0
//
// The digest of memory is a checksum of its elements. That would cost as much as a step of most
// loops, so it is computed again only if a watch of the pages cannot rule out a write.

#include "engine/runtime/stamp_digest.h"

#include <string.h>

#include "engine/base/checksum.h"
#include "engine/base/hash.h"
#include "engine/base/page_watch.h"
#include "engine/graph/calls/call_words.h"
#include "engine/graph/session.h"
#include "engine/storage/files_digest.h"

// Less memory is read faster than a watch is set up, and more is not read for every compute.
#define WATCHED_BYTES_MIN ((uint64_t)256 << 10)
#define UNWATCHED_BYTES_MAX ((uint64_t)1 << 30)

enum { GATHERED_BYTES = 8192, RUN_BYTES_MIN = 512 };

// A part of an array as runs of consecutive bytes, in any order. No stride is negative.
struct runs {
    const unsigned char *first;
    uint64_t span_bytes; // from there to the end of the last run
    uint64_t bytes;      // of all runs
    size_t run_bytes;
    int ndim;
    int64_t size[TESS_NDIM_MAX]; // the smallest stride first
    int64_t stride[TESS_NDIM_MAX];
};

static void
insert_axis(struct runs *runs, int64_t size, int64_t stride)
{
    int place = runs->ndim++;
    for (; place > 0 && runs->stride[place - 1] > stride; place--) {
        runs->size[place] = runs->size[place - 1];
        runs->stride[place] = runs->stride[place - 1];
    }
    runs->size[place] = size;
    runs->stride[place] = stride;
    runs->bytes *= (uint64_t)size;
    runs->span_bytes += (uint64_t)((size - 1) * stride);
}

static struct runs
find_runs(const struct tsi_stamp *stamp)
{
    const struct tess_array *x = stamp->source;
    const size_t item_bytes = tess_dtype_bytes(x->dtype);
    struct runs runs = {x->memory.data, item_bytes, item_bytes, .run_bytes = item_bytes};
    for (int a = 0; a < x->grid.ndim; a++) {
        const int64_t size = stamp->end[a] - stamp->start[a];
        const int64_t stride = x->memory.stride[a];
        if (size == 0 || x->memory.data == NULL) {
            return (struct runs){0};
        }
        runs.first += stride * (stride < 0 ? stamp->end[a] - 1 : stamp->start[a]);
        if (size > 1 && stride != 0) {
            insert_axis(&runs, size, stride < 0 ? -stride : stride);
        }
    }
    while (runs.ndim > 0 && runs.stride[0] == (int64_t)runs.run_bytes) {
        runs.run_bytes *= (size_t)runs.size[0];
        runs.ndim--;
        memmove(runs.size, runs.size + 1, (size_t)runs.ndim * sizeof *runs.size);
        memmove(runs.stride, runs.stride + 1, (size_t)runs.ndim * sizeof *runs.stride);
    }
    return runs;
}

// Moves to the next run, or returns false after the last one.
static bool
advance(const struct runs *runs, int64_t *place, const unsigned char **run)
{
    for (int a = 0; a < runs->ndim; a++) {
        if (++place[a] < runs->size[a]) {
            *run += runs->stride[a];
            return true;
        }
        *run -= (runs->size[a] - 1) * runs->stride[a];
        place[a] = 0;
    }
    return false;
}

static uint64_t
checksum_runs(const struct runs *runs)
{
    unsigned char gathered[GATHERED_BYTES];
    int64_t place[TESS_NDIM_MAX] = {0};
    const unsigned char *run = runs->first;
    uint64_t digest = 0;
    size_t filled = 0;
    for (bool has_run = runs->bytes > 0; has_run; has_run = advance(runs, place, &run)) {
        if (runs->run_bytes >= RUN_BYTES_MIN) {
            digest = tsi_hash_add(digest, tsi_checksum(run, runs->run_bytes));
            continue;
        }
        if (filled + runs->run_bytes > sizeof gathered) {
            digest = tsi_hash_add(digest, tsi_checksum(gathered, filled));
            filled = 0;
        }
        memcpy(gathered + filled, run, runs->run_bytes);
        filled += runs->run_bytes;
    }
    return filled > 0 ? tsi_hash_add(digest, tsi_checksum(gathered, filled)) : digest;
}

uint64_t
tsi_stamp_checksum(struct tess_array *memory)
{
    struct tsi_stamp whole = {.source = memory};
    for (int a = 0; a < memory->grid.ndim; a++) {
        whole.end[a] = memory->grid.axis[a].size;
    }
    const struct runs runs = find_runs(&whole);
    return checksum_runs(&runs);
}

// A watch that cannot be had is not asked for again.
static void
examine_memory(struct tsi_stamp *stamp, bool is_first)
{
    if (stamp->source->is_constant ||
        (stamp->watch != NULL && tsi_page_watch_is_unchanged(stamp->watch))) {
        return;
    }
    const struct runs runs = find_runs(stamp);
    if (runs.bytes >= WATCHED_BYTES_MIN && (is_first || stamp->watch != NULL)) {
        tsi_page_watch_free(stamp->watch);
        stamp->watch = tsi_page_watch_new(runs.first, runs.span_bytes);
    }
    stamp->is_doubtful = stamp->watch == NULL && runs.bytes > UNWATCHED_BYTES_MAX;
    const uint64_t digest = stamp->is_doubtful ? 0 : checksum_runs(&runs);
    stamp->change_count += !is_first && digest != stamp->digest;
    stamp->digest = digest;
}

static void
examine_files(struct tsi_stamp *stamp)
{
    struct tsi_files_digest digest = {.is_doubtful = stamp->is_unsearchable};
    if (stamp->source->kind == TSI_NODE_FILE) {
        tsi_files_digest_add(&digest, stamp->source->file.path);
    } else if (!stamp->is_unsearchable) {
        struct tsi_call_words words;
        tsi_call_words_take(stamp->source, &words);
        struct tsi_section section;
        if (tsi_stamp_find_section(stamp->source, &section)) {
            tsi_files_digest_add_section(&digest, &section);
        } else {
            tsi_files_digest_add_read(&digest, words.call.function, &words.call.arguments);
        }
        stamp->is_unsearchable = digest.file_count >= TSI_FILES_DIGEST_COUNT_MAX;
    }
    stamp->digest = digest.value;
    stamp->is_doubtful = digest.is_doubtful;
}

// A persisted array cannot change. Once it is released, it is whatever its expression gives.
static void
examine(struct tsi_stamp *stamp, bool is_first)
{
    const struct tess_array *source = stamp->source;
    if (source->kept) {
        tsi_page_watch_free(stamp->watch);
        stamp->watch = NULL;
        stamp->digest = source->may_change ? tsi_hash_add(1, source->kept_job) : 0;
        stamp->is_doubtful = false;
    } else if (source->kind == TSI_NODE_MEMORY) {
        examine_memory(stamp, is_first);
    } else if (source->kind == TSI_NODE_FILE || tsi_stamp_is_store(source)) {
        examine_files(stamp);
    } else {
        stamp->digest = 0;
        stamp->is_doubtful = source->may_change;
    }
}

uint64_t
tsi_stamp_digest(struct tsi_stamp *const *stamps, int count, bool *is_doubtful)
{
    uint64_t digest = 0;
    for (int i = 0; i < count; i++) {
        struct tsi_stamp *stamp = stamps[i];
        const uint64_t plan = stamp->source->session->cuts.plan_count;
        if (stamp->plan != plan) {
            examine(stamp, stamp->plan == 0);
            stamp->plan = plan;
        }
        digest = tsi_hash_add(digest + 1, stamp->digest);
        *is_doubtful = *is_doubtful || stamp->is_doubtful;
    }
    return digest;
}

bool
tsi_stamp_is_current(const struct tess_array *cut)
{
    bool is_doubtful = false;
    cut->session->cuts.plan_count++;
    const uint64_t digest = tsi_stamp_digest(cut->cut.stamps, cut->cut.source_count, &is_doubtful);
    return digest == cut->cut.digest && !is_doubtful;
}
