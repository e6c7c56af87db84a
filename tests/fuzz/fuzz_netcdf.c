// SPDX-License-Identifier: Apache-2.0
//
// Headers of NetCDF-3. The last element of the variable "v", if that is taken, is inside of the
// file.

#include "engine/storage/netcdf/netcdf3.h"
#include "tests/fuzz/store_file.h"

unsigned long fuzz_taken;

int
LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t byte_count)
{
    const struct tsi_objects objects = {.root = file_of(bytes, byte_count)};
    struct tsi_ranges file = tsi_ranges_of(&objects);
    struct tsi_netcdf3 *header = NULL;
    struct tsi_entry *entry = tsi_entry_new();
    require(entry != NULL, "no memory");
    entry->wants_details = byte_count % 4 < 2;
    if (tsi_netcdf3_new(&file, &header, NULL) == TESS_OK &&
        tsi_netcdf3_describe(header, &file, byte_count % 2 == 0 ? "v" : "", entry, NULL) ==
            TESS_OK &&
        entry->refusal.status == TESS_OK) {
        double end = (double)entry->file.offset + (double)tess_dtype_bytes(entry->told.dtype);
        bool is_empty = false;
        for (int a = 0; a < entry->told.shape.ndim; a++) {
            is_empty |= entry->told.shape.size[a] == 0;
            end += (double)(entry->told.shape.size[a] - 1) * (double)entry->file.stride[a];
        }
        require(is_empty || end <= (double)byte_count, "elements are beyond the file");
        fuzz_taken++;
    }
    tess_entry_free(&entry->told);
    tsi_netcdf3_free(header);
    return 0;
}
