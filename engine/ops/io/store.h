// SPDX-License-Identifier: Apache-2.0
//
// What the operations on stores share. All but the last function need a builder.

#ifndef TSI_OPS_IO_STORE_H
#define TSI_OPS_IO_STORE_H

#include "engine/ops/builder.h"
#include "engine/storage/flat.h"
#include "engine/storage/layout.h"

// Begins a recipe with the excerpt that has its origin at `start`. NULL is 0, and a grain of 1.
void tsi_store_put_excerpt(struct tsi_recipe *recipe, int ndim, const int64_t *start,
                           const int64_t *grain);

// The arrays that are stored so. Chunks without axes are left to the library.
tess_array *tsi_store_read_flat(tess_session *session, struct tsi_flat *flat,
                                struct tsi_flat_file *files, tess_chunks chunks);
tess_array *tsi_store_read_chunks(tess_session *session, struct tsi_layout *layout,
                                  tess_chunks chunks);

// The array whose chunks are where `table` says, which is sorted and completed for that. Of the
// layout's location, only the name for messages and the options for servers count.
struct tsi_chunk_table;
tess_array *tsi_store_read_table(tess_session *session, const struct tsi_layout *layout,
                                 struct tsi_chunk_table *table, tess_chunks chunks);

// The array that `entry` describes, or a failed one with its refusal.
struct tsi_entry;
tess_array *tsi_store_read_entry(tess_session *session, const tess_dataset *dataset,
                                 const char *name, struct tsi_entry *entry, tess_chunks chunks);

// Applies the CF conventions to the stored elements.
struct tsi_cf;
tess_array *tsi_store_decode_cf(tess_session *session, tess_array *stored, const struct tsi_cf *cf);

// A failed array with the error's message.
tess_array *tsi_store_fail(tess_session *session, tess_status status,
                           const struct tsi_error *error);

// Copies as much of the user's options as they say they are to `own`, which has `bytes` of zeros.
tess_status tsi_store_options(void *own, size_t bytes, const void *given, struct tsi_error *error);

// Ends the public call `name`, which made no array: tells the session of a failure.
tess_status tsi_store_report(tess_session *session, const char *name, tess_status status,
                             const struct tsi_error *error);

// Lets the watch of `session` cancel this thread's waits for servers, until it is called with NULL.
void tsi_store_watch(const tess_session *session);

// The same for the steps of a write, which are cut short only if the server keeps them waiting.
void tsi_store_watch_write(const tess_session *session);

#endif
