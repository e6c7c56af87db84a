// SPDX-License-Identifier: Apache-2.0
//
// Readers only look whether the record exists, so it need not be written atomically.

#include "engine/storage/backend/file_record.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "engine/base/limits.h"
#include "engine/base/shared_fs.h"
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

bool
tsi_file_record_exists(int directory, const char *name)
{
    char path[TSI_PATH_MAX];
    return find_path(path, name) && tsi_shared_fs_exists(directory, path);
}
