// SPDX-License-Identifier: Apache-2.0
//
// Finds the sizes and times of objects without reading them, in a directory or in a bucket.

#ifndef TSI_STORAGE_BACKEND_SURVEY_H
#define TSI_STORAGE_BACKEND_SURVEY_H

#include "engine/storage/backend/objects.h"

// Calls the visitor for every object below `folder`, in any order, with keys that are relative to
// that folder. Temporary files are included. A missing folder has no objects. Fails with
// TESS_EINVAL if the location cannot be listed.
tess_status tsi_survey_folder(const struct tsi_objects *objects, const char *folder,
                              struct tsi_surveyor surveyor, struct tsi_error *error);

// Finds the facts of the file `path`, relative to the descriptor `directory`. Returns false if it
// is not a regular file.
bool tsi_survey_file(int directory, const char *path, struct tsi_object_facts *facts);

// Removes `folder` with everything below it. On a disk, failures are not reported.
tess_status tsi_survey_remove(const struct tsi_objects *objects, const char *folder,
                              struct tsi_error *error);

// The path of `key` on a disk.
tess_status tsi_survey_path(const struct tsi_objects *objects, const char *key,
                            char path[TSI_PATH_MAX], struct tsi_error *error);

#endif
