// SPDX-License-Identifier: Apache-2.0
//
// That an object exists does not show that this write has stored it: it may be older, and one that
// holds only the fill value does not exist at all. A receipt is written after its object. It counts
// only while the object has the size that it names and is not newer, so an object that a crash has
// truncated, or that another program has rewritten or removed, is computed again.

#include "engine/storage/zarr/receipts.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "engine/base/shared_fs.h"
#include "engine/storage/backend/survey.h"

#define FOLDER "/receipts"
#define DIGITS "0123456789"

// The objects of a write.
struct box {
    const struct tsi_layout *layout;
    int ndim;
    int64_t first[TESS_NDIM_MAX];
    int64_t count[TESS_NDIM_MAX];
    int64_t total;
};

struct receipt {
    bool is_there;
    uint64_t bytes;
    int64_t modified_ns;
};

struct check {
    struct box box;
    struct receipt *receipts;
    bool *is_done;
};

typedef void visit_object(void *context, int64_t number, const struct tsi_object_facts *facts);

struct listing {
    const struct box *box;
    const char *folder; // of all keys, or ""
    visit_object *visit;
    void *context;
};

tess_status
tsi_receipts_put(const struct tsi_layout *layout, const struct tsi_objects *objects,
                 const int64_t *place, uint64_t bytes, struct tsi_error *error)
{
    char key[2 * TSI_ZARR_RECORD_KEY_MAX + TSI_LAYOUT_KEY_MAX];
    size_t length =
        strlen(tsi_zarr_record_key(key, TSI_ZARR_RECORD_UNFINISHED, layout->write_id, FOLDER "/"));
    for (int a = 0; a < layout->shape.ndim; a++) {
        length += (size_t)snprintf(key + length, sizeof key - length, "%s%" PRId64,
                                   a > 0 ? "." : "", place[a]);
    }
    snprintf(key + length, sizeof key - length, "-%" PRIu64, bytes);
    return tsi_objects_put(objects, key, (struct tsi_span){(const unsigned char *)"", 0}, "",
                           error);
}

static struct box
box_at(const struct tsi_layout *layout, const int64_t *start, const tess_shape *shape)
{
    struct box box = {.layout = layout, .ndim = layout->shape.ndim, .total = 1};
    for (int a = 0; a < box.ndim; a++) {
        const int64_t size = shape->size[a];
        const int64_t last = start[a] + size - 1;
        box.first[a] = tsi_layout_object_at(layout, a, start[a]).place;
        box.count[a] =
            size > 0 ? tsi_layout_object_at(layout, a, last).place - box.first[a] + 1 : 1;
        box.total *= box.count[a];
    }
    return box;
}

static struct box
box_of(const struct tsi_layout *layout, const struct tsi_zarr_record *record)
{
    return box_at(layout, record->start, &record->shape);
}

static void
key_of(const struct box *box, int64_t number, char key[TSI_LAYOUT_KEY_MAX])
{
    int64_t place[TESS_NDIM_MAX] = {0};
    for (int a = box->ndim - 1; a >= 0; a--) {
        // NOLINTNEXTLINE(clang-analyzer-core.DivideZero): box_at() makes each count at least 1
        place[a] = box->first[a] + number % box->count[a];
        number /= box->count[a];
    }
    tsi_layout_key(box->layout, place, key);
}

// Reads an index for each axis from `*text`. Returns the number of that object, or −1.
static int64_t
take_number(const struct box *box, const char **text)
{
    int64_t number = 0;
    for (int a = 0; a < box->ndim; a++) {
        char *end = NULL;
        const int64_t index = strtoll(*text + strcspn(*text, DIGITS), &end, 10) - box->first[a];
        if (index < 0 || index >= box->count[a]) {
            return -1;
        }
        number = number * box->count[a] + index;
        *text = end;
    }
    return number;
}

static void
visit_listed(void *context, const struct tsi_object_facts *facts)
{
    const struct listing *listing = context;
    char key[TSI_PATH_MAX];
    char expected[TSI_LAYOUT_KEY_MAX];
    const char *rest = key;
    const int64_t number = tsi_disk_join(key, listing->folder, facts->key, NULL) == TESS_OK
                               ? take_number(listing->box, &rest)
                               : -1;
    if (number >= 0) {
        key_of(listing->box, number, expected);
    }
    if (number >= 0 && strcmp(key, expected) == 0) {
        listing->visit(listing->context, number, facts);
    }
}

// The deepest folder that has all objects of the box.
static void
find_folder(const struct box *box, char folder[TSI_LAYOUT_KEY_MAX])
{
    char last[TSI_LAYOUT_KEY_MAX];
    size_t length = 0;
    key_of(box, 0, folder);
    key_of(box, box->total - 1, last);
    for (size_t i = 0; folder[i] != '\0' && folder[i] == last[i]; i++) {
        length = folder[i] == '/' ? i : length;
    }
    folder[length] = '\0';
}

// One object stands for all those in its directory.
void
tsi_receipts_refresh(const struct tsi_layout *layout, const int64_t *start, const tess_shape *shape,
                     int directory)
{
    const struct box box = box_at(layout, start, shape);
    const int64_t step = layout->has_slashes && box.ndim > 0 ? box.count[box.ndim - 1] : box.total;
    const uint64_t since = tsi_shared_fs_now();
    for (int64_t number = 0; number < box.total; number += step) {
        char key[TSI_LAYOUT_KEY_MAX];
        key_of(&box, number, key);
        tsi_shared_fs_refresh_since(since, directory, key);
    }
}

// Visits the objects of the box that exist. On a disk, a small region of a large array is cheap.
static tess_status
visit_objects(const struct box *box, const struct tsi_objects *objects, visit_object *visit,
              void *context, struct tsi_error *error)
{
    char key[TSI_LAYOUT_KEY_MAX];
    if (!tsi_backend_of(objects->location)->has_files) {
        struct listing listing = {box, key, visit, context};
        find_folder(box, key);
        return tsi_survey_folder(objects, key, (struct tsi_surveyor){visit_listed, &listing},
                                 error);
    }
    for (int64_t number = 0; number < box->total; number++) {
        struct tsi_object_facts facts;
        key_of(box, number, key);
        if (tsi_survey_file(objects->root.descriptor, key, &facts)) {
            visit(context, number, &facts);
        }
    }
    return TESS_OK;
}

int64_t
tsi_receipts_count(const struct tsi_layout *layout, const struct tsi_zarr_record *record)
{
    return box_of(layout, record).total;
}

// An object that was written twice may have two receipts, of which the later one counts.
static void
note_receipt(void *context, const struct tsi_object_facts *facts)
{
    const struct check *check = context;
    const char *rest = facts->key;
    const int64_t number = facts->key[0] != '.' ? take_number(&check->box, &rest) : -1;
    if (number < 0 || rest[0] != '-') {
        return;
    }
    struct receipt *receipt = &check->receipts[number];
    if (!receipt->is_there || receipt->modified_ns < facts->modified_ns) {
        *receipt = (struct receipt){true, strtoull(rest + 1, NULL, 10), facts->modified_ns};
        check->is_done[number] = receipt->bytes == 0;
    }
}

static void
compare_object(void *context, int64_t number, const struct tsi_object_facts *facts)
{
    const struct check *check = context;
    const struct receipt *receipt = &check->receipts[number];
    check->is_done[number] = receipt->is_there && receipt->bytes > 0 &&
                             receipt->bytes == facts->bytes &&
                             facts->modified_ns <= receipt->modified_ns;
}

tess_status
tsi_receipts_check(const struct tsi_layout *layout, const struct tsi_zarr_record *record,
                   bool *is_done, struct tsi_error *error)
{
    struct tsi_objects objects = {.location = &layout->location, .prefix = layout->name};
    struct check check = {box_of(layout, record), .is_done = is_done};
    char folder[TSI_ZARR_RECORD_KEY_MAX];
    tsi_zarr_record_key(folder, TSI_ZARR_RECORD_UNFINISHED, record->id, FOLDER);
    check.receipts = tsi_calloc((size_t)check.box.total, sizeof *check.receipts);
    tess_status status =
        check.receipts != NULL ? tsi_objects_open(&objects, error) : tsi_entry_no_memory(error);
    status = status == TESS_OK
                 ? tsi_survey_folder(&objects, folder, (struct tsi_surveyor){note_receipt, &check},
                                     error)
                 : status;
    status = status == TESS_OK ? visit_objects(&check.box, &objects, compare_object, &check, error)
                               : status;
    tsi_objects_close(&objects);
    tsi_free(check.receipts);
    return status;
}

static void
note_existence(void *context, const struct tsi_object_facts *)
{
    *(bool *)context = true;
}

tess_status
tsi_receipts_exist(const struct tsi_layout *layout, const struct tsi_zarr_record *record,
                   bool *exist, struct tsi_error *error)
{
    struct tsi_objects objects = {.location = &layout->location, .prefix = layout->name};
    char folder[TSI_ZARR_RECORD_KEY_MAX];
    tsi_zarr_record_key(folder, TSI_ZARR_RECORD_UNFINISHED, record->id, FOLDER);
    *exist = false;
    tess_status status = tsi_objects_open(&objects, error);
    status = status == TESS_OK
                 ? tsi_survey_folder(&objects, folder, (struct tsi_surveyor){note_existence, exist},
                                     error)
                 : status;
    tsi_objects_close(&objects);
    return status;
}

static void
add_object(void *context, int64_t, const struct tsi_object_facts *facts)
{
    struct tsi_object_facts *total = context;
    total->bytes += facts->bytes;
    if (total->modified_ns < facts->modified_ns) {
        total->modified_ns = facts->modified_ns;
    }
}

tess_status
tsi_receipts_measure(const struct tsi_layout *layout, const struct tsi_zarr_record *record,
                     struct tsi_object_facts *total, struct tsi_error *error)
{
    struct tsi_objects objects = {.location = &layout->location, .prefix = layout->name};
    const struct box box = box_of(layout, record);
    *total = (struct tsi_object_facts){0};
    tess_status status = tsi_objects_open(&objects, error);
    status = status == TESS_OK ? visit_objects(&box, &objects, add_object, total, error) : status;
    tsi_objects_close(&objects);
    return status;
}
