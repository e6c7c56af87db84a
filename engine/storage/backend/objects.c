// SPDX-License-Identifier: Apache-2.0
//
// Dispatch to the backends. An object is missing only if its key does not exist. A store that does
// not exist is an error; otherwise a worker without the store would read nothing but fill values.

#include "engine/storage/backend/objects.h"

#include <inttypes.h>
#include <limits.h>
#include <string.h>

#define ADDRESS(ID, name) &tsi_backend_##name,
static const struct tsi_backend *const backends[] = {TSI_BACKENDS(ADDRESS)};

const struct tsi_backend *
tsi_backend_of(const struct tsi_location *location)
{
    return backends[location->backend];
}

enum tsi_backend_id
tsi_backend_for_url(const char *url)
{
    for (int id = 0; id < TSI_BACKEND_COUNT; id++) {
        for (const char *scheme = backends[id]->schemes; scheme != NULL && *scheme != '\0';
             scheme += strlen(scheme) + 1) {
            if (strncmp(url, scheme, strlen(scheme)) == 0 && url[strlen(scheme)] == ':') {
                return (enum tsi_backend_id)id;
            }
        }
    }
    return TSI_BACKEND_HTTP;
}

tess_status
tsi_backend_fit(struct tsi_get *get, uint64_t size, int64_t *offset, struct tsi_error *error)
{
    const uint64_t before = get->is_range && get->offset > 0 ? (uint64_t)get->offset : 0;
    if (get->is_range ? before > size || get->bytes > size - before : size > get->bytes) {
        return tsi_error_set(error, TESS_EFORMAT, "%s: damaged: its %" PRIu64 " bytes are too %s",
                             get->key, size, get->is_range ? "few" : "many");
    }
    get->bytes = get->is_range ? get->bytes : size;
    *offset = (int64_t)(get->offset < 0 ? size - get->bytes : before);
    get->into = get->into != NULL ? get->into : tsi_alloc(get->bytes + 1);
    return get->into != NULL ? TESS_OK
                             : tsi_error_set(error, TESS_ENOMEM, "no memory for %s", get->key);
}

// Version 1 has four fields in one integer.
static void
take_old_limits(struct tsi_recipe *recipe, struct tsi_location *location)
{
    enum { ATTEMPTS = 0xFF, BYPASSES_PROXY = 0x100, HAS_GIVEN_METADATA = 0x200, KNOWN = 0x3FF };
    const int64_t all = tsi_recipe_number(recipe, 0, 0, INT64_MAX);
    recipe->has_failed |= (all & UINT32_MAX) > KNOWN || (all & ATTEMPTS) > TSI_OBJECTS_ATTEMPTS_MAX;
    location->attempts = recipe->has_failed ? 0 : (int)(all & ATTEMPTS);
    location->bypasses_proxy = (all & BYPASSES_PROXY) != 0;
    location->has_given_metadata = (all & HAS_GIVEN_METADATA) != 0;
    location->requests_max = (int)(all >> 32);
}

static void
pass_limits(struct tsi_recipe *recipe, struct tsi_location *location)
{
    if (recipe->version == 1) {
        take_old_limits(recipe, location);
    } else {
        location->attempts =
            tsi_recipe_int(recipe, location->attempts, 0, TSI_OBJECTS_ATTEMPTS_MAX);
        location->bypasses_proxy = tsi_recipe_flag(recipe, location->bypasses_proxy);
        location->has_given_metadata = tsi_recipe_flag(recipe, location->has_given_metadata);
        location->requests_max = tsi_recipe_int(recipe, location->requests_max, 0, INT_MAX);
    }
    location->timeout_ms = tsi_recipe_int(recipe, location->timeout_ms, 0, INT_MAX);
}

void
tsi_objects_pass_location(struct tsi_recipe *recipe, struct tsi_location *location)
{
    location->backend = (enum tsi_backend_id)tsi_recipe_int(recipe, (int)location->backend, 0,
                                                            TSI_BACKEND_COUNT - 1);
    location->path = tsi_recipe_text(recipe, location->path);
    if (tsi_backend_of(location)->is_remote) {
        tsi_recipe_word(recipe, &location->choice.id);
        tsi_recipe_word(recipe, &location->choice.endpoint);
    } else {
        tsi_recipe_state(recipe, &location->state);
    }
    location->is_durable = tsi_recipe_flag(recipe, location->is_durable);
    location->is_anonymous = tsi_recipe_flag(recipe, location->is_anonymous);
    location->forbidden_is_missing = tsi_recipe_flag(recipe, location->forbidden_is_missing);
    pass_limits(recipe, location);
}

tess_status
tsi_objects_open(struct tsi_objects *objects, struct tsi_error *error)
{
    return tsi_backend_of(objects->location)->open(objects, error);
}

void
tsi_objects_close(struct tsi_objects *objects)
{
    if (objects->location != NULL && tsi_backend_of(objects->location)->close != NULL) {
        tsi_backend_of(objects->location)->close(objects);
    }
}

tess_status
tsi_objects_check(const struct tsi_objects *objects, struct tsi_error *error)
{
    return objects->root.is_open ? tsi_disk_check(&objects->root, &objects->location->state, error)
                                 : TESS_OK;
}

tess_status
tsi_objects_doubt(const struct tsi_objects *objects)
{
    const struct tsi_location *location = objects->location;
    return location->has_given_metadata && tsi_backend_of(location)->is_remote ? TESS_EFORMAT
                                                                               : TESS_EIO;
}

tess_status
tsi_objects_get(const struct tsi_objects *objects, struct tsi_get *gets, int count,
                struct tsi_error *error)
{
    const struct tsi_backend *backend = tsi_backend_of(objects->location);
    return backend->get != NULL
               ? backend->get(objects, gets, count, error)
               : tsi_error_set(error, TESS_EIO, "%s has no objects", objects->location->path);
}

tess_status
tsi_objects_put(const struct tsi_objects *objects, const char *key, struct tsi_span content,
                const char *tag, struct tsi_error *error)
{
    const struct tsi_backend *backend = tsi_backend_of(objects->location);
    return backend->put != NULL
               ? backend->put(objects, key, content, tag, error)
               : tsi_error_set(error, TESS_EIO, "cannot write %s: the store is read-only", key);
}

bool
tsi_objects_can_list(const struct tsi_objects *objects)
{
    const struct tsi_backend *backend = tsi_backend_of(objects->location);
    return backend->list != NULL &&
           (backend->can_list == NULL || backend->can_list(objects->location));
}

tess_status
tsi_objects_list(const struct tsi_objects *objects, const char *folder, struct tsi_names *names,
                 struct tsi_error *error)
{
    return tsi_objects_can_list(objects)
               ? tsi_backend_of(objects->location)->list(objects, folder, names, error)
               : tsi_error_set(error, TESS_EIO, "the store cannot be listed");
}
