// SPDX-License-Identifier: Apache-2.0
//
// In the CF conventions, a reference is an absolute path, a relative path, or a bare name. A bare
// name is looked up in the variable's own group, and then in each enclosing group.

#include "engine/storage/netcdf/reference.h"

#include <stdio.h>
#include <string.h>

#define SEPARATORS " \t\r\n,:"

bool
tsi_reference_next(const char **list, char word[TSI_PATH_MAX])
{
    if (*list == NULL) {
        return false;
    }
    *list += strspn(*list, SEPARATORS);
    const size_t length = strcspn(*list, SEPARATORS);
    snprintf(word, TSI_PATH_MAX, "%.*s", (int)length, *list);
    *list += length;
    return length > 0;
}

void
tsi_reference_ascend(char *path)
{
    char *slash = strrchr(path, '/');
    *(slash != NULL ? slash : path) = '\0';
}

tess_status
tsi_reference_find(const tess_dataset *dataset, const char *from, const char *word,
                   char path[TSI_PATH_MAX], struct tsi_entry **entry, struct tsi_error *error)
{
    const bool is_path = strchr(word, '/') != NULL;
    char group[TSI_PATH_MAX];
    snprintf(group, sizeof group, "%s", word[0] == '/' ? "" : from);
    word += strncmp(word, "./", 2) == 0 ? 2 : strspn(word, "/");
    for (; strncmp(word, "../", 3) == 0; word += 3) {
        tsi_reference_ascend(group);
    }
    *entry = NULL;
    do {
        struct tsi_entry *found = NULL;
        tsi_reference_ascend(group);
        tess_status status = tsi_disk_join(path, group, word, error);
        status = status == TESS_OK ? tsi_dataset_describe(dataset, path, &found, error) : status;
        if (status == TESS_OK && !found->told.is_group && !found->is_bare_dimension) {
            *entry = found;
            return TESS_OK;
        }
        tess_entry_free((tess_entry *)found);
        if (status != TESS_OK && status != TESS_EINVAL) {
            return status;
        }
    } while (!is_path && group[0] != '\0');
    return TESS_OK;
}
