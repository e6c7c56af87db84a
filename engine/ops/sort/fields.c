// SPDX-License-Identifier: Apache-2.0
//
// A line that no task holds is sorted in three steps whose sizes do not depend on its elements, as
// in Leighton's columnsort. So the plan is made beforehand, and no input is out of balance.
//
// 1. Each of its n *runs* is sorted and dealt out like cards to m *piles*.
// 2. Each pile is merged, or sorted in the same way if it is still too long.
// 3. Of the records below any value, each run gave all piles as many, or one more. So the record of
//    rank k lies within n of the height k / m, and a chunk of the result is the middle of a band
//    through all piles that is 2n higher than its own share.
//
// With piles few enough that the band is at most 1.5 runs, 1.5 GB are sorted by two exchanges, and
// two more take that 64 times as far at least.

#include "engine/ops/sort/fields.h"

#include "engine/base/saturate.h"
#include "engine/graph/dtypes/complex.h"

static void
add_field(struct tsi_fields *table, tess_array *x, int64_t flags)
{
    table->field[table->count] = x;
    table->flags[table->count++] = flags;
}

static void
add_parts(struct tsi_fields *table, tess_array *x, int64_t flags)
{
    add_field(table, tsi_complex_is(x) ? tess_real(x) : x, flags);
    if (tsi_complex_is(x)) {
        add_field(table, tess_imag(x), flags);
    }
}

void
tsi_fields_add_key(struct tsi_fields *table, tess_array *x, bool descending)
{
    const int64_t flags = TSI_ORDINAL_ONE_ZERO | (descending ? TSI_ORDINAL_FALLING : 0);
    if (tsi_complex_is(x)) {
        add_field(table, tess_isnan(x), flags);
    }
    add_parts(table, x, flags);
}

int
tsi_fields_add_values(struct tsi_fields *table, tess_array *x, bool descending)
{
    const int number = table->count;
    add_parts(table, x, descending ? TSI_ORDINAL_FALLING : 0);
    return number;
}

int64_t
tsi_fields_words(const struct tsi_fields *table)
{
    return table->count + table->has_index;
}

// An axis of `size` records, `step` in a chunk.
static struct tsi_axis
axis_of_records(int64_t size, int64_t step, int64_t words)
{
    return tsi_axis_regular(tsi_saturate_multiply_i64(size, words),
                            tsi_saturate_multiply_i64(step, words));
}

tess_array *
tsi_fields_pack(const struct tsi_fields *table, const struct tsi_grid *grid)
{
    struct tsi_call_input inputs[TESS_INPUTS_MAX];

    for (int f = 0; f < table->count; f++) {
        inputs[f] = tsi_step_cut(table->field[f], grid);
    }
    const tsi_records_pack_parameters parameters = {tsi_fields_words(table), table->flags,
                                                    table->count};
    struct tsi_grid packed = *grid;
    tsi_rule_records_pack(&parameters, &grid, &packed);
    const struct tsi_step pack = {&tsi_records_pack_descriptor, &parameters, .grid = &packed};
    return tsi_step_make(pack, inputs, table->count);
}

struct dealing {
    int64_t piles;  // 1: the line is sorted by one task
    int64_t height; // what a run gives to each
};

static struct dealing
choose_dealing(int64_t length, int64_t run)
{
    const int64_t runs = (length - 1) / run + 1;
    const int64_t piles = runs < run / (4 * runs) ? runs : run / (4 * runs);
    return runs == 1 ? (struct dealing){1, length}
                     : (struct dealing){piles, (length - 1) / (runs * piles) + 1};
}

// Cuts lines into runs, or leaves several whole ones to a task; `words` elements are a record.
static void
cut_runs(struct tsi_grid *grid, int64_t run, int64_t words)
{
    const int last = grid->ndim - 1;
    const int64_t length = grid->axis[last].size / words;
    const struct dealing dealing = choose_dealing(length, run);
    grid->axis[last] = axis_of_records(length, dealing.piles * dealing.height, words);
    tsi_chunking_fit(grid, tsi_chunking_axes(0, last), tsi_saturate_multiply_i64(run, words));
}

// What is sorted: records, or the elements of a single field, which are then never packed.
struct order {
    int64_t run;
    int64_t words;
    int64_t from; // the ranks that have to be in place
    int64_t to;
    bool is_unpacked;
    int64_t flags; // of that field
};

// The margins of a band lie within the neighbouring chunks, since the piles are few.
static tess_array *
collect(tess_array *piles, const struct tsi_grid *runs, tess_dtype dtype, struct order order)
{
    const int last = runs->ndim - 1;
    struct tsi_call_input band[3];
    for (int i = 0; i < 3; i++) {
        band[i] = tsi_call_chunks(piles);
        band[i].axis[last] = tsi_call_whole(piles).axis[last];
        band[i].axis[last + 1].axis = last;
    }
    band[1].axis[last + 1].offset = -1;
    band[2].axis[last + 1].offset = 1;
    const struct tsi_step step = {
        TSI_RUN(piles_collect, order.words, runs->axis[last].count, order.flags), .dtype = dtype,
        .grid = runs};
    return tsi_step_make(step, band, 3);
}

// `runs` is the grid of `records` after cut_runs().
static tess_array *
sort_runs(tess_array *records, const struct tsi_grid *runs, struct order order)
{
    if (records->status != TESS_OK) {
        return records;
    }
    const int last = runs->ndim - 1;
    const int64_t words = order.words;
    const int64_t length = runs->axis[last].size / words;
    const struct dealing dealing = choose_dealing(length, order.run);
    const struct tsi_call_input input = tsi_step_cut(records, runs);
    if (dealing.piles == 1) {
        const struct tsi_step values = {TSI_RUN(values_sort, order.flags), .grid = runs};
        const struct tsi_step packed = {TSI_RUN(records_sort, words, order.from, order.to),
                                        .grid = runs};
        return tsi_step_make(order.is_unpacked ? values : packed, &input, 1);
    }
    tess_array *bad = tsi_array_bad_ndim(records, 1, "sort");
    if (bad != NULL) {
        return bad;
    }
    struct tsi_grid bands =
        tsi_chunking_replace(runs, last, 0, tsi_axis_regular(dealing.piles, TESS_WHOLE_AXIS));
    bands.axis[last + 1] = axis_of_records((length - 1) / dealing.piles + 1, dealing.height, words);
    struct tsi_grid by_piles = bands;
    cut_runs(&by_piles, order.run, words);
    const struct tsi_step values = {TSI_RUN(values_deal, order.flags), .grid = &bands,
                                    .loop = runs};
    const struct tsi_step packed = {TSI_RUN(records_deal, words), .grid = &bands, .loop = runs};
    tess_array *piles =
        tsi_array_rechunk(tsi_step_make(order.is_unpacked ? values : packed, &input, 1), &by_piles);
    piles =
        by_piles.axis[last + 1].count == 1
            ? tsi_step_map((struct tsi_step){TSI_RUN(piles_merge, words, dealing.height)}, piles)
            : sort_runs(piles, &by_piles, (struct order){order.run, words, .to = INT64_MAX});
    return collect(tsi_array_rechunk(piles, &bands), runs, records->dtype, order);
}

// Records that one task sorts. A line that the caller has in one chunk stays so, within reason.
static int64_t
choose_run(const struct tsi_fields *table)
{
    const tess_array *x = table->field[0];
    const struct tsi_axis *line = &x->grid.axis[x->grid.ndim - 1];
    const int64_t run = tsi_chunking_elements(x, line->size, tsi_fields_words(table));
    return line->count == 1 && line->size > run && line->size <= 4 * run ? line->size : run;
}

tess_array *
tsi_fields_sort(const struct tsi_fields *table, int64_t from, int64_t to)
{
    if (table->field[0]->status != TESS_OK) {
        return table->field[0];
    }
    struct tsi_grid grid = table->field[0]->grid;
    const int64_t run = choose_run(table);
    cut_runs(&grid, run, 1);
    tess_array *records = tsi_fields_pack(table, &grid);
    return sort_runs(records, &records->grid,
                     (struct order){run, tsi_fields_words(table), from, .to = to});
}

tess_array *
tsi_fields_sort_values(tess_array *x, bool descending)
{
    if (x->status != TESS_OK) {
        return x;
    }
    struct tsi_fields table = {0};
    tsi_fields_add_values(&table, x, descending);
    struct order order = {choose_run(&table), 1, .is_unpacked = true, .flags = table.flags[0]};
    // If the chunks of `x` can serve as runs, the result needs no new cut.
    struct tsi_grid grid = x->grid;
    const struct tsi_axis *line = &x->grid.axis[grid.ndim - 1];
    const int64_t chunk = tsi_grid_chunk_elements_max(&grid);
    const bool keeps_chunks = chunk >= order.run && chunk <= 4 * order.run &&
                              tsi_grid_chunk_count(&grid) >= TSI_STEP_FANIN;
    if (keeps_chunks && line->count == 1) {
        order.run = chunk;
        return sort_runs(x, &grid, order);
    }
    if (keeps_chunks && chunk <= 2 * order.run && tsi_axis_chunk_size_max(line) == chunk) {
        order.run = chunk;
    }
    cut_runs(&grid, order.run, 1);
    return sort_runs(x, &grid, order);
}

tess_array *
tsi_fields_least(const struct tsi_fields *table, int64_t count)
{
    if (table->field[0]->status != TESS_OK) {
        return table->field[0];
    }
    struct tsi_grid grid = table->field[0]->grid;
    const int last = grid.ndim - 1;
    const int64_t words = tsi_fields_words(table);
    const int64_t run = choose_run(table);
    if (count > run / TSI_STEP_FANIN) {
        return tsi_fields_sort(table, 0, count);
    }
    const int64_t had = tsi_axis_chunk_size_max(&grid.axis[last]);
    tsi_chunking_cut(&grid, tsi_chunking_axes(last, 1),
                     ((count * TSI_STEP_FANIN - 1) / had + 1) * had);
    tsi_chunking_fit(&grid, UINT32_MAX, run);
    const struct tsi_call_input input = words == 1 ? tsi_step_cut(table->field[0], &grid)
                                                   : tsi_call_chunks(tsi_fields_pack(table, &grid));
    const struct tsi_step values = {TSI_RUN(values_least, table->flags[0]), .grid = &grid};
    const struct tsi_step least = {TSI_RUN(records_least, words), .grid = &grid};
    grid.axis[last] = axis_of_records(grid.axis[last].count * count, count, words);
    return tsi_step_tree(least, tsi_step_make(words == 1 ? values : least, &input, 1), last, 1);
}

static tess_array *
take_word(const struct tsi_fields *table, tess_array *records, int word, tess_dtype dtype)
{
    const int64_t flags = word < table->count ? table->flags[word] : 0;
    const struct tsi_step step = {TSI_RUN(records_field, tsi_fields_words(table), word, flags),
                                  .dtype = dtype};
    return tsi_step_map(step, records);
}

tess_array *
tsi_fields_values(const struct tsi_fields *table, tess_array *records, int number, tess_dtype dtype)
{
    const tess_dtype part = tsi_dtype_part(dtype);
    tess_array *real = take_word(table, records, number, part);
    return part == dtype ? real : tess_complex(real, take_word(table, records, number + 1, part));
}

tess_array *
tsi_fields_index(const struct tsi_fields *table, tess_array *records)
{
    return take_word(table, records, table->count, TESS_I64);
}

tess_array *
tsi_fields_arrange(tess_array *x, tess_array *key)
{
    struct tsi_fields table = {0};
    tsi_fields_add_key(&table, key, false);
    const int number = tsi_fields_add_values(&table, x, false);
    return tsi_fields_values(&table, tsi_fields_sort(&table, 0, INT64_MAX), number, x->dtype);
}
