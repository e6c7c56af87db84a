// SPDX-License-Identifier: Apache-2.0
//
// Einstein's convention: subscripts become terms, of which two at a time are multiplied. The axes
// that an ellipsis stands for get the labels 1, 2, … from the last, which no letter has.

#include <inttypes.h>
#include <math.h>
#include <string.h>

#include "engine/ops/linalg/term.h"

struct sum {
    const char *subscripts;
    struct tsi_term terms[TESS_INPUTS_MAX];
    int count;
    char output[TSI_TERM_LABELS];
    int64_t size[TSI_TERM_LABELS];
    int uses[TSI_TERM_LABELS];
};

// The subscripts of one array.
struct word {
    char letters[TESS_NDIM_MAX];
    int count;
    int ellipsis; // the letters before it, or −1
};

static tess_array *
fail_subscripts(const struct sum *sum, const char *problem)
{
    return TSI_ARRAY_FAIL(sum->terms[0].x, TESS_EINVAL, "\"%.200s\": %s", sum->subscripts, problem);
}

// Returns where the word ends.
static const char *
read_word(const char *at, struct word *word)
{
    *word = (struct word){.ellipsis = -1};
    for (;; at++) {
        if (((*at >= 'a' && *at <= 'z') || (*at >= 'A' && *at <= 'Z')) &&
            word->count < TESS_NDIM_MAX) {
            word->letters[word->count++] = *at;
        } else if (word->ellipsis < 0 && strncmp(at, "...", 3) == 0) {
            word->ellipsis = word->count;
            at += 2;
        } else if (*at != ' ') {
            return at;
        }
    }
}

// False if the word cannot have `hidden` axes beside its letters.
static bool
spell_out(const struct word *word, int hidden, char *labels)
{
    for (int i = 0; i <= word->count; i++) {
        while (i == word->ellipsis && hidden > 0) {
            *labels++ = (char)hidden--;
        }
        *labels++ = (char)(i < word->count ? word->letters[i] : 0);
    }
    return hidden == 0;
}

static tess_array *
note_sizes(struct sum *sum, int index)
{
    const struct tsi_term *term = &sum->terms[index];
    for (int a = 0; a < term->x->grid.ndim; a++) {
        const int label = (unsigned char)term->labels[a];
        const int64_t size = term->x->grid.axis[a].size;
        const int first = (int)(strchr(term->labels, label) - term->labels);
        const int64_t known = first < a              ? term->x->grid.axis[first].size
                              : sum->uses[label] > 0 ? sum->size[label]
                                                     : size;
        if (size != known && (first < a || (size != 1 && known != 1))) {
            return TSI_ARRAY_FAIL(term->x, TESS_ESHAPE,
                                  "\"%.200s\": axis %d of operand %d has %" PRId64
                                  " elements, another of its name %" PRId64,
                                  sum->subscripts, a, index, size, known);
        }
        if (sum->uses[label]++ == 0 || size != 1) {
            sum->size[label] = size;
        }
    }
    return NULL;
}

// Without an arrow the result has the ellipsis, then in their order the letters that occur once.
static tess_array *
read_output(struct sum *sum, const char *at)
{
    struct word word = {.ellipsis = 0};
    const bool has_arrow = strncmp(at, "->", 2) == 0;
    int hidden = 0;
    while (sum->uses[hidden + 1] > 0) {
        hidden++;
    }
    at = has_arrow ? read_word(at + 2, &word) : at;
    if (*at != '\0') {
        return fail_subscripts(sum, *at == ','
                                        ? "more terms than operands"
                                        : "a term must have at most 16 letters and one \"...\"");
    }
    if (!spell_out(&word, hidden, sum->output)) {
        return fail_subscripts(sum, "the result lacks the \"...\" of the operands");
    }
    for (int label = 'A'; label <= 'z' && !has_arrow; label++) {
        if (sum->uses[label] == 1) {
            tsi_term_add(sum->output, (char)label);
        }
    }
    for (const char *label = sum->output; *label != '\0'; label++) {
        if (sum->uses[(int)*label] == 0 || tsi_term_has(label + 1, *label)) {
            return fail_subscripts(sum, "an output subscript is repeated or appears in no operand");
        }
    }
    return NULL;
}

// A failed array, or NULL, as those above.
static tess_array *
read_subscripts(struct sum *sum)
{
    const char *at = sum->subscripts;
    for (int i = 0; i < sum->count; i++) {
        struct tsi_term *term = &sum->terms[i];
        struct word word;
        if (i > 0 && *at++ != ',') {
            return fail_subscripts(sum, "fewer terms than operands");
        }
        at = read_word(at, &word);
        if (!spell_out(&word, term->x->grid.ndim - word.count, term->labels)) {
            return TSI_ARRAY_FAIL(term->x, TESS_EINVAL,
                                  "\"%.200s\": %d letters for the %d axes of operand %d",
                                  sum->subscripts, word.count, term->x->grid.ndim, i);
        }
        tess_array *bad = note_sizes(sum, i);
        if (bad != NULL) {
            return bad;
        }
    }
    return read_output(sum, at);
}

// The term with each label once, and without the axes along which it is repeated.
static struct tsi_term
simplify(const struct sum *sum, struct tsi_term term, tess_dtype dtype)
{
    struct tsi_term simple = {NULL, ""};
    tess_axes repeated = TESS_AXES_NONE;
    term = tsi_term_reduce(term, term.labels);
    for (int a = 0; a < term.x->grid.ndim; a++) {
        if (term.x->grid.axis[a].size == sum->size[(int)term.labels[a]]) {
            tsi_term_add(simple.labels, term.labels[a]);
        } else {
            repeated |= TESS_AXIS(a);
        }
    }
    simple.x = tsi_term_cast(tess_squeeze(term.x, repeated), dtype);
    return simple;
}

// The labels of two terms that the result or another term has.
static void
find_kept(const struct sum *sum, const int pair[2], char kept[TSI_TERM_LABELS])
{
    kept[0] = '\0';
    for (int side = 0; side < 2; side++) {
        for (const char *label = sum->terms[pair[side]].labels; *label != '\0'; label++) {
            bool is_needed = tsi_term_has(sum->output, *label);
            for (int i = 0; i < sum->count && !is_needed; i++) {
                is_needed =
                    i != pair[0] && i != pair[1] && tsi_term_has(sum->terms[i].labels, *label);
            }
            if (is_needed) {
                tsi_term_add(kept, *label);
            }
        }
    }
}

static double
count_elements(const struct sum *sum, const char *labels)
{
    double count = 1;
    for (; *labels != '\0'; labels++) {
        count *= (double)sum->size[(int)*labels];
    }
    return count;
}

// The two terms whose product leaves the fewest elements in all.
static void
choose_pair(const struct sum *sum, int pair[2])
{
    double least = INFINITY;
    for (int i = 0; i < sum->count; i++) {
        for (int j = i + 1; j < sum->count; j++) {
            char kept[TSI_TERM_LABELS];
            find_kept(sum, (int[]){i, j}, kept);
            const double growth = count_elements(sum, kept) -
                                  count_elements(sum, sum->terms[i].labels) -
                                  count_elements(sum, sum->terms[j].labels);
            if (growth < least) {
                least = growth;
                pair[0] = i;
                pair[1] = j;
            }
        }
    }
}

static void
multiply_pair(struct sum *sum, const int pair[2])
{
    char kept[TSI_TERM_LABELS];
    find_kept(sum, pair, kept);
    const struct tsi_term product =
        tsi_term_multiply(sum->terms[pair[0]], sum->terms[pair[1]], kept);
    int left = 0;
    for (int i = 0; i < sum->count; i++) {
        if (i != pair[0] && i != pair[1]) {
            sum->terms[left++] = sum->terms[i];
        }
    }
    sum->terms[left] = product;
    sum->count = left + 1;
}

static bool
is_path(const int *path, int path_count, int count)
{
    bool is = path_count >= 0 && path_count % 2 == 0 && (path != NULL || path_count == 0);
    for (int i = 0; is && i < path_count; i++) {
        is = path[i] >= 0 && path[i] < count - i / 2 && path[i] != path[i ^ 1];
    }
    return is;
}

TSI_BUILD(einsum_ordered, const char *subscripts, tess_array *const *operands, int count,
          const int *path, int path_count)
{
    if (subscripts == NULL || count < 1 || count > TESS_INPUTS_MAX) {
        return TSI_ARRAY_FAIL(operands[0], TESS_EINVAL, "no subscripts, or more than %d operands",
                              TESS_INPUTS_MAX);
    }
    struct sum sum = {.subscripts = subscripts, .count = count};
    tess_dtype dtype = operands[0]->dtype;
    for (int i = 0; i < count; i++) {
        sum.terms[i].x = operands[i];
        dtype = tess_dtype_promote(dtype, operands[i]->dtype);
    }
    tess_array *bad = is_path(path, path_count, count)
                          ? read_subscripts(&sum)
                          : fail_subscripts(&sum, "a step of the path does not name two operands");
    if (bad != NULL) {
        return bad;
    }
    for (int i = 0; i < count; i++) {
        sum.terms[i] = simplify(&sum, sum.terms[i], dtype);
    }
    for (int at = 0; sum.count > 1; at += 2) {
        int chosen[2] = {0, 1};
        if (at >= path_count) {
            choose_pair(&sum, chosen);
        }
        multiply_pair(&sum, at < path_count ? &path[at] : chosen);
    }
    return tess_cast(tsi_term_arrange(tsi_term_reduce(sum.terms[0], sum.output), sum.output),
                     dtype);
}

tess_array *(tess_einsum)(const char *subscripts, tess_array *const *operands, int count)
{
    return tess_einsum_ordered(subscripts, operands, count, NULL, 0);
}
