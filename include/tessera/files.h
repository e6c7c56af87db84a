// SPDX-License-Identifier: Apache-2.0
//
// The headers and variables of many local NetCDF files, for programs that decide by themselves how
// the files belong together. Unlike series.h, these functions neither sort, compare nor decode.
//
//     tess_files *files;
//     if (tess_files_open(session, paths, count, NULL, &files) == TESS_OK) {
//         const tess_files_part part = {.struct_bytes = sizeof part, .name = "tas"};
//         tess_array *tas = tess_files_array(session, files, &part, TESS_CHUNKS_AUTO);
//         tess_files_close(files);
//     }

#ifndef TESSERA_FILES_H
#define TESSERA_FILES_H

#include "tessera/store.h"

TESS_BEGIN

// One group of each of several files. It does not belong to a session and keeps no file open, and
// its arrays stay valid after it is closed.
typedef struct tess_files tess_files;

// Reads the headers of `count` files on several threads. `group` is NULL for the root. A path that
// is not a readable NetCDF file with that group is no error, but has no entries. On failure, sets
// `*files` to NULL.
TESS_NODISCARD TESS_API tess_status tess_files_open(tess_session *session, const char *const *paths,
                                                    int64_t count, const char *group,
                                                    tess_files **files);

// Closes the files. Accepts NULL.
TESS_API void tess_files_close(tess_files *files);

// Returns the entry of the member `name` of file `index`, or that of its group if `name` is NULL.
// Returns NULL if there is none. The entry is owned by `files`. Members that differ in nothing but
// their elements have the same pointer. A variable has a refusal unless it holds plain real
// numbers.
TESS_API const tess_entry *tess_files_entry(const tess_files *files, int64_t index,
                                            const char *name);

// Returns a number that is equal for two of these entries if they have the same byte order and the
// same kinds of filters.
TESS_API uint64_t tess_files_codecs(const tess_entry *entry);

// A variable in some of the files.
typedef struct tess_files_part {
    size_t struct_bytes;
    const char *name;
    const int64_t *indices; // of the files, in the order of the result; NULL: all
    int64_t count;          // of `indices`
    int axis;               // of the result, along which the files follow each other
    // NULL, or for each of those files the number of times that it is repeated along `axis`, which
    // the variable then does not have itself.
    const int64_t *repeats;
    // An array fails if one of its files has changed, unless records or variables were appended. If
    // this is true, it reads the new elements after any other write in place too. In all cases, the
    // variable must keep its dtype, its dimensions and the attributes by which xarray decodes it.
    bool accepts_writes;
} tess_files_part;

// Returns the stored elements of a variable, joined along an axis. Any number of files forms a
// single operation in the plan. `chunks` applies to each file.
//
// Fails with TESS_EINVAL if a file lacks the variable, with TESS_EFORMAT if it has a refusal, with
// TESS_ESHAPE or TESS_EDTYPE if the files do not match, and with TESS_EAXIS.
TESS_API tess_array *tess_files_array(tess_session *session, const tess_files *files,
                                      const tess_files_part *part, tess_chunks chunks);

// Reads the stored elements of a variable now, on several threads of this process. `out` gets those
// of each file in turn, in C order, so the files need not match and `axis` and `repeats` do not
// apply. Fails as tess_files_array(), and with TESS_EINVAL unless the elements have `bytes` in all.
TESS_NODISCARD TESS_API tess_status tess_files_read(tess_session *session, const tess_files *files,
                                                    const tess_files_part *part, void *out,
                                                    size_t bytes);

TESS_END

#define tess_files_open(...) TESS_SITED_STATUS((tess_files_open)(__VA_ARGS__))
#define tess_files_array(...) TESS_SITED_ARRAY((tess_files_array)(__VA_ARGS__))
#define tess_files_read(...) TESS_SITED_STATUS((tess_files_read)(__VA_ARGS__))

#endif
