// SPDX-License-Identifier: Apache-2.0
//
// Arrays as text. The elements that are shown are computed as one small array, in the widest dtype
// of their kind. All of them get one width, and lines are broken as NumPy breaks them.

#include <errno.h>
#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <string.h>

#include "engine/base/log.h"
#include "engine/base/memory.h"
#include "engine/base/number.h"
#include "engine/base/text.h"
#include "engine/ops/builder.h"
#include "engine/ops/io/float_text.h"
#include "engine/runtime/compute.h"

enum {
    WHOLE_COUNT_MAX = 1000, // elements of an array that is shown whole
    EDGE = 3,               // indices at each end of an axis that is not
    SHOWN_COUNT_MAX = 1 << 20,
    LINE_WIDTH = 75,
    WORD_MAX = 2 * TSI_FLOAT_TEXT_MAX + 4,
};

struct printer {
    tess_dtype dtype; // of the array
    tess_dtype wide;  // of `elements`
    tess_shape shape; // of `elements`
    int64_t count;
    bool is_shortened[TESS_NDIM_MAX];
    void *elements;
    int64_t next; // the element to write
    int integer_width;
    struct tsi_float_format parts[2]; // real and imaginary
    struct tsi_text *text;
};

static tess_dtype
widest_of_kind(tess_dtype dtype)
{
    if (tsi_dtype_part(dtype) != dtype) {
        return TESS_C128;
    }
    return dtype >= TESS_F32 ? TESS_F64 : dtype == TESS_U64 ? TESS_U64 : TESS_I64;
}

static void
choose_shape(struct printer *printer, const tess_array *x)
{
    printer->dtype = x->dtype;
    printer->wide = widest_of_kind(x->dtype);
    printer->shape = tess_array_shape(x);
    printer->count = 1;
    for (int a = 0; a < printer->shape.ndim; a++) {
        int64_t *size = &printer->shape.size[a];
        printer->is_shortened[a] = tsi_node_count(x) > WHOLE_COUNT_MAX && *size > (int64_t)2 * EDGE;
        *size = printer->is_shortened[a] ? (int64_t)2 * EDGE : *size;
        printer->count *= *size;
    }
}

// Every slice is taken before anything is joined, so that only the corners of `x` are read.
static tess_array *
take_corners(const struct printer *printer, tess_array *x, int axis)
{
    if (axis == printer->shape.ndim) {
        return tess_cast(x, printer->wide);
    }
    if (!printer->is_shortened[axis]) {
        return take_corners(printer, x, axis + 1);
    }
    const int64_t size = tsi_array_size(x, axis);
    tess_array *first = take_corners(printer, tsi_array_range(x, axis, 0, EDGE), axis + 1);
    tess_array *last = take_corners(printer, tsi_array_range(x, axis, size - EDGE, size), axis + 1);
    return tsi_array_join(first, last, axis);
}

static tess_status
compute_elements(struct printer *printer, tess_array *x)
{
    if (printer->count > SHOWN_COUNT_MAX) {
        tsi_compute_fail(x->session, TESS_ELIMIT, "print",
                         "more than 1048576 elements would be shown; print a slice");
        return TESS_ELIMIT;
    }
    const size_t bytes = (size_t)printer->count * tess_dtype_bytes(printer->wide);
    printer->elements = tsi_alloc(bytes);
    if (printer->elements == NULL) {
        tsi_compute_fail(x->session, TESS_ENOMEM, "print", "out of memory");
        return TESS_ENOMEM;
    }
    struct tsi_builder builder;
    const bool has_begun = tsi_builder_begin(&builder, &x, 1, "print");
    tess_array *corners = tsi_builder_end(&builder, has_begun ? take_corners(printer, x, 0) : NULL);
    const tess_status status = (tess_compute)(corners, printer->elements, bytes);
    tess_array_free(corners);
    return status;
}

static int
write_integer(char out[WORD_MAX], const struct printer *printer, int64_t index, int width)
{
    const int64_t value = ((const int64_t *)printer->elements)[index];
    if (printer->dtype == TESS_BOOL) {
        return snprintf(out, WORD_MAX, "%*s", width, value != 0 ? "True" : "False");
    }
    return printer->wide == TESS_U64 ? snprintf(out, WORD_MAX, "%*" PRIu64, width, (uint64_t)value)
                                     : snprintf(out, WORD_MAX, "%*" PRId64, width, value);
}

static void
choose_widths(struct printer *printer)
{
    if (printer->wide == TESS_F64 || printer->wide == TESS_C128) {
        const int count = printer->wide == TESS_C128 ? 2 : 1;
        for (int i = 0; i < count; i++) {
            printer->parts[i] =
                tsi_float_format_choose(tsi_dtype_part(printer->dtype), i == 1,
                                        (double *)printer->elements + i, printer->count, count);
        }
        return;
    }
    printer->integer_width = printer->dtype == TESS_BOOL ? (int)strlen("False") : 0;
    for (int64_t i = 0; i < printer->count; i++) {
        char word[WORD_MAX];
        printer->integer_width = write_integer(word, printer, i, printer->integer_width);
    }
}

static size_t
length_without_padding(const char *chars, size_t count)
{
    while (count > 0 && chars[count - 1] == ' ') {
        count--;
    }
    return count;
}

static void
write_element(char out[WORD_MAX], const struct printer *printer, int64_t index)
{
    const double *values = printer->elements;
    if (printer->wide == TESS_F64) {
        tsi_float_text_element(out, &printer->parts[0], values[index]);
    } else if (printer->wide == TESS_C128) {
        char real[TSI_FLOAT_TEXT_MAX];
        char imaginary[TSI_FLOAT_TEXT_MAX];
        tsi_float_text_element(real, &printer->parts[0], values[2 * index]);
        tsi_float_text_element(imaginary, &printer->parts[1], values[2 * index + 1]);
        const size_t length = length_without_padding(imaginary, strlen(imaginary));
        snprintf(out, WORD_MAX, "%s%.*sj%s", real, (int)length, imaginary, imaginary + length);
    } else {
        write_integer(out, printer, index, printer->integer_width);
    }
}

static void
add_scalar(const struct printer *printer)
{
    const double *values = printer->elements;
    const tess_dtype part = tsi_dtype_part(printer->dtype);
    char real[WORD_MAX];
    char imaginary[TSI_FLOAT_TEXT_MAX];
    if (printer->wide == TESS_C128) {
        const bool has_real = values[0] != 0 || signbit(values[0]);
        tsi_float_text_scalar(real, part, values[0], false, "");
        tsi_float_text_scalar(imaginary, part, values[1], has_real, "");
        tsi_text_add(printer->text, has_real ? "(%s%sj)" : "%.0s%sj", real, imaginary);
        return;
    }
    if (printer->wide == TESS_F64) {
        tsi_float_text_scalar(real, part, values[0], false, ".0");
    } else {
        write_integer(real, printer, 0, 0);
    }
    tsi_text_add(printer->text, "%s", real);
}

// Adds the elements along the last axis. Their lines leave room for all closing brackets.
static void
add_row(struct printer *printer)
{
    struct tsi_text *text = printer->text;
    const int ndim = printer->shape.ndim;
    const bool has_gap = printer->is_shortened[ndim - 1];
    int column = ndim;
    for (int64_t i = 0; i < printer->shape.size[ndim - 1] + has_gap && !text->failed; i++) {
        char word[WORD_MAX] = "...";
        if (!has_gap || i != EDGE) {
            write_element(word, printer, printer->next++);
        }
        if (i > 0 && column + (int)strlen(word) > LINE_WIDTH - ndim) {
            text->count = length_without_padding(text->chars, text->count);
            tsi_text_add(text, "\n%*s", ndim, "");
            column = ndim;
        } else if (i > 0) {
            tsi_text_add(text, " ");
        }
        tsi_text_add(text, "%s", word);
        column += (int)strlen(word) + 1;
    }
}

static void
add_block(struct printer *printer, int axis)
{
    static const char line_breaks[TESS_NDIM_MAX] = "\n\n\n\n\n\n\n\n\n\n\n\n\n\n\n";
    const int inner_axes = printer->shape.ndim - 1 - axis;
    const bool has_gap = printer->is_shortened[axis];
    tsi_text_add(printer->text, "[");
    if (inner_axes == 0) {
        add_row(printer);
    }
    for (int64_t i = 0; inner_axes > 0 && i < printer->shape.size[axis] + has_gap; i++) {
        if (i > 0) {
            tsi_text_add(printer->text, "%.*s%*s", inner_axes, line_breaks, axis + 1, "");
        }
        if (has_gap && i == EDGE) {
            tsi_text_add(printer->text, "...");
        } else {
            add_block(printer, axis + 1);
        }
    }
    tsi_text_add(printer->text, "]");
}

static tess_status
add_array(struct tsi_text *text, tess_array *x)
{
    struct printer printer = {.text = text};
    choose_shape(&printer, x);
    if (printer.count == 0) {
        tsi_text_add(text, "[]");
        return TESS_OK;
    }
    const tess_status status = compute_elements(&printer, x);
    if (status == TESS_OK && printer.shape.ndim == 0) {
        add_scalar(&printer);
    } else if (status == TESS_OK) {
        choose_widths(&printer);
        add_block(&printer, 0);
    }
    tsi_free(printer.elements);
    return status;
}

tess_status(tess_format)(tess_array *x, const char **text)
{
    if (text != NULL) {
        *text = "";
    }
    tess_status status = tsi_compute_check("print", x);
    if (status != TESS_OK) {
        return status;
    }
    if (text == NULL) {
        return tsi_compute_fail(x->session, TESS_EINVAL, "print", "`text` is NULL");
    }
    struct tsi_text made = {0};
    status = add_array(&made, x);
    if (status == TESS_OK && made.failed) {
        status = tsi_compute_fail(x->session, TESS_ENOMEM, "print", "out of memory");
    }
    if (status != TESS_OK) {
        tsi_text_fini(&made);
        return status;
    }
    tsi_free(x->session->array_text);
    *text = x->session->array_text = made.chars;
    return TESS_OK;
}

tess_status(tess_print)(tess_array *x)
{
    const char *text = NULL;
    tess_status status = (tess_format)(x, &text);
    if (status == TESS_OK && (puts(text) == EOF || fflush(stdout) == EOF)) {
        status = tsi_compute_fail(x->session, TESS_EIO, "print", strerror(errno));
    }
    if (status != TESS_OK) {
        const bool has_failed = tess_array_status(x) != TESS_OK;
        tsi_log_for_user(has_failed ? tess_array_error(x) : tess_session_error(x->session));
    }
    return status;
}
