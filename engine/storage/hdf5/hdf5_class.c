// SPDX-License-Identifier: Apache-2.0
//
// The struct that describes a driver differs between versions of the library, so it is put together
// here for the version that was loaded, whichever headers were at hand.

#include "engine/storage/hdf5/hdf5_class.h"

#include <dlfcn.h>

#define FIRST_VERSION_WITH_NUMBERS 113

hid_t
tsi_hdf5_class_register(int number, const struct tsi_hdf5_class_start *start,
                        const struct tsi_hdf5_class_end *end)
{
    // The library calls the driver when the program ends, so this code must stay loaded.
    Dl_info self;
    if (dladdr(&tsi_hdf5, &self) != 0) {
        (void)dlopen(self.dli_fname, RTLD_LAZY | RTLD_NOLOAD | RTLD_NODELETE);
    }
    const struct {
        struct tsi_hdf5_class_start start;
        struct tsi_hdf5_class_end end;
    } plain = {.start = *start, .end = *end};
    const struct {
        unsigned version;
        int number;
        struct tsi_hdf5_class_start start;
        void *unused_for_vectors[4];
        struct tsi_hdf5_class_end end;
    } numbered = {.version = 1, .number = number, .start = *start, .end = *end};
    return tsi_hdf5.H5FDregister(tsi_hdf5_version >= FIRST_VERSION_WITH_NUMBERS
                                     ? (const void *)&numbered
                                     : (const void *)&plain);
}
