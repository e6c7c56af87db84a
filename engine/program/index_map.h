// SPDX-License-Identifier: Apache-2.0
//
// Index maps: which chunks of a source a chunk of an operation reads, and which chunks of the
// operation read a chunk of the source, in closed form.
//
// An operation runs over the elements of its loop grid. For one of its inputs, loop index i touches
// on source axis a the elements
//
//     offset + stride·i[axis] + t     for 0 <= t < extent
//
// cut to the size of that source axis; with axis = −1, stride·i is left out. This one rule is all
// of
//
//     identity    axis a, offset 0, stride 1, extent 1, and equal grids
//     broadcast   axis −1, offset 0; or a loop axis that no source axis names
//     permute     another axis
//     slice       offset and stride (negative too); axis −1 for an index that dropped its axis
//     rechunk     as identity, but of other grids
//     tree        stride = extent = fan-in, over partial results of one element a chunk
//     contract    loop axes (…, i, j, k), of which one operand names (…, i, k), the other (…, k, j)
//     overlap     offset −h, extent 2h + 1
//
// A call may count chunks instead of elements on an axis (reads.h), or list them (chunk_list.h).
//
// A loop axis is named by at most one source axis. With extent 1 the map must stay inside the
// source, unless the loop is empty or a call or a JOIN of a tile program reads by it. The users of
// a chunk are the inverse of the dependencies: chunk c depends on chunk d if and only if d has the
// user c. Empty chunks depend on nothing and have no users.

#ifndef TSI_PROGRAM_INDEX_MAP_H
#define TSI_PROGRAM_INDEX_MAP_H

#include <stdint.h>

#include "engine/base/error.h"
#include "engine/base/grid.h"
#include "engine/base/reads.h"

struct tsi_index_map {
    int ndim; // axes of the source
    struct tsi_map_axis axis[TESS_NDIM_MAX];
};

// A set of chunks of one grid, stepped through in C order without allocation: a product of one
// range an axis, less the gaps in it. It lives on the stack and refers to the map and the grids
// that it was made of. Its fields belong to index_map.c, which leaves those of unused axes as they
// were.
struct tsi_chunk_set {
    const struct tsi_grid *grid; // the chunks are of this grid
    const struct tsi_index_map *map;
    bool done;
    bool of_deps;
    int ndim;      // axes to step through: of `grid`, or 0 for a set of one chunk
    uint32_t gaps; // one bit an axis of `grid` where the range has gaps
    // Users: the axes that a list names. There, `from` is the source chunk and `to` the source
    // axis.
    uint32_t listed;
    int64_t chunk; // the next one, and its place
    int64_t at[TESS_NDIM_MAX];
    int64_t low[TESS_NDIM_MAX]; // the range, both ends inclusive; `low` is in the set
    int64_t high[TESS_NDIM_MAX];
    int64_t
        from[TESS_NDIM_MAX];   // dependencies: the loop indices of the chunk on the loop axis that
    int64_t to[TESS_NDIM_MAX]; // the map names, first and end
};

// The identity over the axes of `grid`.
struct tsi_index_map tsi_index_map_identity(const struct tsi_grid *grid);

bool tsi_index_map_equal(const struct tsi_index_map *a, const struct tsi_index_map *b);

// Whether each axis of the source is that of the loop, index by index.
bool tsi_index_map_is_identity(const struct tsi_index_map *map);

// The chunks of `source` that chunk `chunk` of `loop` reads.
struct tsi_chunk_set tsi_index_map_deps(const struct tsi_index_map *map,
                                        const struct tsi_grid *loop, const struct tsi_grid *source,
                                        int64_t chunk);

// The chunks of `loop` that read chunk `chunk` of `source`.
struct tsi_chunk_set tsi_index_map_users(const struct tsi_index_map *map,
                                         const struct tsi_grid *loop, const struct tsi_grid *source,
                                         int64_t chunk);

// The next chunk of the set in `*chunk`, or false at its end. The chunks rise.
bool tsi_chunk_set_next(struct tsi_chunk_set *set, int64_t *chunk);

// Takes the next chunks, as many as are evenly spaced along one axis. Returns their number, which
// is 0 at the end of the set.
int64_t tsi_chunk_set_next_run(struct tsi_chunk_set *set, int64_t *first, int64_t *step);

// Leaves out the chunks of the set that come before `chunk`, without stepping through them.
void tsi_chunk_set_skip(struct tsi_chunk_set *set, int64_t chunk);

// How many chunks are left in the set. Closed form where the set has no gaps.
int64_t tsi_chunk_set_count(const struct tsi_chunk_set *set);

// Whether every chunk of the loop touches at most one chunk of source axis `source`, which `rule`
// is of; false if that is not plain.
bool tsi_map_axis_touches_one(const struct tsi_map_axis *rule, const struct tsi_grid *loop,
                              const struct tsi_axis *source);

// The elements of `source` that the task of a call at `place` of `loop` gets: the first in
// `*start`; returns how many.
int64_t tsi_map_axis_box(const struct tsi_map_axis *rule, const struct tsi_grid *loop,
                         const int64_t *place, const struct tsi_axis *source, int64_t *start);

// Gives a range of chunks of `source`, both ends inclusive, outside of which the whole loop reads
// none. Returns false if it reads none at all.
bool tsi_map_axis_reach(const struct tsi_map_axis *rule, const struct tsi_grid *loop,
                        const struct tsi_axis *source, int64_t *low, int64_t *high);

// Whether the map keeps the rules above for these grids; for maps that came from a peer. The
// message says which rule is broken.
tess_status tsi_index_map_validate(const struct tsi_index_map *map, const struct tsi_grid *loop,
                                   const struct tsi_grid *source, struct tsi_error *error);

// The same for an input of a call.
tess_status tsi_index_map_validate_call(const struct tsi_index_map *map,
                                        const struct tsi_grid *loop, const struct tsi_grid *source,
                                        struct tsi_error *error);

// The same for an input of a JOIN (tile.h).
tess_status tsi_index_map_validate_join(const struct tsi_index_map *map,
                                        const struct tsi_grid *loop, const struct tsi_grid *source,
                                        struct tsi_error *error);

// The name of the special case that the map is, as in the list above, for plans.
// What is several of them has the name of one; a contract is called a broadcast.
const char *tsi_index_map_name(const struct tsi_index_map *map, const struct tsi_grid *loop,
                               const struct tsi_grid *source);

#endif
