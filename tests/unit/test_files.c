// SPDX-License-Identifier: Apache-2.0
//
// How long pages of mapped files stay.

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "engine/base/machine.h"
#include "engine/exec/inputs/files.h"
#include "engine/storage/npy/npy.h"

// Looks at every page of an NPY file of `bytes` bytes of elements, all 0, as a task does.
static void
see_file(struct tsi_files *files, char *path, int64_t bytes)
{
    const struct tsi_grid grid = {1, {tsi_axis_regular(bytes / 8, 0)}};
    const tess_shape shape = tsi_grid_shape(&grid);
    unsigned char header[TSI_NPY_FORMAT_BYTES_MAX];
    const size_t lead = tsi_npy_format_header(TESS_F64, &shape, header, sizeof header);
    FILE *const made = fopen(path, "wb");
    cr_assert(made != NULL && fwrite(header, lead, 1, made) == 1 && fclose(made) == 0);
    cr_assert_eq(truncate(path, (off_t)lead + bytes), 0);
    const struct tsi_chunk_op op = {.work = TSI_WORK_FILE,
                                    .dtype = TESS_F64,
                                    .loop = grid,
                                    .array = grid,
                                    .file = {.path = path, .data_offset = (int64_t)lead}};
    struct tsi_mapped_file *file = NULL;
    struct tsi_error error;
    cr_assert_eq(tsi_files_acquire(files, &(struct tsi_origin){0}, &op, &file, &error), TESS_OK,
                 "%s", error.text);
    cr_assert(tsi_files_may_map(files, file));
    const volatile unsigned char *const data = tsi_files_data(file);
    for (int64_t i = 0; i < bytes; i += 512) {
        cr_assert_eq(data[i], 0);
    }
    tsi_files_release(files, file, 0, bytes);
}

// Where nothing says how much the process may take there is room for 8 MiB.
Test(files, pages_stay_as_long_as_there_is_room)
{
    enum { MIB = 1 << 20 };
    char folder[] = "/tmp/tessera-files-XXXXXX";
    char paths[3][64];
    cr_assert(mkdtemp(folder) != NULL);
    for (int i = 0; i < 3; i++) {
        (void)snprintf(paths[i], sizeof paths[i], "%s/%d.npy", folder, i);
    }
    struct tsi_files *const files = tsi_files_new(NULL, 0);
    cr_assert(files != NULL);
    const uint64_t before = tsi_machine_resident_bytes();
    see_file(files, paths[0], 6 * MIB);
    const uint64_t first = tsi_machine_resident_bytes();
    see_file(files, paths[1], 5 * MIB);
    const uint64_t second = tsi_machine_resident_bytes();
    see_file(files, paths[2], 40 * MIB);
    const uint64_t third = tsi_machine_resident_bytes();
    cr_assert(first >= before + 5 * MIB, "the pages are gone");
    cr_assert(second >= before + 4 * MIB && second < before + 8 * MIB, "both or none are there");
    cr_assert(third < before + 8 * MIB, "too many are there");
    cr_assert(tsi_files_take_room(files, 5 * MIB));
    cr_assert(!tsi_files_take_room(files, 4 * MIB));
    tsi_files_give_room(files, 5 * MIB);
    cr_assert(tsi_files_take_room(files, 8 * MIB));
    tsi_files_give_room(files, 8 * MIB);
    tsi_files_free(files);
    for (int i = 0; i < 3; i++) {
        (void)unlink(paths[i]);
    }
    cr_assert_eq(rmdir(folder), 0);
}
