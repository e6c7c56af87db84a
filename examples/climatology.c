// SPDX-License-Identifier: Apache-2.0
//
// The mean of a NetCDF variable for each calendar month, written to Zarr with its coordinates.
//
//     climatology FILE.nc VARIABLE STORE.zarr
//
// In xarray this is ds[VARIABLE].groupby("time.month").mean(). The first dimension must be time,
// with units such as "days since 1990-01-01" in the Gregorian calendar. Missing values are skipped.
// The variable is read once, chunk by chunk, so it may be larger than memory.
// Link with -lm.

#define _POSIX_C_SOURCE 200809L

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <tessera.h>
#include <time.h>

enum { MONTHS = 12 };

struct job {
    tess_session *session;
    tess_dataset *file;
    const char *store;
};

static bool
succeeds(const struct job *job, tess_status status)
{
    if (status != TESS_OK) {
        fprintf(stderr, "%s\n", tess_session_error(job->session));
    }
    return status == TESS_OK;
}

// Reads the attributes of the time coordinate: a time t means `origin` + t * `unit` seconds.
static bool
read_units(const tess_entry *entry, double *origin, double *unit)
{
    const char *units = tess_entry_attribute_text(entry, "units", 0);
    const char *calendar = tess_entry_attribute_text(entry, "calendar", 0);
    char name[16];
    struct tm date = {0};
    // NOLINTNEXTLINE(cert-err34-c): the fields are too short to overflow
    if (units == NULL ||
        sscanf(units, "%15s since %4d-%2d-%2d%*[ T]%2d:%2d:%2d", name, &date.tm_year, &date.tm_mon,
               &date.tm_mday, &date.tm_hour, &date.tm_min, &date.tm_sec) < 4) {
        return false;
    }
    // The standard calendar is the Julian one until 1582.
    const bool is_standard =
        calendar == NULL || strcmp(calendar, "standard") == 0 || strcmp(calendar, "gregorian") == 0;
    const bool is_gregorian =
        is_standard ? date.tm_year > 1582 : strcmp(calendar, "proleptic_gregorian") == 0;
    date.tm_year -= 1900;
    date.tm_mon -= 1;
    *origin = (double)mktime(&date);
    *unit = strcmp(name, "days") == 0      ? 86400
            : strcmp(name, "hours") == 0   ? 3600
            : strcmp(name, "minutes") == 0 ? 60
            : strcmp(name, "seconds") == 0 ? 1
                                           : 0;
    return is_gregorian && *unit > 0;
}

// Fills `months` with the month of each time, from 0 to 11, or -1 where the time is missing.
static bool
read_months(const struct job *job, const char *name, int64_t *months, int64_t count)
{
    tess_entry *entry = NULL;
    double origin = 0.0;
    double unit = 0.0;
    bool ok = succeeds(job, tess_dataset_describe(job->session, job->file, name, &entry));
    if (ok && !read_units(entry, &origin, &unit)) {
        fprintf(stderr, "%s: the units or the calendar are not supported\n", name);
        ok = false;
    }
    tess_entry_free(entry);

    double *times = calloc((size_t)count, sizeof *times);
    tess_array *stored = tess_dataset_array(job->session, job->file, name, TESS_CHUNKS_AUTO);
    ok = ok && succeeds(job, tess_compute(tess_cast(stored, TESS_F64), times,
                                          (size_t)count * sizeof *times));
    for (int64_t i = 0; ok && i < count; i++) {
        const double seconds = floor(origin + times[i] * unit);
        struct tm date;
        months[i] = fabs(seconds) < 1e15 && gmtime_r(&(time_t){(time_t)seconds}, &date) != NULL
                        ? date.tm_mon
                        : -1;
    }
    free(times);
    return ok;
}

// Writes `x` with the attributes of `like`, which may be NULL.
static bool
store(const struct job *job, tess_array *x, const char *name, const tess_entry *like,
      const char *const *dimensions)
{
    const tess_store_options options = {.struct_bytes = sizeof options,
                                        .mode = TESS_STORE_REPLACE,
                                        .like = like,
                                        .dimensions = dimensions};
    return succeeds(job, tess_store(x, job->store, name, &options));
}

static bool
has_variable(const struct job *job, const char *name)
{
    tess_entry *root = NULL;
    bool has = false;
    if (name != NULL && tess_dataset_describe(job->session, job->file, NULL, &root) == TESS_OK) {
        for (int64_t i = 0; i < root->member_count; i++) {
            has = has || strcmp(root->members[i], name) == 0;
        }
    }
    tess_entry_free(root);
    return has;
}

static bool
copy_variable(const struct job *job, const char *name)
{
    tess_entry *entry = NULL;
    const bool ok = succeeds(job, tess_dataset_describe(job->session, job->file, name, &entry)) &&
                    store(job, tess_dataset_array(job->session, job->file, name, TESS_CHUNKS_AUTO),
                          name, entry, NULL);
    tess_entry_free(entry);
    return ok;
}

static bool
write_climatology(const struct job *job, const char *name, const tess_entry *variable)
{
    const int64_t count = variable->shape.size[0];
    if (variable->shape.ndim == 0 || variable->dimensions[0] == NULL || count == 0) {
        fprintf(stderr, "%s: its first dimension must be time\n", name);
        return false;
    }
    const char *dimensions[TESS_NDIM_MAX];
    memcpy(dimensions, variable->dimensions, sizeof dimensions);
    dimensions[0] = "month";

    int64_t *months = calloc((size_t)count, sizeof *months);
    bool ok = months != NULL && read_months(job, variable->dimensions[0], months, count);
    if (ok) {
        tess_array *x = tess_dataset_array(job->session, job->file, name, TESS_CHUNKS_AUTO);
        tess_array *means = tess_groupby_list(x, months, 0, MONTHS, TESS_STATISTIC_MEAN, true, 0.0);
        tess_array *numbers =
            tess_arange(job->session, 1, MONTHS + 1, 1, TESS_CHUNKS_NONE, TESS_I64);
        ok = store(job, means, name, variable, dimensions) &&
             store(job, numbers, "month", NULL, dimensions);
    }
    for (int axis = 1; ok && axis < variable->shape.ndim; axis++) {
        ok = !has_variable(job, dimensions[axis]) || copy_variable(job, dimensions[axis]);
    }
    free(months);
    return ok && succeeds(job, tess_consolidate(job->session, job->store));
}

int
main(int argc, char **argv)
{
    if (argc != 4) {
        fputs("usage: climatology FILE.nc VARIABLE STORE.zarr\n", stderr);
        return 2;
    }
    setenv("TZ", "UTC", 1); // for mktime()
    struct job job = {.session = tess_session_open(NULL), .store = argv[3]};
    // decode_cf applies scale_factor and add_offset, and turns missing values into NaN.
    const tess_open_options options = {.struct_bytes = sizeof options, .decode_cf = true};
    tess_entry *variable = NULL;
    const bool ok =
        succeeds(&job, tess_dataset_open(job.session, argv[1], &options, &job.file)) &&
        succeeds(&job, tess_dataset_describe(job.session, job.file, argv[2], &variable)) &&
        write_climatology(&job, argv[2], variable);
    tess_entry_free(variable);
    tess_dataset_close(job.file);
    tess_session_close(job.session);
    return !ok;
}
