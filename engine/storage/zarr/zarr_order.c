// SPDX-License-Identifier: Apache-2.0
//
// A JSON object keeps the order of insertion, so it is emptied and filled again.

#include "engine/storage/zarr/zarr_order.h"

#include <stdlib.h>
#include <string.h>

struct line {
    const char *key;
    size_t node_length;   // of the path of its node; format 2 has the name of a document after it
    size_t parent_length; // of the path of that node's group, with its slash
    size_t depth;
};

static struct line
line_of(const char *key, int format)
{
    const char *last = strrchr(key, '/');
    struct line line = {key, .node_length = format == 3    ? strlen(key)
                                            : last != NULL ? (size_t)(last - key)
                                                           : 0};
    for (size_t i = 0; i < line.node_length; i++) {
        line.depth += key[i] == '/';
        line.parent_length = key[i] == '/' ? i + 1 : line.parent_length;
    }
    return line;
}

static int
lower_case(char letter)
{
    return letter >= 'A' && letter <= 'Z' ? letter - 'A' + 'a' : (unsigned char)letter;
}

// Case decides only between texts that are otherwise equal.
static int
compare_texts(const char *a, size_t a_length, const char *b, size_t b_length)
{
    for (size_t i = 0; i < a_length && i < b_length; i++) {
        if (lower_case(a[i]) != lower_case(b[i])) {
            return lower_case(a[i]) - lower_case(b[i]);
        }
    }
    return a_length != b_length ? (a_length < b_length ? -1 : 1) : memcmp(a, b, a_length);
}

static int
compare_lines(const void *first, const void *second)
{
    const struct line *a = first;
    const struct line *b = second;
    if (a->depth != b->depth) {
        return a->depth < b->depth ? -1 : 1;
    }
    int order = compare_texts(a->key, a->parent_length, b->key, b->parent_length);
    order = order != 0 ? order : compare_texts(a->key, a->node_length, b->key, b->node_length);
    return order != 0 ? order : strcmp(a->key, b->key);
}

tess_status
tsi_zarr_order_lines(const struct tsi_zarr_node *group, struct tsi_error *error)
{
    json_t *all = tsi_zarr_consolidated(group);
    if (json_object_size(all) < 2) {
        return TESS_OK;
    }
    json_t *before = json_copy(all);
    struct line *lines = tsi_calloc(json_object_size(all), sizeof *lines);
    bool is_done = lines != NULL && json_object_size(before) == json_object_size(all);
    size_t count = 0;
    for (void *at = is_done ? json_object_iter(before) : NULL; at != NULL;
         at = json_object_iter_next(before, at)) {
        lines[count++] = line_of(json_object_iter_key(at), group->format);
    }
    if (is_done) {
        qsort(lines, count, sizeof *lines, compare_lines);
        json_object_clear(all);
    }
    for (size_t i = 0; i < count && is_done; i++) {
        is_done = json_object_set(all, lines[i].key, json_object_get(before, lines[i].key)) == 0;
    }
    tsi_free(lines);
    json_decref(before);
    return is_done ? TESS_OK : tsi_entry_no_memory(error);
}
