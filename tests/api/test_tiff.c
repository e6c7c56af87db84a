// SPDX-License-Identifier: Apache-2.0
//
// TIFF files from C. Those of other libraries are compared in
// tests/python/array/io/formats/test_tiff.py.

#include <unistd.h>

#include "tests/support/api.h"

#define FIELD(tag, count, first, second) tag, 3, count, 0, first, second

// Three rows of two bytes, in two strips of PackBits.
static void
write_image(char *path)
{
    static const unsigned char start[] = {'I', 'I', 42, 0, 16, 0, 0, 0, 1, 1, 2, 255, 3, 1, 4, 5};
    static const uint16_t directory[] = {7,
                                         FIELD(256, 1, 2, 0),
                                         FIELD(257, 1, 3, 0),
                                         FIELD(258, 1, 8, 0),
                                         FIELD(259, 1, 32773, 0),
                                         FIELD(273, 2, 8, 13),
                                         FIELD(278, 1, 2, 0),
                                         FIELD(279, 2, 5, 3),
                                         0,
                                         0};
    const int file = mkstemp(path);
    cr_assert(write(file, start, sizeof start) == sizeof start);
    cr_assert(write(file, directory, sizeof directory) == sizeof directory);
    close(file);
}

Test(tiff, a_file_and_a_stack_of_files_have_the_stored_pixels)
{
    char path[] = "/tmp/tessera-tiff-XXXXXX";
    const char *const paths[] = {path, path, NULL};
    write_image(path);
    tess_session *session = open_embedded(2);

    void *image = compute(tess_open(session, path, NULL, NULL));
    void *stack = compute(tess_open_stack(session, paths, 2, -1, true, TESS_CHUNKS(1, 2, 2)));

    cr_assert(memcmp(image, "\1\2\3\3\4\5", 6) == 0);
    cr_assert(memcmp(stack, "\1\1\2\2\3\3\3\3\4\4\5\5", 12) == 0);
    cr_assert_eq(tess_array_status(tess_open(session, path, "overview_1", NULL)), TESS_EINVAL);
    cr_assert_eq(tess_array_status(tess_open_stack(session, paths, 2, 2, false, TESS_CHUNKS_AUTO)),
                 TESS_EAXIS);
    cr_assert_eq(tess_array_status(tess_open_stack(session, paths, 3, 0, true, TESS_CHUNKS_AUTO)),
                 TESS_EINVAL);
    free(image);
    free(stack);
    tess_session_close(session);
    unlink(path);
}
