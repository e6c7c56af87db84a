// SPDX-License-Identifier: Apache-2.0
//
// The public calls for DLPack. An imported tensor is read in place, and an exported one is new
// memory that depends on no session.

#include "tessera/dlpack.h"

#include "engine/base/memory.h"
#include "engine/base/tensor.h"
#include "engine/graph/lifetime/lent.h"
#include "engine/ops/builder.h"
#include "engine/runtime/compute.h"

enum { ALIGN_BYTES = 256 }; // as DLPack specifies

static tess_array *
import_tensor(tess_session *session, void *tensor, bool is_versioned, const tess_chunks *chunks)
{
    void (*release)(void *) = is_versioned ? tsi_tensor_free_versioned : tsi_tensor_free_legacy;
    struct tsi_builder builder;
    if (!tsi_builder_begin_in(&builder, session, "from_dlpack")) {
        release(tensor);
        return tsi_builder_end(&builder, NULL);
    }
    struct tsi_tensor_view view;
    struct tsi_error error;
    if (tsi_tensor_read(tensor, is_versioned, &view, &error) != TESS_OK) {
        release(tensor);
        return tsi_builder_end(
            &builder, tsi_node_fail(session, error.status, builder.name, "%s", error.text));
    }
    const struct tsi_node_lease lease = tsi_lent_share(release, tensor);
    tess_array *array = lease.user != NULL
                            ? tsi_lent_array(session, view.data, view.dtype, &view.shape,
                                             view.stride, chunks, lease)
                            : tsi_node_fail(session, TESS_ENOMEM, builder.name, "out of memory");
    return tsi_builder_end(&builder, array);
}

tess_array *(tess_from_dlpack)(tess_session *session, struct DLManagedTensorVersioned *tensor,
                               tess_chunks chunks)
{
    return import_tensor(session, tensor, true, &chunks);
}

tess_array *(tess_from_dlpack_legacy)(tess_session *session, struct DLManagedTensor *tensor,
                                      tess_chunks chunks)
{
    return import_tensor(session, tensor, false, &chunks);
}

static tess_status
fail_export(const tess_array *x, tess_status status, const char *text)
{
    return tsi_compute_fail(tess_array_session(x), status, "to_dlpack", text);
}

static tess_status
export_tensor(tess_array *x, bool is_versioned, void **tensor)
{
    tess_status status = tsi_compute_check("to_dlpack", x);
    if (status != TESS_OK) {
        return status;
    }
    const size_t bytes = tess_array_bytes(x);
    void *data = tsi_alloc_aligned(ALIGN_BYTES, bytes > 0 ? bytes : 1);
    status = data != NULL ? (tess_compute)(x, data, bytes)
                          : fail_export(x, TESS_ENOMEM, "the result does not fit in memory");
    if (status != TESS_OK) {
        tsi_free(data);
        return status;
    }
    const struct tsi_tensor_view view = {
        .data = data, .dtype = tess_array_dtype(x), .shape = tess_array_shape(x)};
    *tensor = tsi_tensor_new(&view, is_versioned, TSI_TENSOR_IS_COPIED, tsi_free, data);
    return *tensor != NULL ? TESS_OK : fail_export(x, TESS_ENOMEM, "out of memory");
}

tess_status(tess_to_dlpack)(tess_array *x, struct DLManagedTensorVersioned **tensor)
{
    if (tensor == NULL) {
        return fail_export(x, TESS_EINVAL, "the output pointer is NULL");
    }
    void *made = NULL;
    const tess_status status = export_tensor(x, true, &made);
    *tensor = made;
    return status;
}

tess_status(tess_to_dlpack_legacy)(tess_array *x, struct DLManagedTensor **tensor)
{
    if (tensor == NULL) {
        return fail_export(x, TESS_EINVAL, "the output pointer is NULL");
    }
    void *made = NULL;
    const tess_status status = export_tensor(x, false, &made);
    *tensor = made;
    return status;
}

void
tess_dlpack_free(struct DLManagedTensorVersioned *tensor)
{
    tsi_tensor_free_versioned(tensor);
}

void
tess_dlpack_free_legacy(struct DLManagedTensor *tensor)
{
    tsi_tensor_free_legacy(tensor);
}
