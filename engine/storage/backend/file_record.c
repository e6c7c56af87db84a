// SPDX-License-Identifier: Apache-2.0
//
// A record that cannot be understood covers the whole file, so it need not be written atomically.

#include "engine/storage/backend/file_record.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "engine/base/limits.h"
#include "engine/base/shared_fs.h"
#include "engine/storage/entry.h"
#include "engine/storage/npy/npy_file.h"

static bool
find_path(char path[TSI_PATH_MAX], const char *name)
{
    const char *slash = strrchr(name, '/');
    const int length = slash != NULL ? (int)(slash + 1 - name) : 0;
    return snprintf(path, TSI_PATH_MAX, "%.*s.%s" TSI_FILE_RECORD_END, length, name,
                    name + length) < TSI_PATH_MAX;
}

bool
tsi_file_record_put(int directory, const char *name)
{
    static const char text[] = "{\"version\": 1, \"mode\": \"file\", \"variables\": [\"\"]}\n";
    const int flags = O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC;
    char path[TSI_PATH_MAX];
    const int file = find_path(path, name) ? openat(directory, path, flags, 0666) : -1;
    if (file >= 0) {
        struct tsi_error error;
        (void)tsi_npy_file_write(file, path, 0, text, strlen(text), &error);
        close(file);
    }
    return file >= 0;
}

void
tsi_file_record_remove(int directory, const char *name)
{
    char path[TSI_PATH_MAX];
    if (find_path(path, name)) {
        (void)unlinkat(directory, path, 0);
    }
}

static bool
is_ascii(const char *text)
{
    while (*text != '\0' && (unsigned char)*text < 0x80) {
        text++;
    }
    return *text == '\0';
}

// The empty name stands for the whole file. A record has its names in Unicode's composed form,
// which the file need not have, so only names in ASCII can be told apart.
static bool
covers(const char *path, const char *variable)
{
    json_error_t error;
    json_t *record = json_load_file(path, 0, &error);
    const json_t *names = json_object_get(record, "variables");
    bool does = json_array_size(names) == 0;
    for (size_t i = 0; i < json_array_size(names) && !does; i++) {
        const char *name = json_string_value(json_array_get(names, i));
        does = name == NULL || name[0] == '\0' || strcmp(name, variable) == 0 ||
               (!is_ascii(name) && !is_ascii(variable));
    }
    json_decref(record);
    return does;
}

tess_status
tsi_file_record_check(const char *path, const char *variable, struct tsi_error *error)
{
    char record[TSI_PATH_MAX];
    const bool is_covered = find_path(record, path) && tsi_shared_fs_exists(AT_FDCWD, record) &&
                            (variable == NULL || covers(record, variable));
    return is_covered ? tsi_error_set(error, TESS_EFORMAT, TSI_ENTRY_DOUBT "%s", path, record)
                      : TESS_OK;
}
