// SPDX-License-Identifier: Apache-2.0
//
// Many files as one array, in the order of their time coordinate.
//
//     const char *files[] = {"run/tas_*.nc"};
//     tess_series *series;
//     if (tess_series_open(session, files, 1, "time", NULL, &series) == TESS_OK) {
//         tess_array *tas = tess_series_array(session, series, "tas", TESS_CHUNKS_AUTO);
//         tess_array *times = tess_series_array(session, series, "time", TESS_CHUNKS_AUTO);
//         tess_series_close(series);
//     }
//
// The files may differ in format, chunks, packing and time units. Locations and errors are as in
// store.h, and times as in calendar.h. See docs/guide/time-series.md for a guide.

#ifndef TESSERA_SERIES_H
#define TESSERA_SERIES_H

#include "tessera/store.h"

TESS_BEGIN

// Datasets that follow each other in time. Like a dataset, a series does not belong to a session
// and keeps no file open, and its arrays stay valid after it is closed.
typedef struct tess_series tess_series;

// Opens `count` locations, reads their coordinate `time`, and sorts them by it. A path that does
// not exist is expanded as a shell pattern with `*`, `?` and `[…]`. The options are those of
// tess_dataset_open(), but `decode_cf` is always on, because each file may be packed differently.
//
// Fails with TESS_EIO if a pattern matches nothing, and with TESS_ESHAPE unless `time` has one
// named dimension. Fails with TESS_EINVAL if the times of a file are missing or do not increase, if
// files overlap in time, or if their calendars differ. On failure, sets `*series` to NULL.
TESS_NODISCARD TESS_API tess_status tess_series_open(tess_session *session,
                                                     const char *const *locations, int64_t count,
                                                     const char *time,
                                                     const tess_open_options *options,
                                                     tess_series **series);

// Closes a series. Accepts NULL.
TESS_API void tess_series_close(tess_series *series);

// Returns the variable `name` of all files, concatenated along the time dimension in the promoted
// dtype. `chunks` applies to each file. A variable without that dimension comes from the earliest
// file. Variables of times and their bounds have the units of the earliest file. If they have to be
// converted, they become float64, unless that file has int64 and all results are whole numbers.
//
// The coordinates of the variable are read from all files immediately, and so is a variable without
// the time dimension. Fails with TESS_ESHAPE if the files differ in the names or sizes of the other
// dimensions. Fails with TESS_EINVAL if they differ in a coordinate, or in the units, calendar or
// enumeration of the variable. The guide lists the lesser differences, which only log a warning.
TESS_API tess_array *tess_series_array(tess_session *session, const tess_series *series,
                                       const char *name, tess_chunks chunks);

// Returns the time units of the earliest file. The results of this and the next two functions are
// owned by the series, and are NULL for NULL.
TESS_API const char *tess_series_units(const tess_series *series);

// Returns the calendar of the files.
TESS_API const char *tess_series_calendar(const tess_series *series);

// Returns the earliest file, whose attributes and dimension names describe the series.
TESS_API const tess_dataset *tess_series_first(const tess_series *series);

TESS_END

#define tess_series_open(...) TESS_SITED_STATUS((tess_series_open)(__VA_ARGS__))
#define tess_series_array(...) TESS_SITED_ARRAY((tess_series_array)(__VA_ARGS__))

#endif
