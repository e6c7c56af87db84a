// SPDX-License-Identifier: Apache-2.0
//
// A cloud-free composite of satellite scenes, from Zarr to Zarr.
//
//     composite DIRECTORY [SIZE]
//
// The input is synthetic: twelve colour scenes of SIZE by SIZE pixels, which show the same islands
// under different clouds. It takes 36 * SIZE * SIZE bytes before compression. The picture shows a
// corner of two scenes and of the composite.

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <tessera.h>

enum { SCENES = 12, CHUNK = 256, PANEL = 256, PATH_BYTES = 4096 };

// No ground is brighter than this in the blue band.
enum { BLUE = 2, CLEAR_MAX = 150 };

static const tess_store_options replace = {.struct_bytes = sizeof replace,
                                           .mode = TESS_STORE_REPLACE};

// The colours of the ground, from deep water to hills.
static const float palette[][3] = {
    {12, 40, 92},   {14, 50, 104}, {18, 66, 118}, {26, 92, 132}, {52, 138, 140}, {206, 192, 132},
    {116, 156, 72}, {76, 130, 58}, {48, 102, 48}, {84, 100, 58}, {128, 112, 84},
};

static void
check(tess_session *session, tess_status status)
{
    if (status != TESS_OK) {
        fprintf(stderr, "%s\n", tess_session_error(session));
        exit(1);
    }
}

// Returns `count` random maps with a standard deviation of `height`, which are smooth over `sigma`
// pixels. Smoothing divides the deviation by 2·√π·sigma.
static tess_array *
random_maps(tess_session *session, int64_t count, int64_t size, double sigma, double height)
{
    tess_array *noise = tess_random_standard_normal(session, TESS_SHAPE(count, size, size),
                                                    TESS_CHUNKS(1, CHUNK, CHUNK), TESS_F32);
    tess_array *smooth = tess_gaussian_filter(noise, TESS_AXIS(1) | TESS_AXIS(2), sigma, 0, 3.0,
                                              TESS_PAD_WRAP, NULL, TESS_F32);
    return tess_multiply(smooth, 3.545 * sigma * height);
}

static void
make_scenes(tess_session *session, int64_t size, const char *path)
{
    const int64_t levels = sizeof palette / sizeof palette[0];
    tess_array *colours =
        tess_from_memory(session, palette, TESS_F32, TESS_SHAPE(levels, 3), NULL, TESS_CHUNKS_AUTO);
    tess_array *height =
        tess_add(random_maps(session, 1, size, 16.0, 2.6), random_maps(session, 1, size, 3.0, 0.6));
    height = tess_clip(tess_add(height, 5.0), 0.0, levels - 1);
    tess_array *ground = tess_take(colours, tess_cast(height, TESS_I64), 0);

    tess_array *vapour = tess_add(random_maps(session, SCENES, size, 12.0, 2.0),
                                  random_maps(session, SCENES, size, 2.5, 0.5));
    tess_array *opacity = tess_clip(tess_subtract(vapour, 0.8), 0.0, 1.0);
    tess_array *cloud =
        tess_multiply(tess_expand_dims(opacity, TESS_AXIS(3)), tess_subtract(245.0, ground));
    check(session, tess_store(tess_cast(tess_add(ground, cloud), TESS_U8), path, NULL, &replace));
}

// The axes of the scenes are time, row, column and colour. A pixel that is never clear gets NaN.
static void
make_composite(tess_session *session, const char *input, const char *output)
{
    tess_array *scenes = tess_cast(tess_open(session, input, NULL, NULL), TESS_F32);
    tess_array *blue = tess_slice(
        scenes, TESS_INDEX(TESS_WHOLE, TESS_WHOLE, TESS_WHOLE, TESS_AT(BLUE), TESS_NEWAXIS));
    tess_array *is_cloud = tess_greater(blue, CLEAR_MAX);
    tess_array *clear = tess_where(is_cloud, NAN, scenes);
    check(session, tess_store(tess_nanmedian(clear, TESS_AXIS(0)), output, NULL, &replace));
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

static void
draw(tess_session *session, const char *input, const char *output, const char *picture)
{
    const tess_index corner = TESS_RANGE(0, PANEL, 1);
    tess_array *scenes = tess_open(session, input, NULL, NULL);
    tess_array *composite =
        tess_slice(tess_open(session, output, NULL, NULL), TESS_INDEX(corner, corner));
    tess_array *gap = tess_full(session, TESS_SHAPE(PANEL, 6, 3), TESS_CHUNKS_AUTO, TESS_U8, 0);
    tess_array *const panels[] = {
        tess_slice(scenes, TESS_INDEX(TESS_AT(0), corner, corner)),
        gap,
        tess_slice(scenes, TESS_INDEX(TESS_AT(1), corner, corner)),
        gap,
        tess_fmax(composite, 0.0), // NaN becomes black
    };
    write_picture(session, tess_concatenate(panels, 5, 1), picture);
}

int
main(int argc, char **argv)
{
    const int64_t size = argc == 3 ? strtoll(argv[2], NULL, 10) : 512;
    if (argc < 2 || argc > 3 || size < PANEL) {
        fputs("usage: composite DIRECTORY [SIZE], where SIZE is at least 256\n", stderr);
        return 2;
    }
    char input[PATH_BYTES], output[PATH_BYTES], picture[PATH_BYTES];
    snprintf(input, sizeof input, "%s/scenes.zarr", argv[1]);
    snprintf(output, sizeof output, "%s/composite.zarr", argv[1]);
    snprintf(picture, sizeof picture, "%s/composite.ppm", argv[1]);
    mkdir(argv[1], 0777); // if this fails, the first write reports it

    tess_session *session = tess_session_open(NULL);
    make_scenes(session, size, input);
    make_composite(session, input, output);
    draw(session, input, output, picture);
    tess_session_close(session);
    return 0;
}
