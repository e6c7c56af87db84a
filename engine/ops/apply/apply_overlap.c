// SPDX-License-Identifier: Apache-2.0
//
// Functions of chunks with their neighbours. What lies beyond the ends is padding, so that every
// box is a window of one array.

#include <inttypes.h>

#include "engine/ops/apply/apply.h"

#define HALO_MAX (INT64_C(1) << 40)

static tess_array *
pad_axis(tess_array *x, int axis, const tess_halo *halo)
{
    if (halo->boundary == TESS_BOUNDARY_CONSTANT) {
        tess_array *value = tess_cast(tess_scalar(x->session, halo->value), x->dtype);
        return tess_pad_values(x, TESS_AXIS(axis), halo->before, halo->after, TESS_PAD_CONSTANT,
                               value, value);
    }
    return tess_pad(x, TESS_AXIS(axis), halo->before, halo->after,
                    halo->boundary == TESS_BOUNDARY_REFLECT    ? TESS_PAD_SYMMETRIC
                    : halo->boundary == TESS_BOUNDARY_PERIODIC ? TESS_PAD_WRAP
                                                               : TESS_PAD_EDGE);
}

static void
widen_input(struct tsi_call_input *input, int axis, const tess_halo *halo)
{
    input->axis[axis].extent = halo->before + 1 + halo->after;
    if (halo->boundary == TESS_BOUNDARY_NONE || input->axis[axis].extent == 1 ||
        tess_array_count(input->array) == 0) {
        input->axis[axis].offset = -halo->before;
        return;
    }
    input->array = pad_axis(input->array, axis, halo);
    input->origin[axis] = halo->before;
}

// Returns a failed array or NULL.
static tess_array *
add_halos(struct tsi_apply *apply, int input, const tess_halo *halos)
{
    for (int a = 0; a < apply->call.loop.ndim; a++) {
        const tess_halo *halo = &halos[a];
        if (halo->before < 0 || halo->after < 0 || halo->before > HALO_MAX ||
            halo->after > HALO_MAX || (unsigned)halo->boundary > TESS_BOUNDARY_CONSTANT) {
            return tsi_node_fail(apply->session, TESS_EINVAL, apply->call.name,
                                 "axis %d: a halo of %" PRId64 " before and %" PRId64
                                 " after, boundary %d, for input %d",
                                 a, halo->before, halo->after, (int)halo->boundary, input);
        }
        widen_input(&apply->inputs[input], a, halo);
    }
    return NULL;
}

// One of the two lists is NULL.
struct halos {
    const tess_halo *common;
    const tess_halo *const *each;
};

static tess_array *
form_overlap(struct tsi_apply *apply, const void *context)
{
    const struct halos *halos = context;
    tess_array *bad = tsi_apply_elements(apply, NULL);
    if (bad == NULL && apply->call.loop.ndim > 0 && halos->common == NULL && halos->each == NULL) {
        return tsi_node_fail(apply->session, TESS_EINVAL, apply->call.name, "the halos are NULL");
    }
    for (int i = 0; bad == NULL && i < apply->call.input_count; i++) {
        const tess_halo *own = halos->each != NULL ? halos->each[i] : halos->common;
        bad = own != NULL ? add_halos(apply, i, own) : NULL;
    }
    return bad;
}

tess_array *(tess_map_overlap)(const tess_apply *apply, tess_array *const *inputs, int count,
                               const tess_halo *halos)
{
    return tsi_apply_make("map_overlap", apply, inputs, count, form_overlap,
                          &(struct halos){.common = halos});
}

tess_array *(tess_map_overlap_each)(const tess_apply *apply, tess_array *const *inputs, int count,
                                    const tess_halo *const *halos)
{
    return tsi_apply_make("map_overlap", apply, inputs, count, form_overlap,
                          &(struct halos){.each = halos});
}
