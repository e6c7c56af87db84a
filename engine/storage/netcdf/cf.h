// SPDX-License-Identifier: Apache-2.0
//
// What the CF conventions say about the numbers of an array, as xarray understands them.

#ifndef TSI_STORAGE_NETCDF_CF_H
#define TSI_STORAGE_NETCDF_CF_H

#include "engine/storage/zarr/zarr.h"

#define TSI_CF_MASKS_MAX 16
// The attribute of a copy for labels that cannot be flags.
#define TSI_CF_LABELS "enum_labels"

// Elements are taken as `meant`, become `decoded`, are NaN where they equal a mask, and are scaled.
struct tsi_cf {
    tess_dtype meant;
    tess_dtype decoded;
    int mask_count;
    double mask[TSI_CF_MASKS_MAX];
    bool has_text_mask; // it equals no element, but makes integers floats as any mask does
    bool has_scale;
    bool has_offset;
    double scale;
    double offset;
};

// Booleans, complex numbers and NumPy's times are not decoded.
bool tsi_cf_applies(const struct tsi_entry *entry);

// Fails with TESS_EFORMAT for an attribute that is no number.
tess_status tsi_cf_read(const struct tsi_entry *entry, struct tsi_cf *cf, struct tsi_error *error);

// A copy of an array in Zarr. Begin with the first three fields and zeros.
struct tsi_cf_copy {
    int format;
    bool is_decoded; // it gets the elements with the conventions applied
    bool has_labels; // it gets those of the entry's enumeration
    struct tsi_arena arena;
    const char *attributes;
    bool has_dimensions;
    bool has_fill;
    uint64_t fill[2];
};

// Describes the copy so that xarray masks in it what it masks in `entry`, and nothing else.
tess_status tsi_cf_copy(const struct tsi_entry *entry, struct tsi_cf_copy *copy,
                        struct tsi_error *error);

// Completes the options of a new array from their `like`. They point into `copy` afterwards, which
// has its format and whether labels are wanted, and whose arena is freed after a failure too.
tess_status tsi_cf_apply_like(const struct tsi_zarr_draft *draft, tess_store_options *options,
                              struct tsi_cf_copy *copy, struct tsi_error *error);

// The element of `dtype` that the value of a _FillValue stands for; false if there is none.
bool tsi_cf_mask_element(const json_t *value, tess_dtype dtype, uint64_t mask[2]);

// Whether the array has times in integers of 64 bits, which lose digits as the floats of a mask.
bool tsi_cf_is_exact_time(const struct tsi_entry *entry);

// Puts the attribute _FillValue of an array with dimension names where and as xarray reads it. If
// it `sets_fill`, that becomes the fill value too. Fails with TESS_ENOMEM.
tess_status tsi_cf_encode_mask(struct tsi_zarr_node *node, bool sets_fill, struct tsi_error *error);

#endif
