// SPDX-License-Identifier: Apache-2.0
//
// The binary layout of DLPack 1. It is declared here because the dlpack.h of Debian 12 predates
// versioned tensors. The tests check it against that header and against NumPy.

#include "engine/base/tensor.h"

#include <inttypes.h>
#include <stdckdint.h>

#include "engine/base/check.h"
#include "engine/base/memory.h"

enum { MAJOR_VERSION = 1 };
enum { DEVICE_CPU = 1, DEVICE_CUDA_HOST = 3, DEVICE_ROCM_HOST = 11, DEVICE_CUDA_MANAGED = 13 };
enum { CODE_INT, CODE_UINT, CODE_FLOAT, CODE_BFLOAT = 4, CODE_COMPLEX, CODE_BOOL };

struct elements {
    unsigned char *data;
    int32_t device_type;
    int32_t device_id;
    int32_t ndim;
    uint8_t code;
    uint8_t bits;
    uint16_t lanes;
    int64_t *size;
    int64_t *step; // in elements; NULL means C order
    uint64_t offset_bytes;
};

struct DLManagedTensor {
    struct elements elements;
    void *context;
    void (*deleter)(struct DLManagedTensor *tensor);
};

// Other major versions keep only the fields up to the deleter.
struct DLManagedTensorVersioned {
    uint32_t major;
    uint32_t minor;
    void *context;
    void (*deleter)(struct DLManagedTensorVersioned *tensor);
    uint64_t flags;
    struct elements elements;
};

// A tensor of tsi_tensor_new(), with all that it points to.
struct exported {
    union {
        struct DLManagedTensor legacy;
        struct DLManagedTensorVersioned versioned;
    };
    tess_shape shape;
    int64_t step[TESS_NDIM_MAX];
    void (*release)(void *owner);
    void *owner;
};

static const struct {
    tess_dtype dtype;
    uint8_t code;
} codes[] = {
    {TESS_BOOL, CODE_BOOL},   {TESS_I8, CODE_INT},      {TESS_I16, CODE_INT},
    {TESS_I32, CODE_INT},     {TESS_I64, CODE_INT},     {TESS_U8, CODE_UINT},
    {TESS_U16, CODE_UINT},    {TESS_U32, CODE_UINT},    {TESS_U64, CODE_UINT},
    {TESS_F16, CODE_FLOAT},   {TESS_F32, CODE_FLOAT},   {TESS_F64, CODE_FLOAT},
    {TESS_BF16, CODE_BFLOAT}, {TESS_C64, CODE_COMPLEX}, {TESS_C128, CODE_COMPLEX},
};

static bool
is_empty(const tess_shape *shape)
{
    for (int axis = 0; axis < shape->ndim; axis++) {
        if (shape->size[axis] == 0) {
            return true;
        }
    }
    return false;
}

// Returns false if the number of elements overflows.
static bool
fill_c_order(const tess_shape *shape, int64_t *step)
{
    int64_t count = 1;
    for (int axis = shape->ndim - 1; axis >= 0; axis--) {
        step[axis] = count;
        if (!tsi_mul_i64(count, shape->size[axis], &count)) {
            return false;
        }
    }
    return true;
}

static tess_status
check_device(const struct elements *elements, struct tsi_error *error)
{
    const int32_t type = elements->device_type;
    if (type == DEVICE_CPU || type == DEVICE_CUDA_HOST || type == DEVICE_ROCM_HOST ||
        type == DEVICE_CUDA_MANAGED) {
        return TESS_OK;
    }
    return tsi_error_set(error, TESS_EINVAL,
                         "the tensor is on a device of DLPack type %d; copy it to the CPU first",
                         type);
}

static tess_status
read_dtype(const struct elements *elements, tess_dtype *dtype, struct tsi_error *error)
{
    if (elements->lanes != 1) {
        return tsi_error_set(error, TESS_EDTYPE,
                             "the elements have %d lanes, and only 1 is supported",
                             elements->lanes);
    }
    for (size_t i = 0; i < sizeof codes / sizeof *codes; i++) {
        if (codes[i].code == elements->code &&
            tess_dtype_bytes(codes[i].dtype) * 8 == elements->bits) {
            *dtype = codes[i].dtype;
            return TESS_OK;
        }
    }
    return tsi_error_set(error, TESS_EDTYPE, "DLPack type code %d with %d bits is not supported",
                         elements->code, elements->bits);
}

static tess_status
read_shape(const struct elements *elements, tess_shape *shape, struct tsi_error *error)
{
    if (elements->ndim < 0 || elements->ndim > TESS_NDIM_MAX) {
        return tsi_error_set(error, TESS_EINVAL, "the tensor has %d axes; 0 to %d are supported",
                             elements->ndim, TESS_NDIM_MAX);
    }
    if (elements->ndim > 0 && elements->size == NULL) {
        return tsi_error_set(error, TESS_EINVAL, "the shape of the tensor is NULL");
    }
    shape->ndim = elements->ndim;
    for (int axis = 0; axis < shape->ndim; axis++) {
        shape->size[axis] = elements->size[axis];
        if (shape->size[axis] < 0) {
            return tsi_error_set(error, TESS_EINVAL, "axis %d of the tensor has size %" PRId64,
                                 axis, shape->size[axis]);
        }
    }
    return TESS_OK;
}

static tess_status
read_memory(const struct elements *elements, struct tsi_tensor_view *view, struct tsi_error *error)
{
    if (elements->data == NULL) {
        return tsi_error_set(error, TESS_EINVAL, "the data of the tensor is NULL");
    }
    int64_t c_order[TESS_NDIM_MAX] = {0};
    const int64_t *step = elements->step != NULL ? elements->step : c_order;
    const int64_t bytes = (int64_t)tess_dtype_bytes(view->dtype);
    bool fits = fill_c_order(&view->shape, c_order) && elements->offset_bytes <= PTRDIFF_MAX;
    for (int axis = 0; axis < view->shape.ndim && fits; axis++) {
        // The stride of an axis with one element is arbitrary.
        const int64_t used = view->shape.size[axis] > 1 ? step[axis] : c_order[axis];
        fits = !ckd_mul(&view->stride[axis], used, bytes);
    }
    if (!fits) {
        return tsi_error_set(error, TESS_EOVERFLOW,
                             "the size, strides or offset of the tensor do not fit in 64 bits");
    }
    view->data = elements->data + elements->offset_bytes;
    return TESS_OK;
}

tess_status
tsi_tensor_read(const void *tensor, bool is_versioned, struct tsi_tensor_view *view,
                struct tsi_error *error)
{
    const struct DLManagedTensorVersioned *versioned = tensor;
    const struct DLManagedTensor *legacy = tensor;
    *view = (struct tsi_tensor_view){0};
    if (tensor == NULL) {
        return tsi_error_set(error, TESS_EINVAL, "the tensor is NULL");
    }
    if (is_versioned && versioned->major != MAJOR_VERSION) {
        return tsi_error_set(error, TESS_EVERSION,
                             "the tensor has DLPack version %u.%u, and only %d.x is supported",
                             versioned->major, versioned->minor, MAJOR_VERSION);
    }
    const struct elements *elements = is_versioned ? &versioned->elements : &legacy->elements;
    tess_status status = check_device(elements, error);
    status = status == TESS_OK ? read_dtype(elements, &view->dtype, error) : status;
    status = status == TESS_OK ? read_shape(elements, &view->shape, error) : status;
    return status == TESS_OK && !is_empty(&view->shape) ? read_memory(elements, view, error)
                                                        : status;
}

static void
free_exported(struct exported *exported)
{
    exported->release(exported->owner);
    tsi_free(exported);
}

static void
delete_versioned(struct DLManagedTensorVersioned *tensor)
{
    free_exported(tensor->context);
}

static void
delete_legacy(struct DLManagedTensor *tensor)
{
    free_exported(tensor->context);
}

static uint8_t
code_of(tess_dtype dtype)
{
    size_t i = 0;
    while (codes[i].dtype != dtype) {
        i++;
        TSI_CHECK(i < sizeof codes / sizeof *codes);
    }
    return codes[i].code;
}

void *
tsi_tensor_new(const struct tsi_tensor_view *view, bool is_versioned, uint64_t flags,
               void (*release)(void *owner), void *owner)
{
    struct exported *made = tsi_alloc(sizeof *made);
    if (made == NULL) {
        release(owner);
        return NULL;
    }
    *made = (struct exported){.shape = view->shape, .release = release, .owner = owner};
    (void)fill_c_order(&made->shape, made->step); // only the steps of an empty array can overflow
    const struct elements elements = {.data = is_empty(&view->shape) ? NULL : view->data,
                                      .device_type = DEVICE_CPU,
                                      .ndim = view->shape.ndim,
                                      .code = code_of(view->dtype),
                                      .bits = (uint8_t)(tess_dtype_bytes(view->dtype) * 8),
                                      .lanes = 1,
                                      .size = made->shape.size,
                                      .step = made->step};
    if (is_versioned) {
        made->versioned = (struct DLManagedTensorVersioned){.major = MAJOR_VERSION,
                                                            .context = made,
                                                            .deleter = delete_versioned,
                                                            .flags = flags,
                                                            .elements = elements};
    } else {
        made->legacy = (struct DLManagedTensor){elements, made, delete_legacy};
    }
    return made;
}

void
tsi_tensor_free_versioned(void *tensor)
{
    struct DLManagedTensorVersioned *versioned = tensor;
    if (versioned != NULL && versioned->deleter != NULL) {
        versioned->deleter(versioned);
    }
}

void
tsi_tensor_free_legacy(void *tensor)
{
    struct DLManagedTensor *legacy = tensor;
    if (legacy != NULL && legacy->deleter != NULL) {
        legacy->deleter(legacy);
    }
}
