// SPDX-License-Identifier: Apache-2.0

#include "engine/graph/lifetime/scope.h"

#include "engine/graph/node.h"
#include "engine/graph/session.h"

void
tsi_scope_note(struct tess_array *x)
{
    struct tsi_scopes *scopes = &x->session->scopes;
    const struct tsi_scope_entry entry = {x, x->scope_entry};
    if (scopes->starts.count > 0 && tsi_vec_push(&scopes->entries, entry)) {
        x->scope_entry = scopes->entries.count;
    }
}

void
tsi_scope_forget(struct tess_array *x)
{
    if (x->scope_entry > 0) {
        struct tsi_scope_entry *entry = &x->session->scopes.entries.items[x->scope_entry - 1];
        x->scope_entry = entry->before;
        entry->x = NULL;
    }
}

void
tsi_scope_fini(struct tsi_scopes *scopes)
{
    tsi_vec_fini(&scopes->entries);
    tsi_vec_fini(&scopes->kept);
    tsi_vec_fini(&scopes->starts);
}

void
tess_scope_begin(tess_session *session)
{
    if (session == NULL || session->status != TESS_OK) {
        return;
    }
    struct tsi_scopes *scopes = &session->scopes;
    const struct tsi_scope_start start = {scopes->entries.count, scopes->kept.count};
    if (scopes->unnoted > 0 || !tsi_vec_push(&scopes->starts, start)) {
        scopes->unnoted++;
    }
}

void
tess_scope_keep(tess_array *x)
{
    if (x == NULL || x->session == NULL || x->owners == 0 || x->session->status != TESS_OK) {
        return;
    }
    struct tsi_scopes *scopes = &x->session->scopes;
    if (x->scope_entry > 0 && x->scope_entry > tsi_vec_last(&scopes->starts).entry) {
        x->owners++; // which the scope around has a right to, if there is one
        (void)tsi_vec_push(&scopes->kept, x);
    }
}

void
tess_scope_end(tess_session *session)
{
    if (session == NULL || session->status != TESS_OK || session->scopes.starts.count == 0) {
        return;
    }
    struct tsi_scopes *scopes = &session->scopes;
    if (scopes->unnoted > 0) {
        scopes->unnoted--;
        return;
    }
    const struct tsi_scope_start start = tsi_vec_last(&scopes->starts);
    while (scopes->entries.count > start.entry) {
        struct tess_array *x = tsi_vec_last(&scopes->entries).x;
        if (x != NULL) {
            tess_array_free(x); // forgets the entry, which is its last
        }
        scopes->entries.count--;
    }
    scopes->starts.count--;
    for (size_t i = start.kept; i < scopes->kept.count; i++) {
        tsi_scope_note(scopes->kept.items[i]);
    }
    scopes->kept.count = start.kept;
}
