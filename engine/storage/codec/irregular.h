// SPDX-License-Identifier: Apache-2.0
//
// Irregular chunks are intact, but do not have the sizes that tsi_codecs_measure() predicts. They
// may be padded, or consist of many small frames. zarr-python and HDF5 read them, because they
// allocate as they decode. A task decodes one such chunk at a time, in memory beyond its workspace.

#ifndef TSI_STORAGE_CODEC_IRREGULAR_H
#define TSI_STORAGE_CODEC_IRREGULAR_H

#include "engine/storage/codec/codec.h"

// Returns the largest size of an irregular chunk, as it is stored or at any step.
size_t tsi_irregular_bytes_max(const struct tsi_codecs *codecs);

// Decodes `*chunk`, and leaves the result there. It lies where it was or in `*memory`, which the
// caller frees, also after a failure. Fails as tsi_codecs_decode().
tess_status tsi_irregular_decode(const struct tsi_codecs *codecs, struct tsi_span *chunk,
                                 unsigned char **memory, struct tsi_error *error);

// The same for a chunk whose Content-Encoding has been decoded. Some uploaders use that header to
// label the last codec, which then is not needed again.
tess_status tsi_irregular_decode_labelled(const struct tsi_codecs *codecs, struct tsi_span *chunk,
                                          unsigned char **memory, struct tsi_error *error);

// The same for HDF5, where the result may have another size than a chunk. It must have the first
// `used_bytes`, which reach to the last element that is inside of the array. HDF5 itself returns
// uninitialized memory if it does not.
tess_status tsi_irregular_decode_hdf5(const struct tsi_codecs *codecs, size_t used_bytes,
                                      struct tsi_span *chunk, unsigned char **memory,
                                      struct tsi_error *error);

#endif
