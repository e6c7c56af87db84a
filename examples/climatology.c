// SPDX-License-Identifier: Apache-2.0
//
// Monthly anomalies of a variable in many NetCDF files, whose first dimension is time.
//
//     climatology VARIABLE OUTPUT.nc INPUT.nc...
//
// In xarray this is x.groupby("time.month") - x.groupby("time.month").mean().

#include <stdio.h>
#include <stdlib.h>
#include <tessera.h>

// These attributes of the first input are not true of the output.
static const char outdated[] = "{\"valid_range\": null, \"valid_min\": null, \"valid_max\": null,"
                               " \"actual_range\": null}";

static void
check(tess_session *session, tess_status status)
{
    if (status != TESS_OK) {
        fprintf(stderr, "%s\n", tess_session_error(session));
        exit(1);
    }
}

int
main(int argc, const char **argv)
{
    if (argc < 4) {
        fputs("usage: climatology VARIABLE OUTPUT.nc INPUT.nc...\n", stderr);
        return 2;
    }
    tess_session_options options = TESS_SESSION_OPTIONS_INIT;
    options.memory_limit_bytes = 160 << 20;
    tess_session *session = tess_session_open_with(NULL, &options);

    // The files are sorted by time and unpacked, and missing values become NaN.
    tess_series *in;
    tess_entry *variable, *time;
    check(session, tess_series_open(session, argv + 3, argc - 3, "time", NULL, &in));
    check(session, tess_dataset_describe(session, tess_series_first(in), argv[1], &variable));
    check(session, tess_dataset_describe(session, tess_series_first(in), "time", &time));
    const tess_chunks as_stored = {0};
    tess_array *x = tess_series_array(session, in, argv[1], as_stored);
    tess_array *times = tess_series_array(session, in, "time", as_stored);

    tess_array *months = tess_time_labels(times, tess_series_units(in), tess_series_calendar(in),
                                          TESS_PERIOD_MONTH, NULL);
    tess_array *means = tess_groupby(x, months, 0, 12, TESS_STATISTIC_MEAN, true, 0);
    check(session, tess_persist(means)); // read the files twice instead of holding them
    tess_array *anomalies = tess_subtract(x, tess_take(means, months, 0));

    // The output has the attributes, coordinates and compression of the input.
    tess_netcdf *out = tess_netcdf_new(session);
    tess_netcdf_add(out, argv[1], anomalies,
                    TESS_NETCDF(.like = variable, .attributes = outdated,
                                .deflate_level = variable->deflate_level,
                                .no_shuffle = !variable->has_shuffle));
    tess_netcdf_add(out, "time", times, TESS_NETCDF(.like = time, .attributes = outdated));
    tess_netcdf_join_coordinates(out, in); // such as the bounds of time and the names of stations
    check(session, tess_netcdf_save(out, argv[2]));

    tess_netcdf_free(out);
    tess_entry_free(time);
    tess_entry_free(variable);
    tess_series_close(in);
    tess_session_close(session);
    return 0;
}
