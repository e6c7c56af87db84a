// SPDX-License-Identifier: Apache-2.0
//
// Passes secrets from a client to the workers that it has started on its own machine.

#ifndef TSI_STORAGE_BACKEND_VAULT_H
#define TSI_STORAGE_BACKEND_VAULT_H

#include <stdint.h>

#include "engine/base/arena.h"

// Stores texts, which may be NULL, under a random `id`. The caller holds TSI_LOCK_URLS. If it
// fails, workers use their own settings.
void tsi_vault_put(uint64_t id, const char **const *texts, size_t count);

// Sets the texts to those that the client which started this process has stored, with "" for NULL.
// They are in `arena`. Returns false if there is no such client or id.
bool tsi_vault_get(uint64_t id, const char **const *texts, size_t count, struct tsi_arena *arena);

#endif
