// SPDX-License-Identifier: Apache-2.0
//
// The image of a star in a telescope, by a two-dimensional Fourier transform, from NPY to Zarr.
//
//     diffraction DIRECTORY [SIZE]
//
// The input is synthetic: a hexagonal mirror with a central hole and three struts, on a grid of
// SIZE by SIZE points. It takes 4 * SIZE * SIZE bytes. The picture shows the mirror, and the centre
// of its diffraction pattern on a logarithmic scale.
//
// Every element of the transform depends on the whole mirror. Intermediate chunks that do not fit
// in memory are spilled to disk.

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <tessera.h>

enum { CHUNK = 512, PANEL = 320, PATH_BYTES = 4096 };

// The range of brightness in the picture, in powers of ten.
#define DECADES 6.5

static const tess_store_options replace = {.struct_bytes = sizeof replace,
                                           .mode = TESS_STORE_REPLACE};

static void
check(tess_session *session, tess_status status)
{
    if (status != TESS_OK) {
        fprintf(stderr, "%s\n", tess_session_error(session));
        exit(1);
    }
}

// Returns each point's coordinate in the direction `angle`. The grid reaches from -4 to 4.
static tess_array *
coordinate(tess_session *session, int64_t size, double angle)
{
    tess_array *x = tess_linspace(session, -4.0, 4.0, size, TESS_CHUNKS(CHUNK), TESS_F32);
    tess_array *y = tess_expand_dims(x, TESS_AXIS(1));
    return tess_add(tess_multiply(x, cos(angle)), tess_multiply(y, sin(angle)));
}

static void
make_mirror(tess_session *session, int64_t size, const char *path)
{
    const double turn = 2 * acos(-1.0);
    tess_array *reach = tess_scalar(session, 0.0); // constant on hexagons around the centre
    tess_array *is_dark = tess_cast(reach, TESS_BOOL);
    for (int i = 0; i < 3; i++) {
        tess_array *along = coordinate(session, size, turn * (i / 3.0 + 0.25));
        tess_array *across = coordinate(session, size, turn * i / 3.0);
        tess_array *is_near = tess_less(tess_abs(across), 0.025);
        is_dark = tess_logical_or(is_dark, tess_logical_and(is_near, tess_less(along, 0.0)));
        reach = tess_maximum(reach, tess_abs(along));
    }
    is_dark = tess_logical_or(is_dark, tess_less(reach, 0.2));
    is_dark = tess_logical_or(is_dark, tess_greater(reach, 0.8));
    check(session, tess_save_npy(tess_cast(tess_logical_not(is_dark), TESS_F32), path));
}

// Dividing the mirror by its area makes the brightness 1 at the centre of the pattern.
static void
diffract(tess_session *session, const char *input, const char *output)
{
    tess_array *mirror = tess_load_npy(session, input, TESS_CHUNKS(CHUNK, CHUNK));
    tess_array *area = tess_sum(mirror, TESS_AXES_ALL);
    check(session, tess_persist(area));
    tess_array *wave = tess_fftn(tess_divide(mirror, area), TESS_SCALAR_SHAPE, TESS_ORDER(0, 1),
                                 TESS_FFT_BACKWARD);
    tess_array *brightness = tess_fftshift(tess_square(tess_abs(wave)), TESS_AXES_ALL);
    check(session, tess_store(brightness, output, NULL, &replace));
}

// Computes an array of rows, columns and three colours from 0 to 255, and writes it as a PPM image.
static void
write_picture(tess_session *session, tess_array *colours, const char *path)
{
    tess_array *image = tess_cast(colours, TESS_U8);
    check(session, tess_array_status(image));
    const tess_shape shape = tess_array_shape(image);
    const size_t bytes = tess_array_bytes(image);
    unsigned char *pixels = malloc(bytes);
    check(session, tess_compute(image, pixels, bytes));
    FILE *file = fopen(path, "wb");
    if (file == NULL ||
        fprintf(file, "P6\n%d %d\n255\n", (int)shape.size[1], (int)shape.size[0]) < 0 ||
        fwrite(pixels, 1, bytes, file) != bytes || fclose(file) != 0) {
        perror(path);
        exit(1);
    }
    free(pixels);
}

// Returns PANEL by PANEL elements around the centre of a square array, `step` elements apart.
static tess_array *
centre_of(tess_array *x, int64_t size, int64_t step)
{
    const int64_t start = size / 2 - step * PANEL / 2;
    const tess_index middle = TESS_RANGE(start, start + step * PANEL, step);
    return tess_slice(x, TESS_INDEX(middle, middle, TESS_NEWAXIS));
}

static void
draw(tess_session *session, int64_t size, const char *input, const char *output,
     const char *picture)
{
    // Levels from 0 to 1 go from black through red and yellow to white.
    static const double gains[] = {700, 520, 640}, offsets[] = {0, 110, 300};
    tess_array *gain =
        tess_from_memory(session, gains, TESS_F64, TESS_SHAPE(3), NULL, TESS_CHUNKS_AUTO);
    tess_array *offset =
        tess_from_memory(session, offsets, TESS_F64, TESS_SHAPE(3), NULL, TESS_CHUNKS_AUTO);
    tess_array *mirror = tess_load_npy(session, input, TESS_CHUNKS(CHUNK, CHUNK));
    tess_array *decades = tess_log10(centre_of(tess_open(session, output, NULL, NULL), size, 1));
    tess_array *const panels[] = {
        tess_multiply(centre_of(mirror, size, 1 + size / (4 * PANEL)), 0.56),
        tess_add(tess_divide(decades, DECADES), 1.0),
    };
    tess_array *colours =
        tess_subtract(tess_multiply(tess_concatenate(panels, 2, 1), gain), offset);
    write_picture(session, tess_clip(colours, 0.0, 255.0), picture);
}

int
main(int argc, char **argv)
{
    const int64_t size = argc == 3 ? strtoll(argv[2], NULL, 10) : 2048;
    if (argc < 2 || argc > 3 || size < PANEL) {
        fputs("usage: diffraction DIRECTORY [SIZE], where SIZE is at least 320\n", stderr);
        return 2;
    }
    char input[PATH_BYTES], output[PATH_BYTES], picture[PATH_BYTES];
    snprintf(input, sizeof input, "%s/mirror.npy", argv[1]);
    snprintf(output, sizeof output, "%s/pattern.zarr", argv[1]);
    snprintf(picture, sizeof picture, "%s/diffraction.ppm", argv[1]);
    mkdir(argv[1], 0777); // if this fails, the first write reports it

    tess_session *session = tess_session_open(NULL);
    make_mirror(session, size, input);
    diffract(session, input, output);
    draw(session, size, input, output, picture);
    tess_session_close(session);
    return 0;
}
