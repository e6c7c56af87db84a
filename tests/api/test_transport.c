// SPDX-License-Identifier: Apache-2.0
//
// Expressions as words, where a test has to compute their checksum. Python's pickles test the rest.

#include "tests/support/api.h"

#include <string.h>

#include "engine/base/checksum.h"
#include "engine/base/vec.h"
#include "tessera/expression.h"

typedef TSI_VEC(int64_t) word_list;

static void
put(void *context, const int64_t *words, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        cr_assert(tsi_vec_push((word_list *)context, words[i]));
    }
}

static void
refuse_source(void *, tess_array *, void *)
{
    cr_assert_fail("the expression has no source");
}

// The last record ends with the number of its only operand, and the checksum follows it.
static tess_array *
read_with_operand(tess_session *session, word_list *words, int64_t operand)
{
    const size_t last = words->count - 1;
    words->items[last - 1] = operand;
    words->items[last] = (int64_t)tsi_checksum(words->items, last * sizeof *words->items);
    return tess_expression_read(session, words->items, (int64_t)words->count, NULL, 0, NULL);
}

Test(api_transport, an_operand_has_to_come_before_its_use)
{
    tess_session *session = open_embedded(1);
    word_list words = {0};
    tess_array *x =
        tess_sum(tess_arange(session, 0, 6, 1, TESS_CHUNKS(2), TESS_I64), TESS_AXES_ALL);
    cr_assert_eq(tess_expression_write(x, put, refuse_source, &words), TESS_OK);
    const int64_t operand = words.items[words.count - 2];
    cr_assert_eq(tess_array_status(read_with_operand(session, &words, operand)), TESS_OK);

    tess_array *own = read_with_operand(session, &words, operand + 1);
    tess_array *negative = read_with_operand(session, &words, -1);

    cr_assert_eq(tess_array_status(own), TESS_EFORMAT);
    cr_assert(strstr(tess_array_error(own), "an operand comes after its use") != NULL);
    cr_assert_eq(tess_array_status(negative), TESS_EFORMAT);
    tsi_vec_fini(&words);
    tess_session_close(session);
}
