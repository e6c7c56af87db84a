// SPDX-License-Identifier: Apache-2.0
//
// A call that reads a store has the paths among the texts of its recipe. They are free of symbolic
// links, but a hard link or a bind mount still gives a file a second name. So paths that differ are
// also compared by device and inode.

#include "engine/ops/io/source.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "engine/base/excerpt.h"
#include "engine/base/map.h"
#include "engine/base/vec.h"
#include "engine/graph/calls/call_words.h"
#include "engine/graph/loops/stamp.h"
#include "engine/graph/walk.h"
#include "engine/storage/dataset.h"
#include "engine/storage/entry.h"
#include "engine/storage/netcdf/joined.h"
#include "engine/storage/table/section.h"

struct search {
    const char *path;
    struct stat info; // all zero if the path is a URL, or does not exist
    bool is_found;
};

static struct search
search_for(const char *path)
{
    struct search search = {.path = path};
    if (path[0] != '/' || stat(path, &search.info) != 0) {
        search.info = (struct stat){0};
    }
    return search;
}

static bool
has_inode(const struct search *search, const char *path)
{
    struct stat info;
    return stat(path, &info) == 0 && info.st_dev == search->info.st_dev &&
           info.st_ino == search->info.st_ino;
}

// Whether the absolute `path` is another name of the file, or lies in the directory.
static bool
is_alias(const struct search *search, const char *path)
{
    if (S_ISREG(search->info.st_mode)) {
        // Most files are told apart by their last names, which saves a system call for each.
        const bool is_namesake = strcmp(strrchr(path, '/'), strrchr(search->path, '/')) == 0;
        return (is_namesake || search->info.st_nlink > 1) && has_inode(search, path);
    }
    char parent[TSI_PATH_MAX];
    snprintf(parent, sizeof parent, "%s", path);
    while (S_ISDIR(search->info.st_mode) && parent[0] != '\0') {
        if (has_inode(search, parent)) {
            return true;
        }
        *strrchr(parent, '/') = '\0';
    }
    return false;
}

static bool
is_within(const struct search *search, const char *path)
{
    const size_t length = strlen(search->path);
    if (strncmp(path, search->path, length) == 0 && (path[length] == '\0' || path[length] == '/')) {
        return true;
    }
    return path[0] == '/' && is_alias(search, path);
}

// The paths in a table of chunks may have links. A file that does not exist cannot be read.
static bool
is_in_table(const struct search *search, const tess_array *node)
{
    struct tsi_section section;
    const bool may_be = search->path[0] != '/' || search->info.st_mode != 0;
    if (!may_be || !tsi_stamp_is_store(node) || !tsi_stamp_find_section(node, &section)) {
        return false;
    }
    for (size_t i = 0; i < section.table.files.count; i++) {
        char resolved[TSI_PATH_MAX];
        const char *name = tsi_section_name(&section, i);
        if (is_within(search,
                      name[0] == '/' && realpath(name, resolved) != NULL ? resolved : name)) {
            return true;
        }
    }
    return false;
}

static bool
is_read_by(const struct search *search, const tess_array *node)
{
    if (node->kind != TSI_NODE_CALL) {
        return node->kind == TSI_NODE_FILE && is_within(search, node->file.path);
    }
    struct tsi_call_words words;
    tsi_call_words_take(node, &words);
    const char *text = words.call.arguments.bytes;
    size_t left = words.call.arguments.byte_count;
    for (size_t length = 0; left > 0 && (length = strnlen(text, left)) < left; left -= length + 1) {
        if (length < TSI_PATH_MAX && is_within(search, text)) {
            return true;
        }
        text += length + 1;
    }
    return is_in_table(search, node);
}

bool
tsi_source_feeds(const char *path, const tess_array *x)
{
    const struct search search = search_for(path);
    struct tsi_map seen = {0};
    TSI_VEC(const tess_array *) stack = {0};
    bool reads = !tsi_vec_push(&stack, x);
    while (!reads && stack.count > 0) {
        const tess_array *node = tsi_vec_pop(&stack);
        reads = is_read_by(&search, node);
        for (int i = 0; i < node->operand_count && !reads; i++) {
            const uint64_t key = (uintptr_t)node->operand[i];
            reads = tsi_map_get(&seen, key) == NULL &&
                    !(tsi_map_put(&seen, key, 0) && tsi_vec_push(&stack, node->operand[i]));
        }
    }
    tsi_map_fini(&seen);
    tsi_vec_fini(&stack);
    return reads;
}

static void
look_at(void *context, const tess_array *node)
{
    struct search *search = context;
    search->is_found = search->is_found || is_read_by(search, node);
}

bool
tess_store_is_source(tess_array *const *arrays, int count, const char *location)
{
    struct tsi_location found;
    char path[TSI_PATH_MAX];
    bool is_valid =
        arrays != NULL &&
        tsi_dataset_locate(&found, path, location, (struct tsi_dataset_server){0}, NULL) == TESS_OK;
    for (int i = 0; i < count && is_valid; i++) {
        is_valid = tess_array_status(arrays[i]) == TESS_OK;
    }
    if (!is_valid) {
        return false;
    }
    struct search search = search_for(path);
    return !tsi_walk_nodes(arrays, count, look_at, &search) || search.is_found;
}

struct visitor {
    void (*visit)(void *context, const char *location);
    void *context;
};

// The first text of a recipe is its location. That of a Zarr array also names its metadata.
static void
visit_zarr(void *context, const tess_array *node)
{
    const struct visitor *visitor = context;
    if (node->kind != TSI_NODE_CALL || strncmp(tsi_call_words_function(node), TSI_EXCERPT_PREFIX,
                                               strlen(TSI_EXCERPT_PREFIX)) != 0) {
        return;
    }
    struct tsi_call_words words;
    tsi_call_words_take(node, &words);
    const char *text = words.call.arguments.bytes;
    size_t left = words.call.arguments.byte_count;
    for (size_t length = 0; left > 0 && (length = strnlen(text, left)) < left; left -= length + 1) {
        if (strcmp(text, "zarr.json") == 0 || strcmp(text, ".zarray") == 0) {
            visitor->visit(visitor->context, words.call.arguments.bytes);
            return;
        }
        text += length + 1;
    }
}

tess_status
tess_store_visit_sources(tess_array *x, void (*visit)(void *context, const char *location),
                         void *context)
{
    const tess_status status = visit != NULL ? tess_array_status(x) : TESS_EINVAL;
    if (status != TESS_OK) {
        return status;
    }
    struct visitor visitor = {visit, context};
    return tsi_walk_nodes(&x, 1, visit_zarr, &visitor) ? TESS_OK : TESS_ENOMEM;
}

static void
visit_changeable(void *context, const tess_array *node)
{
    const struct visitor *visitor = context;
    if (node->kind != TSI_NODE_CALL ||
        strcmp(tsi_call_words_function(node), TSI_EXCERPT_PREFIX "joined") != 0) {
        visit_zarr(context, node);
        return;
    }
    struct tsi_call_words words;
    struct tsi_joined joined = {0};
    struct tsi_joined_piece piece;
    struct tsi_entry form;
    tsi_call_words_take(node, &words);
    struct tsi_recipe recipe = {.source = &words.call.arguments};
    recipe.at = TSI_EXCERPT_INTEGERS(tsi_recipe_int(&recipe, 0, 0, TESS_NDIM_MAX));
    tsi_joined_pass(&recipe, &joined);
    if (!recipe.has_failed && tsi_joined_find(&joined, recipe, 0, &piece, &form)) {
        visitor->visit(visitor->context, piece.path);
    }
}

tess_status
tess_store_visit_changeable(tess_array *x, void (*visit)(void *context, const char *location),
                            void *context)
{
    const tess_status status = visit != NULL ? tess_array_status(x) : TESS_EINVAL;
    if (status != TESS_OK) {
        return status;
    }
    struct visitor visitor = {visit, context};
    return tsi_walk_nodes(&x, 1, visit_changeable, &visitor) ? TESS_OK : TESS_ENOMEM;
}
