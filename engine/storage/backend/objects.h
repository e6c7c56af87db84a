// SPDX-License-Identifier: Apache-2.0
//
// A common key-value interface to directories, zip files and servers.

#ifndef TSI_STORAGE_BACKEND_OBJECTS_H
#define TSI_STORAGE_BACKEND_OBJECTS_H

#include "engine/storage/backend/backend.h"

void tsi_objects_pass_location(struct tsi_recipe *recipe, struct tsi_location *location);

// Fails if the location is not allowed, or if a local one is missing or has changed. Close it after
// a failure too.
tess_status tsi_objects_open(struct tsi_objects *objects, struct tsi_error *error);
void tsi_objects_close(struct tsi_objects *objects);

// Fails if a local location has changed since it was opened.
tess_status tsi_objects_check(const struct tsi_objects *objects, struct tsi_error *error);

// Runs at most TSI_OBJECTS_GETS_MAX requests, concurrently on a server. Fails with TESS_EFORMAT if
// an object is too large or ends before a range does; with TESS_EIO, TESS_EACCESS, TESS_ECANCELLED.
tess_status tsi_objects_get(const struct tsi_objects *objects, struct tsi_get *gets, int count,
                            struct tsi_error *error);

// Replaces the object atomically; content without data removes it. `tag` is "", or a condition as
// in struct tsi_backend. Fails with TESS_EIO if the backend is read-only.
tess_status tsi_objects_put(const struct tsi_objects *objects, const char *key,
                            struct tsi_span content, const char *tag, struct tsi_error *error);

// Whether objects can be listed at the location. A server may still refuse.
bool tsi_objects_can_list(const struct tsi_objects *objects);

// Adds the names that follow `folder` and a slash in keys, up to the next slash. Requires
// tsi_objects_can_list().
tess_status tsi_objects_list(const struct tsi_objects *objects, const char *folder,
                             struct tsi_names *names, struct tsi_error *error);

// The status of a read for which the store does not show whether a chunk is missing. It is
// TESS_EFORMAT for a server if the metadata was given, so that its reader can try instead, and
// otherwise TESS_EIO.
tess_status tsi_objects_doubt(const struct tsi_objects *objects);

#endif
