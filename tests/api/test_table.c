// SPDX-License-Identifier: Apache-2.0
//
// Tables of chunks that a C program gives.

#include <unistd.h>

#include "tests/support/api.h"

static const char metadata[] =
    "{\"zarr_format\": 2, \"shape\": [7], \"chunks\": [2], \"dtype\": \"|u1\", \"order\": \"C\", "
    "\"fill_value\": 46, \"compressor\": null, \"filters\": null}";

static tess_array *
open_rows(tess_session *session, const char *path, const tess_table_row *rows, int64_t count)
{
    const tess_table table = {sizeof table, "letters", metadata, &path, 1, rows, count, "XYZ", 3};
    return tess_open_table(session, &table, NULL);
}

Test(api_table, chunks_come_from_files_from_the_table_or_from_the_fill_value)
{
    char path[] = "/tmp/tessera-table-XXXXXX";
    const int file = mkstemp(path);
    cr_assert(file >= 0 && write(file, "abcdef", 6) == 6 && close(file) == 0);
    tess_session *session = open_embedded(2);
    const tess_table_row rows[] = {{3, 0, 0, 2}, {0, 0, 4, 2}, {2, -1, 1, 2}};

    char *letters = compute(open_rows(session, path, rows, 3));

    cr_assert(memcmp(letters, "ef..YZa", 7) == 0);
    free(letters);
    unlink(path);
    tess_session_close(session);
}

Test(api_table, rows_that_cannot_be_right_are_refused_at_once)
{
    static const tess_table_row wrong[] = {{4, 0, 0, 2},  {-1, 0, 0, 2}, {1, 1, 0, 2},
                                           {1, 0, -1, 2}, {1, 0, 1, -1}, {1, -1, 2, 2},
                                           {0, 0, 0, 2}};
    tess_session *session = open_embedded(1);
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        const tess_table_row rows[] = {{0, 0, 0, 2}, wrong[i]};

        tess_array *x = open_rows(session, "/none", rows, 2);

        cr_assert(tess_array_status(x) == TESS_EFORMAT, "row %zu", i);
        cr_assert(strstr(tess_array_error(x), "chunk ") != NULL, "%s", tess_array_error(x));
    }
    cr_assert(tess_array_status(open_rows(session, "/none", wrong, 100000001)) == TESS_ELIMIT);
    cr_assert(tess_array_status(open_rows(session, NULL, NULL, 0)) == TESS_EINVAL);
    cr_assert(tess_array_status(tess_open_table(session, NULL, NULL)) == TESS_EINVAL);
    tess_session_close(session);
}
