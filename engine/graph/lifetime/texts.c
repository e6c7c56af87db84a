// SPDX-License-Identifier: Apache-2.0
//
// A ring of texts with a table of their hashes. An equal text is given again only if it is in the
// younger half of the ring, so that it outlives as many others as a new one.

#include "engine/graph/lifetime/texts.h"

#include <string.h>

#include "engine/base/memory.h"

static uint64_t
hash_of(const char *text)
{
    uint64_t hash = UINT64_C(0xCBF29CE484222325);
    for (; *text != '\0'; text++) {
        hash = (hash ^ (unsigned char)*text) * UINT64_C(0x100000001B3);
    }
    return hash;
}

const char *
tsi_texts_keep(struct tsi_texts *texts, const char *text)
{
    const uint64_t hash = hash_of(text);
    const uint64_t *known = tsi_map_get(&texts->places, hash);
    if (known != NULL && texts->next - *known < TSI_TEXTS_MAX / 2 &&
        strcmp(texts->items[*known % TSI_TEXTS_MAX], text) == 0) {
        return texts->items[*known % TSI_TEXTS_MAX];
    }
    if (texts->items == NULL) {
        texts->items = tsi_calloc(TSI_TEXTS_MAX, sizeof *texts->items);
    }
    char *copy = texts->items != NULL ? tsi_strdup(text) : NULL;
    if (copy == NULL || !tsi_map_put(&texts->places, hash, texts->next)) {
        tsi_free(copy);
        return NULL;
    }
    char **place = &texts->items[texts->next % TSI_TEXTS_MAX];
    if (*place != NULL) {
        const uint64_t old = hash_of(*place);
        const uint64_t *last = tsi_map_get(&texts->places, old);
        if (last != NULL && *last + TSI_TEXTS_MAX == texts->next) {
            tsi_map_remove(&texts->places, old);
        }
        tsi_free(*place);
    }
    *place = copy;
    texts->next++;
    return copy;
}

void
tsi_texts_fini(struct tsi_texts *texts)
{
    for (int i = 0; texts->items != NULL && i < TSI_TEXTS_MAX; i++) {
        tsi_free(texts->items[i]);
    }
    tsi_free(texts->items);
    tsi_map_fini(&texts->places);
    *texts = (struct tsi_texts){0};
}
