// SPDX-License-Identifier: Apache-2.0
//
// Programs as earlier versions wrote them, which journals may hold, are read and run.

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "engine/program/codec.h"
#include "tests/support/serial.h"

// The planners of commits 3106b14 and 4462899 wrote these programs, and computed these variances.
// They are the last 17 elements of "v.npy", made by two levels of folds and two of joins. Format 2
// has a sweep and calls besides. Format 4 is format 3 as commit 71969696 encodes it.
static void
expect_old_bits(int format)
{
    char path[TSI_PATH_MAX];
    unsigned char bytes[1024];
    snprintf(path, sizeof path, "%s/tests/fuzz/corpus/fuzz_program/saves-format-%d",
             getenv("TESSERA_SOURCE"), format);
    FILE *const stored = fopen(path, "rbe");
    cr_assert(stored != NULL, "%s", path);
    const size_t count = fread(bytes, 1, sizeof bytes, stored);
    fclose(stored);
    cr_assert(count > 0 && bytes[0] == format);
    char folder[] = "/tmp/tessera-old-XXXXXX";
    cr_assert(mkdtemp(folder) != NULL);
    struct tsi_program *program = NULL;
    struct tsi_error error = {0};
    double saved[17];
    cr_assert(tsi_program_decode(bytes, count, &program, &error) == TESS_OK, "%s", error.text);
    struct serial *const serial = serial_new(program, NULL);
    cr_assert(chdir(folder) == 0 && serial_run(serial, &error) == TESS_OK, "%s", error.text);

    FILE *const file = fopen("v.npy", "rbe");
    cr_assert(file != NULL && fseek(file, -(long)sizeof saved, SEEK_END) == 0 &&
              fread(saved, sizeof saved, 1, file) == 1);
    cr_assert(saved[0] == 0x1.53dfc916d35c1p-4 && saved[16] == 0x1.6a1fbbade7b2ep-4);
    fclose(file);
    cr_assert(remove("v.npy") == 0 && chdir("/") == 0 && rmdir(folder) == 0);
    serial_free(serial);
    tsi_program_free(program);
}

Test(codec_old, programs_of_older_formats_save_the_same_bits)
{
    for (int format = TSI_PROGRAM_FORMAT_OLDEST; format < TSI_PROGRAM_FORMAT; format++) {
        expect_old_bits(format);
    }
}
