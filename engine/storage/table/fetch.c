// SPDX-License-Identifier: Apache-2.0
//
// Requests are sorted by file and offset. A local file is opened once for all of its ranges. On a
// server, neighbouring ranges are merged, and all files below one root are requested at once.
//
// A table is untrusted: every location is checked against what the process allows. A row can name a
// bucket but no endpoint, and requests of plain HTTP are never signed.

#include "engine/storage/table/fetch.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "engine/base/checksum.h"
#include "engine/base/clock.h"
#include "engine/base/file_version.h"
#include "engine/storage/ranges.h"

// The dates of HTTP are whole seconds.
enum { ROUNDING_S = 2 };

struct piece {
    struct tsi_get *get;
    const struct tsi_chunk_table_file *file;
    bool is_whole;       // the request is for the file as it is
    int64_t offset;      // otherwise, where it begins there
    struct tsi_get *run; // the request to a server that covers it
};

tess_status
tsi_fetch_open(struct tsi_objects *objects, struct tsi_error *error)
{
    return objects->location->contents != NULL
               ? TESS_OK
               : tsi_error_set(error, TESS_EPROTOCOL, "there is no table of chunks");
}

static tess_status
in_piece(const struct tsi_fetch *fetch, const struct piece *piece, tess_status status)
{
    if (status != TESS_OK) {
        tsi_error_prefix(fetch->error, "%s (in %s)", piece->get->key, piece->get->origin);
    }
    return status;
}

static tess_status
read_piece(const struct tsi_disk_file *file, uint64_t file_stamp, struct piece *piece,
           struct tsi_error *error)
{
    struct tsi_get *get = piece->get;
    const int64_t size = file->info.st_size;
    const tess_status status =
        piece->is_whole ? tsi_backend_fit(get, (uint64_t)size, &piece->offset, error) : TESS_OK;
    if (status == TESS_OK && piece->offset + (int64_t)get->bytes > size) {
        return tsi_error_set(error, TESS_EFORMAT,
                             "the file has %" PRId64 " bytes, but %zu are requested at %" PRId64,
                             size, get->bytes, piece->offset);
    }
    const uint64_t words[] = {file_stamp, (uint64_t)piece->offset, get->bytes};
    get->stamp = file_stamp != 0 ? tsi_checksum(words, sizeof words) | 1 : 0;
    const bool is_known = get->stamp != 0 && get->stamp == get->known_stamp;
    return status != TESS_OK || is_known
               ? status
               : tsi_disk_read(file, piece->offset, get->bytes, get->into, error);
}

// All pieces are of one file.
static tess_status
read_local(const struct tsi_fetch *fetch, struct piece *pieces, int count)
{
    char own[TSI_PATH_MAX];
    const char *path = tsi_origin_find(fetch->objects->access.origin, pieces->get->origin, own);
    const struct tsi_location location = {
        .backend = TSI_BACKEND_FILE, .path = path, .state = pieces->file->state};
    struct tsi_objects file = {
        .location = &location, .prefix = "", .access = fetch->objects->access};
    tess_status status = in_piece(fetch, pieces, tsi_objects_open(&file, fetch->error));
    const uint64_t stamp =
        status == TESS_OK ? tsi_file_version_stamp(file.root.descriptor, &file.root.info) : 0;
    for (int i = 0; i < count && status == TESS_OK; i++) {
        status =
            in_piece(fetch, &pieces[i], read_piece(&file.root, stamp, &pieces[i], fetch->error));
    }
    if (status == TESS_OK) {
        status = in_piece(fetch, pieces, tsi_objects_check(&file, fetch->error));
    }
    tsi_objects_close(&file);
    return status;
}

// The root of a URL is its host or bucket, or a longer prefix that has settings of its own. A URL
// of HTTP that would be escaped otherwise as a key is its own root.
static void
find_root(const char *url, char root[TSI_PATH_MAX])
{
    memcpy(root, url, strlen(url) + 1);
    const char *scheme_end = strstr(root, "://");
    char *path = scheme_end != NULL ? strchr(scheme_end + strlen("://"), '/') : NULL;
    if (path == NULL || path[1] == '/' ||
        (tsi_url_in_bucket(url) == NULL && !tsi_url_is_unescaped(path))) {
        return;
    }
    while (*path != '\0' && !tsi_bucket_is_configured(root)) {
        *strrchr(path, '/') = '\0';
    }
}

static bool
is_of_google(const char *url)
{
    return tsi_url_in_bucket(url) != NULL && url[0] == 'g';
}

static bool
continues(const struct piece *piece, const struct piece *before)
{
    const struct tsi_get *run = before->run;
    return piece->file == before->file && !piece->is_whole && !before->is_whole &&
           (size_t)(piece->offset - run->offset) <= run->bytes + TSI_BACKEND_REMOTE_GAP_BYTES &&
           run->bytes + piece->get->bytes <= TSI_RANGES_RUN_BYTES;
}

// Returns the number of runs. One of several pieces has no memory yet.
static int
find_runs(struct piece *pieces, int count, size_t root_length, struct tsi_get *runs)
{
    int run_count = 0;
    for (struct piece *piece = pieces; piece < pieces + count; piece++) {
        const struct tsi_get *get = piece->get;
        if (piece > pieces && continues(piece, piece - 1)) {
            struct tsi_get *run = piece->run = piece[-1].run;
            const size_t end = (size_t)(piece->offset - run->offset) + get->bytes;
            run->bytes = end > run->bytes ? end : run->bytes;
            run->into = NULL;
            continue;
        }
        const char *rest = get->origin + root_length;
        piece->run = &runs[run_count++];
        *piece->run = (struct tsi_get){.key = rest + (rest[0] == '/'),
                                       .is_range = get->is_range || !piece->is_whole,
                                       .offset = piece->is_whole ? get->offset : piece->offset,
                                       .bytes = get->bytes,
                                       .into = get->into};
    }
    return run_count;
}

// Whether a file was written after the table was opened. The clocks may differ, so its age must
// show that too. Some servers give every answer the present date, which says nothing.
static bool
is_newer(const struct tsi_witness_dates *dates, int64_t opened_s)
{
    if (dates->answered <= 0 || dates->modified <= opened_s) {
        return false;
    }
    const int64_t age_s = dates->answered - dates->modified;
    const int64_t elapsed_s = (int64_t)(tsi_clock_wall_ns() / TSI_SECOND) - opened_s;
    return age_s >= ROUNDING_S && age_s + ROUNDING_S < elapsed_s;
}

static tess_status
take_answer(const struct piece *piece, bool may_be_newer, struct tsi_error *error)
{
    const struct tsi_get *run = piece->run;
    struct tsi_get *get = piece->get;
    const struct tsi_location seen = {.state = piece->file->state,
                                      .file_bytes = piece->file->bytes};
    if (run->is_missing) {
        return tsi_error_set(error, TESS_EIO, "the server has no such file");
    }
    if (seen.file_bytes == 0 && may_be_newer) {
        return tsi_error_set(error, TESS_EFORMAT, "the file has changed since it was opened");
    }
    if (piece->is_whole) {
        get->bytes = run->bytes;
    } else if (run->into != get->into) {
        memcpy(get->into, run->into + (piece->offset - run->offset), get->bytes);
    }
    return seen.file_bytes > 0 ? tsi_ranges_check_answer(&seen, run, error) : TESS_OK;
}

static tess_status
request(const struct tsi_fetch *fetch, const char *root, struct piece *pieces, int count)
{
    struct tsi_location location = *fetch->objects->location;
    if (is_of_google(root) != is_of_google(location.path) &&
        tsi_bucket_has_options(location.choice)) {
        location.choice = (struct tsi_bucket_choice){0};
    }
    location.backend = tsi_backend_for_url(root);
    location.path = root;
    struct tsi_witness_dates dates = {0};
    const struct tsi_objects server = {
        .location = &location, .prefix = "", .task = fetch->objects->task, .dates = &dates};
    struct tsi_get runs[TSI_OBJECTS_GETS_MAX];
    unsigned char *merged[TSI_OBJECTS_GETS_MAX] = {NULL};
    const int run_count = find_runs(pieces, count, strlen(root), runs);
    tess_status status = TESS_OK;
    for (int i = 1; i < count && status == TESS_OK; i++) {
        struct tsi_get *run = pieces[i].run;
        if (run == pieces[i - 1].run && run->into == NULL) {
            run->into = merged[i] = tsi_alloc(run->bytes);
            status = run->into != NULL ? TESS_OK
                                       : tsi_error_set(fetch->error, TESS_ENOMEM, "out of memory");
        }
    }
    status = status == TESS_OK ? tsi_objects_get(&server, runs, run_count, fetch->error) : status;
    if (status != TESS_OK && count > 1) {
        tsi_error_prefix(fetch->error, "%s and %d other chunks (in %s)", pieces->get->key,
                         count - 1, root);
    } else {
        in_piece(fetch, pieces, status);
    }
    const bool may_be_newer = is_newer(&dates, fetch->opened_s);
    for (struct piece *piece = pieces; piece < pieces + count; piece++) {
        piece->get->into = piece->is_whole ? piece->run->into : piece->get->into;
        if (status == TESS_OK) {
            status = in_piece(fetch, piece, take_answer(piece, may_be_newer, fetch->error));
        }
    }
    for (int i = 0; i < count; i++) {
        tsi_free(merged[i]);
        pieces[i].run = NULL;
    }
    return status;
}

// All pieces have this root.
static tess_status
read_remote(const struct tsi_fetch *fetch, const char *root, struct piece *pieces, int count)
{
    tess_status status = TESS_OK;
    for (struct piece *piece = pieces; piece < pieces + count && status == TESS_OK; piece++) {
        status = in_piece(fetch, piece, tsi_url_check(piece->get->origin, "", fetch->error));
    }
    status = status == TESS_OK ? request(fetch, root, pieces, count) : status;
    // Single requests show which of the chunks the error has to name.
    for (int i = 0; i < count && count > 1 && status == TESS_EFORMAT; i++) {
        if (request(fetch, root, &pieces[i], 1) != TESS_OK) {
            break;
        }
    }
    return status;
}

static int
compare_pieces(const void *first, const void *second)
{
    const struct piece *a = first;
    const struct piece *b = second;
    return a->file != b->file ? (a->file > b->file) - (a->file < b->file)
                              : (a->offset > b->offset) - (a->offset < b->offset);
}

static tess_status
read_pieces(const struct tsi_fetch *fetch, struct piece *pieces, int count)
{
    tess_status status = TESS_OK;
    qsort(pieces, (size_t)count, sizeof *pieces, compare_pieces);
    for (int first = 0, end = 0; first < count && status == TESS_OK; first = end) {
        const bool is_local = pieces[first].get->origin[0] == '/';
        char root[TSI_PATH_MAX];
        char other[TSI_PATH_MAX];
        find_root(pieces[first].get->origin, root);
        for (end = first + 1; end < count; end++) {
            if (pieces[end].file != pieces[end - 1].file) {
                find_root(pieces[end].get->origin, other);
                if (is_local || strcmp(root, other) != 0) {
                    break;
                }
            }
        }
        status = is_local ? read_local(fetch, pieces + first, end - first)
                          : read_remote(fetch, root, pieces + first, end - first);
    }
    return status;
}

// Sets `piece->file` only if a file has to be read.
static tess_status
prepare(const struct tsi_fetch *fetch, const struct tsi_chunk_table_row *row, struct piece *piece)
{
    struct tsi_get *get = piece->get;
    const bool is_inline = row->file == TSI_CHUNK_TABLE_INLINE;
    get->origin = is_inline ? "the table" : tsi_chunk_table_name(fetch->table, row->file);
    piece->is_whole = !is_inline && row->bytes == TSI_CHUNK_TABLE_WHOLE_FILE;
    const tess_status status =
        piece->is_whole ? TESS_OK : tsi_backend_fit(get, row->bytes, &piece->offset, fetch->error);
    piece->offset += row->offset;
    if (status != TESS_OK) {
        tsi_error_prefix(fetch->error, "in %s", get->origin);
    } else if (is_inline) {
        memcpy(get->into, fetch->table->bytes.items + piece->offset, get->bytes);
    } else if (get->bytes > 0) {
        piece->file = &fetch->table->files.items[row->file];
    }
    return status;
}

tess_status
tsi_fetch_rows(const struct tsi_fetch *fetch, const struct tsi_chunk_table_row *const *rows,
               struct tsi_get *gets, int count)
{
    struct piece pieces[TSI_OBJECTS_GETS_MAX];
    int piece_count = 0;
    tess_status status = TESS_OK;
    for (int i = 0; i < count && status == TESS_OK; i++) {
        pieces[piece_count] = (struct piece){.get = &gets[i]};
        gets[i].is_missing = rows[i] == NULL;
        status = rows[i] != NULL ? prepare(fetch, rows[i], &pieces[piece_count]) : TESS_OK;
        piece_count += pieces[piece_count].file != NULL;
    }
    return status == TESS_OK ? read_pieces(fetch, pieces, piece_count) : status;
}
