// SPDX-License-Identifier: Apache-2.0
//
// On a server, a write that makes, replaces or extends an array holds the array's claim
// (backend/claim.h) from its beginning to its end.
//
// The chunks of a new array or an append go to their final keys, through the claim as their fence.
// A writer that has lost the claim may still create objects, but replaces none. So the one that has
// displaced it stores every chunk, even if that has only the fill value. It also changes the ETag
// of the array's document, on which the other's commit would depend.
//
// The commit of a new array is first described in the claim. If it replaces another, the old
// document is then removed, the staged chunks are copied, and the new document is stored. An array
// that has a document is therefore whole, and one that has none is completed by the next writer.

#include <stdlib.h>
#include <string.h>

#include "engine/base/log.h"
#include "engine/base/memory.h"
#include "engine/base/text.h"
#include "engine/storage/backend/server_fence.h"
#include "engine/storage/zarr/storing.h"
#include "engine/storage/zarr/zarr_staged.h"

// What the claim says of a commit. Its nodes and its name belong to the claim.
struct commit {
    struct tsi_zarr_node node;
    struct tsi_zarr_node old; // whose chunks are removed, if there is `staging`
    const char *staging;      // the folder in the array that has the new chunks, or ""
    uint64_t resumable_id;    // of the write whose record that folder belongs to, or 0
};

static json_t *
describe_node(const struct tsi_zarr_node *node)
{
    return json_pack("{si sO sO*}", "format", node->format, "document", node->document,
                     "attributes", node->attributes);
}

static struct tsi_zarr_node
node_of(const json_t *description)
{
    return (struct tsi_zarr_node){
        .format = json_integer_value(json_object_get(description, "format")) == 2 ? 2 : 3,
        .is_array = true,
        .document = json_object_get(description, "document"),
        .attributes = json_object_get(description, "attributes")};
}

static tess_status
begin_commit(struct tess_storing *storing, struct tsi_error *error)
{
    const bool is_staged = storing->fresh[0] != '\0';
    const char *staging = is_staged ? storing->fresh + strlen(storing->name) : "";
    const struct tsi_zarr_node *old = storing->old.is_array ? &storing->old : &storing->node;
    json_t *commit = json_pack("{so ss}", "new", describe_node(&storing->node), "staging",
                               staging + (staging[0] == '/'));
    if (commit == NULL ||
        (is_staged && json_object_set_new(commit, "old", describe_node(old)) != 0)) {
        json_decref(commit);
        return tsi_entry_no_memory(error);
    }
    return tsi_claim_set_commit(&storing->claim, commit, error);
}

static tess_status
read_commit(const struct tsi_claim *claim, struct commit *commit, struct tsi_error *error)
{
    static const char records[] = TSI_ZARR_RECORD_UNFINISHED "/";
    const char *staging = tsi_json_text(claim->commit, "staging");
    const bool is_resumable = strncmp(staging, records, strlen(records)) == 0;
    *commit = (struct commit){.node = node_of(json_object_get(claim->commit, "new")),
                              .old = node_of(json_object_get(claim->commit, "old")),
                              .staging = staging,
                              .resumable_id =
                                  is_resumable ? strtoull(staging + strlen(records), NULL, 16) : 0};
    const bool is_valid = json_is_object(commit->node.document) &&
                          (staging[0] == '\0' || (staging[0] == '.' && !tsi_url_has_dots(staging) &&
                                                  json_is_object(commit->old.document)));
    return is_valid ? TESS_OK
                    : tsi_error_set(error, TESS_EFORMAT, TSI_CLAIM_KEY " of '/%s' is damaged",
                                    claim->objects.prefix);
}

static tess_status
find_array(const struct tess_storing *storing, const char *name, bool *exists,
           struct tsi_error *error)
{
    struct tsi_zarr_node node = {0};
    const tess_status status = tsi_zarr_fetch(&storing->objects, name, &node, error);
    *exists = node.format != 0;
    tsi_zarr_node_fini(&node);
    return status;
}

static tess_status
hold_anew(struct tess_storing *storing, const char *key, struct tsi_error *error)
{
    const struct tsi_objects array = tsi_storing_array(storing);
    tsi_hold_give(&storing->hold);
    return tsi_hold_take(&storing->hold, &array, key, false, error);
}

// Stores the documents, unless the array has some by now. An earlier holder of the claim may have
// stored the same ones, or a writer that takes no claim its own.
static tess_status
put_documents(struct tess_storing *storing, const struct tsi_zarr_node *node,
              struct tsi_error *error)
{
    const char *key = tsi_zarr_document_key(node);
    const bool is_held = storing->hold.claim != 0 && storing->hold.is_missing;
    storing->hold.refused_tag[0] = '\0';
    tess_status status = tsi_claim_renew(&storing->claim, error);
    status = status == TESS_OK && !is_held ? hold_anew(storing, key, error) : status;
    while (status == TESS_OK && storing->hold.is_missing) {
        status = tsi_zarr_put(&storing->objects, storing->name, node, &storing->hold, error);
        if (status != TESS_RUNNING) {
            tsi_hold_give(&storing->hold);
            return status;
        }
        status = hold_anew(storing, key, error);
    }
    return status == TESS_OK ? tsi_error_set(error, TESS_EIO,
                                             "another writer made '/%s' at the same time; the "
                                             "chunks that both wrote may be those of either",
                                             storing->name)
                             : status;
}

// The steps of a commit once the array has no document. They can be repeated.
static tess_status
install(struct tess_storing *storing, const struct commit *commit, struct tsi_error *error)
{
    const struct tsi_objects array = tsi_storing_array(storing);
    const struct tsi_zarr_staged staged = {.array = &array,
                                           .folder = commit->staging,
                                           .node = &commit->node,
                                           .old = &commit->old,
                                           .write_id = commit->resumable_id,
                                           .claim = &storing->claim};
    const tess_status status =
        commit->staging[0] != '\0' ? tsi_zarr_staged_install(&staged, error) : TESS_OK;
    return status == TESS_OK ? put_documents(storing, &commit->node, error) : status;
}

// Completes the commit that another writer has left, unless the array is whole: then that has
// either not begun, or only not ended. Without its staged chunks, it is given up.
static tess_status
settle(struct tess_storing *storing, struct tsi_error *error)
{
    struct commit commit;
    char staging[TSI_PATH_MAX];
    bool is_whole = false;
    bool has_chunks = true;
    tess_status status = read_commit(&storing->claim, &commit, error);
    const bool is_staged = commit.staging[0] != '\0';
    status =
        status == TESS_OK ? tsi_disk_join(staging, storing->name, commit.staging, error) : status;
    status = status == TESS_OK ? find_array(storing, storing->name, &is_whole, error) : status;
    if (status == TESS_OK && !is_whole && is_staged) {
        status = find_array(storing, staging, &has_chunks, error);
    }
    if (status == TESS_OK && !is_whole && has_chunks) {
        status = install(storing, &commit, error);
    }
    status = status == TESS_OK ? tsi_zarr_announce(&storing->objects, storing->name,
                                                   commit.node.format, false, error)
                               : status;
    if (status != TESS_OK) {
        tsi_error_prefix(error, "cannot complete an interrupted write of '/%s'", storing->name);
        return status;
    }
    if (is_staged && commit.resumable_id == 0) {
        (void)tsi_zarr_remove(&storing->objects, staging, NULL);
    }
    storing->leaves_commit = false;
    return tsi_claim_set_commit(&storing->claim, NULL, error);
}

tess_status
tsi_storing_recover(struct tess_storing *storing, struct tsi_error *error)
{
    storing->claim = (struct tsi_claim){.objects = tsi_storing_array(storing)};
    tess_status status = tsi_claim_take_commit(&storing->claim, error);
    storing->leaves_commit = storing->claim.commit != NULL;
    status = status == TESS_OK && storing->leaves_commit ? settle(storing, error) : status;
    tsi_storing_unclaim(storing);
    return status == TESS_OK
               ? tsi_zarr_fetch(&storing->objects, storing->name, &storing->old, error)
               : status;
}

// Adds a blank to the document that is held. Returns TESS_RUNNING as tsi_hold_put() does.
static tess_status
touch_document(struct tess_storing *storing, struct tsi_error *error)
{
    const struct tsi_objects array = tsi_storing_array(storing);
    struct tsi_get get = {.key = storing->hold.key, .bytes = SIZE_MAX / 2};
    struct tsi_text text = {0};
    tess_status status = tsi_objects_get(&array, &get, 1, error);
    if (status == TESS_OK && !get.is_missing) {
        tsi_text_append(&text, (const char *)get.into, get.bytes);
        tsi_text_add(&text, " ");
        const struct tsi_span content = {(const unsigned char *)text.chars, text.count};
        status =
            text.failed ? tsi_entry_no_memory(error) : tsi_hold_put(&storing->hold, content, error);
    }
    tsi_text_fini(&text);
    tsi_free(get.into);
    return status;
}

static tess_status
confirm_absence(const struct tess_storing *storing, bool has_settled, struct tsi_error *error)
{
    bool exists = false;
    const tess_status status = find_array(storing, storing->name, &exists, error);
    if (status == TESS_OK && exists && has_settled) {
        return tsi_error_set(error, TESS_EINVAL,
                             "an interrupted write of '/%s' has now been completed, so that array "
                             "already exists",
                             storing->name);
    }
    return status == TESS_OK && exists
               ? tsi_error_set(error, TESS_EINVAL, "another writer has made '/%s' meanwhile",
                               storing->name)
               : status;
}

// Only an overwrite may go on if the document no longer has the `tag` by which it was planned.
static tess_status
confirm_document(struct tess_storing *storing, const char *key, const char *tag,
                 struct tsi_error *error)
{
    tess_status status = TESS_RUNNING;
    bool touches = false;
    while (status == TESS_RUNNING) {
        status = hold_anew(storing, key, error);
        if (status == TESS_OK && storing->fresh[0] == '\0' && strcmp(tag, storing->hold.tag) != 0) {
            return tsi_error_set(error, TESS_EIO, "another writer has changed '/%s' meanwhile",
                                 storing->name);
        }
        touches = storing->claim.has_displaced && !storing->hold.is_missing;
        status = status == TESS_OK && touches ? touch_document(storing, error) : status;
    }
    return status == TESS_OK && touches ? hold_anew(storing, key, error) : status;
}

tess_status
tsi_storing_claim(struct tess_storing *storing, uint64_t number, struct tsi_error *error)
{
    struct tsi_claim *claim = &storing->claim;
    struct tsi_layout *layout = &storing->entry->layout;
    const char *key = storing->hold.key;
    char tag[TSI_OBJECTS_TAG_MAX];
    memcpy(tag, storing->hold.tag, sizeof tag);
    *claim = (struct tsi_claim){.objects = tsi_storing_array(storing), .write = number};
    tess_status status = tsi_claim_take(claim, error);
    const bool settles = claim->commit != NULL;
    storing->leaves_commit = settles;
    if (status == TESS_OK && settles) {
        tsi_hold_give(&storing->hold);
        status = settle(storing, error);
    }
    // Another write may have been committed before this one had the claim.
    const bool creates = storing->mode <= TESS_STORE_REPLACE && storing->old.format == 0;
    if (status == TESS_OK) {
        status = creates ? confirm_absence(storing, settles, error)
                         : confirm_document(storing, key, tag, error);
    }
    layout->keeps_fill |= claim->has_displaced;
    if (status == TESS_OK && storing->fresh[0] == '\0') {
        layout->location.fence = number;
        tsi_server_fence_expect_creations(number);
    }
    return status;
}

// Consolidated metadata forgets the old array first: by it the new chunks would be read wrongly.
// If the old document stays, so does the old array.
static tess_status
hide_old(struct tess_storing *storing, struct tsi_error *error)
{
    const struct tsi_objects array = tsi_storing_array(storing);
    const int format = storing->node.format;
    bool is_whole = false;
    tess_status status = tsi_zarr_announce(&storing->objects, storing->name, format, true, error);
    status = status == TESS_OK ? tsi_claim_renew(&storing->claim, error) : status;
    const bool removes = status == TESS_OK && storing->old.is_array;
    if (removes) {
        status = tsi_objects_put(&array, tsi_zarr_document_key(&storing->old), (struct tsi_span){0},
                                 "", error);
    }
    if (status != TESS_OK && removes) {
        (void)find_array(storing, storing->name, &is_whole, NULL);
    }
    storing->leaves_commit = status == TESS_OK || (removes && !is_whole);
    if (!storing->leaves_commit) {
        (void)tsi_zarr_announce(&storing->objects, storing->name, format, false, NULL);
    }
    tsi_hold_give(&storing->hold);
    return status;
}

tess_status
tsi_storing_install(struct tess_storing *storing, struct tsi_error *error)
{
    const bool is_staged = storing->fresh[0] != '\0';
    struct commit commit;
    tess_status status = begin_commit(storing, error);
    status = status == TESS_OK && is_staged ? hide_old(storing, error) : status;
    const bool is_decided = status == TESS_OK;
    status = status == TESS_OK ? read_commit(&storing->claim, &commit, error) : status;
    status = status == TESS_OK ? install(storing, &commit, error) : status;
    if (status != TESS_OK && is_decided && tsi_claim_check(&storing->claim, NULL) != TESS_OK &&
        storing->claim.is_lost) {
        // The writer that has taken this one for dead may have completed its commit.
        bool is_whole = false;
        (void)find_array(storing, storing->name, &is_whole, NULL);
        status = is_whole ? TESS_OK : status;
    }
    storing->leaves_commit &= status != TESS_OK;
    if (storing->leaves_commit) {
        tsi_error_prefix(error,
                         "the overwrite failed after it removed the old array, and the next write "
                         "to the array completes it; until then the only complete copy of the new "
                         "one is '%.*s/%s'",
                         (int)tsi_url_length(storing->root), storing->root, storing->fresh);
    }
    return status;
}

void
tsi_storing_unclaim(struct tess_storing *storing)
{
    struct tsi_error error;
    if (tsi_claim_give(&storing->claim, storing->leaves_commit, &error) != TESS_OK) {
        tsi_log(TSI_LOG_WARNING, "write not closed", "%s: %s", storing->root, error.text);
    }
}
