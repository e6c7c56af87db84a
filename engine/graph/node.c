// SPDX-License-Identifier: Apache-2.0
//
// Making nodes and failed arrays.
//
// A sound node is complete when it enters the table of its session, and a node that could not be
// made leaves no trace in it: the session stays usable after any failure. Failed arrays are in no
// table. Four of them belong to no session, so that there is an answer even for NULL, for numbers,
// without memory, and while another thread uses the session. A node is one piece of memory, with
// what belongs to it alone behind it.

#include "engine/graph/node.h"

#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

#include "engine/base/memory.h"
#include "engine/base/secrets.h"
#include "engine/base/site.h"
#include "engine/base/text.h"
#include "engine/graph/constructors/selection.h"
#include "engine/graph/constructors/view.h"
#include "engine/graph/dtypes/complex.h"
#include "engine/graph/dtypes/half.h"
#include "engine/graph/lifetime/chunk_lists.h"
#include "engine/graph/lifetime/intern.h"
#include "engine/graph/lifetime/owner.h"
#include "engine/graph/premise.h"
#include "engine/graph/session.h"

static_assert(sizeof(struct tess_array) + 3 * sizeof(struct tess_array *) <= TSI_CELL_BYTES,
              "a cell holds an element-wise node");

static struct tess_array array_of_null = {
    .status = TESS_EINVAL,
    .error = "the array or its session is NULL",
    .site = "",
    .name = "",
};

static struct tess_array array_of_numbers = {
    .status = TESS_EINVAL,
    .error = "a function was given only numbers, but needs at least one array",
    .site = "",
    .name = "",
};

static struct tess_array array_of_no_memory = {
    .status = TESS_ENOMEM,
    .error = "out of memory",
    .site = "",
    .name = "",
};

static struct tess_array array_of_busy_session = {
    .status = TESS_EINVAL,
    .error = TSI_SESSION_BUSY_TEXT,
    .site = "",
    .name = "",
};

static _Atomic uint64_t next_serial = 1;

// Puts a node that is complete into the session's list.
static void
enlist(struct tess_array *node)
{
    struct tess_session *session = node->session;
    node->owners = 0;
    node->users = 0;
    node->takers = 0;
    node->is_fresh = true;
    node->previous = NULL;
    node->next = session->nodes;
    if (node->next != NULL) {
        node->next->previous = node;
    }
    session->nodes = node;
}

// A failed array, with a copy of the message behind it.
static struct tess_array *
new_failed(struct tess_session *session, tess_status status, const char *name, const char *error)
{
    const size_t error_bytes = strlen(error) + 1;
    bool is_cell = false;
    struct tess_array *node = tsi_cells_take(&session->cells, sizeof *node + error_bytes, &is_cell);
    if (node == NULL) {
        return &array_of_no_memory;
    }
    *node = (struct tess_array){.is_cell = is_cell};
    const char *site = tsi_site_now();
    node->session = session;
    node->status = status;
    node->error = memcpy(node + 1, error, error_bytes);
    node->site = site != NULL ? site : "";
    node->name = name;
    enlist(node);
    return node;
}

// "name: …" in `text`, and the place of the call behind it, which is there even if the rest is cut.
static void __attribute__((format(printf, 3, 0)))
format_message(char text[TSI_ERROR_TEXT_MAX], const char *name, const char *format,
               va_list arguments)
{
    enum { SITE_MAX = TSI_ERROR_TEXT_MAX / 2 };
    char place[SITE_MAX] = "";
    const char *site = tsi_site_now();
    if (site != NULL && site[0] != '\0') {
        snprintf(place, sizeof place, " (at %.*s)", SITE_MAX - 8, site);
    }
    const size_t place_bytes = strlen(place) + 1;
    const size_t room = TSI_ERROR_TEXT_MAX - place_bytes + 1;
    const int head = snprintf(text, room, "%.64s: ", name);
    vsnprintf(text + head, room - (size_t)head, format, arguments);
    tsi_secrets_hide(text);
    memcpy(text + strlen(text), place, place_bytes);
}

struct tess_array *
tsi_node_fail(struct tess_session *session, tess_status status, const char *name,
              const char *format, ...)
{
    if (!tsi_session_claim(session)) {
        return &array_of_busy_session;
    }
    char text[TSI_ERROR_TEXT_MAX];
    va_list arguments;
    va_start(arguments, format);
    format_message(text, session != NULL && session->operation != NULL ? session->operation : name,
                   format, arguments);
    va_end(arguments);
    tsi_session_fail(session, status, text);
    if (session == NULL) {
        return &array_of_null;
    }
    if (status == TESS_ENOMEM) {
        return &array_of_no_memory;
    }
    return new_failed(session, status, name, session->error);
}

struct tess_array *
tsi_node_bad_session(struct tess_session *session, const char *name)
{
    if (session == NULL) {
        return tsi_node_fail(NULL, TESS_EINVAL, name, "the session is NULL");
    }
    if (!tsi_session_claim(session)) {
        return &array_of_busy_session;
    }
    if (session->status == TESS_OK) {
        tsi_owner_begin(session);
        return NULL;
    }
    // The session that stands for no memory is shared; nothing is made in it.
    if (session->status == TESS_ENOMEM) {
        return &array_of_no_memory;
    }
    const bool has_text = session->error[0] != '\0';
    return new_failed(session, session->status, name,
                      has_text ? session->error : tess_status_text(session->status));
}

struct tess_array *
tsi_node_of_numbers(void)
{
    return &array_of_numbers;
}

// The session to tell of a NULL operand: that of the first operand that has one.
static struct tess_session *
first_session(struct tess_array *const *operands, int count)
{
    for (int i = 0; i < count; i++) {
        if (operands[i] != NULL && operands[i]->session != NULL) {
            return operands[i]->session;
        }
    }
    return NULL;
}

struct tess_array *
tsi_node_bad(struct tess_array *const *operands, int count, const char *name)
{
    if (!tsi_session_claim(first_session(operands, count))) {
        return &array_of_busy_session;
    }
    for (int i = 0; i < count; i++) {
        if (operands[i] == NULL) {
            return tsi_node_fail(first_session(operands, count), TESS_EINVAL, name,
                                 "operand %d is NULL", i);
        }
        if (operands[i] == &array_of_numbers && first_session(operands, count) != NULL) {
            return tsi_node_fail(first_session(operands, count), TESS_EINVAL, name,
                                 "operand %d: %s", i, array_of_numbers.error);
        }
        if (operands[i]->status != TESS_OK) {
            return operands[i];
        }
    }
    struct tess_session *session = operands[0]->session;
    for (int i = 1; i < count; i++) {
        if (operands[i]->session != session) {
            return tsi_node_fail(session, TESS_ESESSION, name,
                                 "operands 0 and %d belong to different sessions", i);
        }
    }
    for (int i = 0; i < count; i++) {
        struct tess_array *failed =
            tsi_selection_is(operands[i]) ? tsi_selection_settle(operands[i]) : NULL;
        if (failed != NULL) {
            return failed;
        }
    }
    struct tess_array *failed = tsi_node_bad_session(session, name);
    return failed != NULL ? failed : tsi_iteration_begin(session, name, 1);
}

// Sizes of 0 count as 1: then strides fit int64 too, and so does every part of the array.
static bool
fits_bytes(const struct tsi_grid *grid, tess_dtype dtype)
{
    int64_t bytes = (int64_t)tess_dtype_bytes(dtype);
    for (int i = 0; i < grid->ndim; i++) {
        const int64_t size = grid->axis[i].size;
        if (!tsi_mul_i64(bytes, size > 0 ? size : 1, &bytes)) {
            return false;
        }
    }
    return true;
}

struct tess_array *
tsi_node_too_large(struct tess_session *session, const struct tsi_grid *grid, tess_dtype dtype,
                   const char *name)
{
    const bool has_few_bytes = fits_bytes(grid, dtype);
    if (has_few_bytes && tsi_grid_chunk_count(grid) >= 0) {
        return NULL;
    }
    char text[TSI_SHAPE_TEXT_MAX];
    const struct tess_shape shape = tsi_grid_shape(grid);
    tsi_text_shape(text, shape.ndim, shape.size);
    if (!has_few_bytes) {
        return tsi_node_fail(session, TESS_EOVERFLOW, name,
                             "%s: the bytes in %s do not fit in 64 bits", text,
                             tess_dtype_name(dtype));
    }
    return tsi_node_fail(session, TESS_EOVERFLOW, name,
                         "%s: the number of chunks does not fit in 64 bits", text);
}

// Takes the boundaries from the axes of a node below `ndim`.
static void
drop_bounds(struct tess_array *node, int ndim)
{
    struct tsi_map *bounds = &node->session->bounds;
    for (int i = 0; i < ndim; i++) {
        const int64_t *own = node->grid.axis[i].bounds;
        const uint64_t key = (uint64_t)(uintptr_t)own;
        if (own != NULL && --*tsi_map_get(bounds, key) == 0) {
            tsi_map_remove(bounds, key);
            tsi_free((void *)(uintptr_t)key);
        }
    }
}

// Irregular boundaries may be long, and a long expression has them in each of its nodes: those that
// a node has already are shared, others are copied. False when memory is out; then none is taken.
static bool
keep_bounds(struct tess_array *node)
{
    struct tsi_map *bounds = &node->session->bounds;
    for (int i = 0; i < node->grid.ndim; i++) {
        struct tsi_axis *axis = &node->grid.axis[i];
        uint64_t *users =
            axis->bounds != NULL ? tsi_map_get(bounds, (uint64_t)(uintptr_t)axis->bounds) : NULL;
        if (axis->bounds == NULL || users != NULL) {
            *(users != NULL ? users : &(uint64_t){0}) += 1;
            continue;
        }
        const size_t bytes = ((size_t)axis->count + 1) * sizeof *axis->bounds;
        int64_t *copy = tsi_alloc(bytes);
        if (copy == NULL || !tsi_map_put(bounds, (uint64_t)(uintptr_t)copy, 1)) {
            tsi_free(copy);
            drop_bounds(node, i);
            return false;
        }
        axis->bounds = memcpy(copy, axis->bounds, bytes);
    }
    return true;
}

static bool
winds(const struct tess_array *node)
{
    bool any = node->kind == TSI_NODE_VIEW && node->operand[0]->kind == TSI_NODE_VIEW;
    for (int i = 0; i < node->operand_count; i++) {
        any = any || node->operand[i]->winds;
    }
    return any;
}

// Takes over what holds of a node because it holds of an operand.
static void
inherit(struct tess_array *node)
{
    node->steps = 0;
    node->burden = (struct tsi_node_burden){0};
    node->may_change =
        node->kind == TSI_NODE_MEMORY || node->kind == TSI_NODE_FILE || node->kind == TSI_NODE_CALL;
    node->has_functions = tsi_node_is_tied(node);
    node->repeats_persist = false;
    node->needs_binding = (node->kind == TSI_NODE_MEMORY && node->memory.lease != NULL &&
                           node->memory.lease->placeholder_dtype != TESS_NONE) ||
                          (node->kind == TSI_NODE_SOURCE && node->source.seed_input != 0);
    for (int i = 0; i < node->operand_count; i++) {
        const struct tess_array *operand = node->operand[i];
        node->steps = operand->steps > node->steps ? operand->steps : node->steps;
        node->may_change = node->may_change || operand->may_change;
        node->has_functions = node->has_functions || operand->has_functions;
        node->needs_binding = node->needs_binding || operand->needs_binding;
        node->repeats_persist =
            node->repeats_persist || (operand->repeats_persist && !operand->kept);
        if (operand->burden.bytes > node->burden.bytes) {
            node->burden.bytes = operand->burden.bytes;
            node->burden.steps = operand->burden.steps;
        }
    }
}

// A node as `*draft` says, that is in no list yet; NULL when memory is out.
static struct tess_array *
new_node(struct tess_session *session, const struct tess_array *draft, const char *site)
{
    const size_t path_bytes = draft->kind == TSI_NODE_FILE ? strlen(draft->file.path) + 1 : 0;
    const size_t call_bytes =
        draft->kind == TSI_NODE_CALL ? draft->call.word_count * sizeof(int64_t) : 0;
    const size_t operand_bytes = (size_t)draft->operand_count * sizeof(struct tess_array *);
    bool is_cell = false;
    struct tess_array *node = tsi_cells_take(
        &session->cells, sizeof *node + operand_bytes + path_bytes + call_bytes, &is_cell);
    if (node == NULL) {
        return NULL;
    }
    *node = *draft;
    node->session = session;
    node->is_cell = is_cell;
    if (!keep_bounds(node)) {
        tsi_cells_give(&session->cells, node, is_cell);
        return NULL;
    }
    struct tess_array **operands = tsi_node_operands(node);
    void *rest = operands + draft->operand_count;
    for (int i = 0; i < draft->operand_count; i++) {
        operands[i] = draft->operand[i];
    }
    node->operand = operands;
    if (path_bytes > 0) {
        node->file.path = memcpy(rest, draft->file.path, path_bytes);
    }
    if (call_bytes > 0) {
        node->call.words = memcpy(rest, draft->call.words, call_bytes);
    }
    node->status = TESS_OK;
    node->scope_entry = 0;
    node->error = "";
    node->site = site != NULL ? site : "";
    node->id = session->next_id;
    node->serial = atomic_fetch_add_explicit(&next_serial, 1, memory_order_relaxed);
    node->kept = false;
    node->is_cached = false;
    node->kept_job = 0;
    node->counted_at = 0;
    node->premises = NULL;
    node->marks = (struct tsi_node_marks){.built_in = session->iterations.round,
                                          .used_in = session->iterations.round,
                                          .begun_in = session->iterations.round};
    node->takes = false;
    node->is_listed = false;
    node->winds = winds(node);
    inherit(node);
    return node;
}

// Makes a new node a part of its session. Returns it, or a failed array.
static struct tess_array *
enter(struct tess_array *node)
{
    enlist(node);
    tsi_owner_link(node);
    node->session->next_id++;
    if (!tsi_premise_inherit(node)) {
        tsi_intern_remove(node->session, node);
        return tsi_node_fail(node->session, TESS_ENOMEM, node->name, "out of memory");
    }
    return node;
}

static struct tess_array *
make(struct tess_session *session, const struct tess_array *draft, const char *site)
{
    uint64_t hash = 0;
    struct tess_array *equal = tsi_intern_find(session, draft, &hash);
    if (equal != NULL) {
        return equal;
    }
    struct tess_array *node = new_node(session, draft, site);
    if (node != NULL) {
        node->hash = hash;
    }
    if (node == NULL || !tsi_intern_put(session, node)) {
        if (node != NULL) {
            tsi_node_free(node);
        }
        return tsi_node_fail(session, TESS_ENOMEM, draft->name, "out of memory");
    }
    return enter(node);
}

struct tess_array *
tsi_node_make(struct tess_session *session, const struct tess_array *draft)
{
    struct tess_array *failed =
        tsi_node_too_large(session, &draft->grid, draft->dtype, draft->name);
    if (failed != NULL) {
        return failed;
    }
    if (draft->dtype < TESS_DTYPE_COUNT || draft->kind == TSI_NODE_VIEW ||
        draft->kind == TSI_NODE_SELECTION) {
        struct tess_array *node = make(session, draft, tsi_site_now());
        if (node->status == TESS_OK) {
            tsi_iteration_note(node);
        }
        return node;
    }
    return tsi_complex_is(draft) ? tsi_complex_make(session, draft) : tsi_half_make(session, draft);
}

struct tess_array *
tsi_node_make_for(const struct tess_array *origin, const struct tess_array *draft)
{
    return make(origin->session, draft, origin->site);
}

struct tess_array *
tsi_node_make_unique(struct tess_session *session, const struct tess_array *draft, const char *site)
{
    struct tess_array *node = new_node(session, draft, site);
    if (node == NULL) {
        return tsi_node_fail(session, TESS_ENOMEM, draft->name, "out of memory");
    }
    return enter(node);
}

struct tess_array *
tsi_node_alias(struct tess_array *x)
{
    const struct tess_array draft = {.name = "persist",
                                     .kind = TSI_NODE_VIEW,
                                     .dtype = x->dtype,
                                     .grid = x->grid,
                                     .operand_count = 1,
                                     .operand = &x,
                                     .view = tsi_view_identity(x->grid.ndim)};
    return tsi_node_make_unique(x->session, &draft, tsi_site_now());
}

void
tsi_node_become(struct tess_array *node, struct tess_array *same)
{
    struct tess_array *stored = tsi_half_stored(same);
    tsi_intern_remove(node->session, node);
    node->view = stored != same ? same->view : tsi_view_identity(same->grid.ndim);
    node->winds = true;
    node->steps = same->steps;
    node->may_change = same->may_change;
    node->has_functions = same->has_functions;
    node->needs_binding = same->needs_binding;
    memcpy(node->grid.axis, same->grid.axis, sizeof node->grid.axis);
    (void)keep_bounds(node); // which are shared, so it takes no memory
    __atomic_store_n(&node->kind, TSI_NODE_VIEW, __ATOMIC_RELEASE);
    tsi_owner_relink(node, stored);
}

void
tsi_node_free(struct tess_array *node)
{
    if (node->session->chunk_lists.count > 0) {
        tsi_chunk_lists_drop(node);
    }
    drop_bounds(node, node->grid.ndim);
    tsi_cells_give(&node->session->cells, node, node->is_cell);
}

int64_t
tsi_node_count(const struct tess_array *x)
{
    return tsi_grid_element_count(&x->grid);
}
