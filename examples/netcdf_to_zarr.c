// SPDX-License-Identifier: Apache-2.0
//
// Copies variables of a NetCDF file to Zarr, with attributes that xarray reads as it does the
// file's.
//
//     netcdf_to_zarr FILE STORE 2|3 packed|decoded VARIABLE...

#include <stdio.h>
#include <string.h>
#include <tessera.h>

static tess_status
copy(tess_session *session, const tess_dataset *file, const char *name, const char *store,
     int format)
{
    tess_entry *entry = NULL;
    tess_status status = tess_dataset_describe(session, file, name, &entry);
    if (status == TESS_OK) {
        const char *units = tess_entry_attribute_text(entry, "units", 0);
        printf("%s in %s\n", name, units != NULL ? units : "no units");
        const tess_store_options options = {.struct_bytes = sizeof options,
                                            .mode = TESS_STORE_REPLACE,
                                            .format = format,
                                            .like = entry};
        status = tess_store(tess_dataset_array(session, file, name, TESS_CHUNKS_AUTO), store, name,
                            &options);
    }
    tess_entry_free(entry);
    return status;
}

int
main(int argc, char **argv)
{
    if (argc < 6) {
        fputs("usage: netcdf_to_zarr FILE STORE 2|3 packed|decoded VARIABLE...\n", stderr);
        return 2;
    }
    tess_session *session = tess_session_open(NULL);
    const tess_open_options options = {.struct_bytes = sizeof options,
                                       .decode_cf = strcmp(argv[4], "decoded") == 0};
    tess_dataset *file = NULL;
    tess_status status = tess_dataset_open(session, argv[1], &options, &file);
    for (int i = 5; i < argc && status == TESS_OK; i++) {
        status = copy(session, file, argv[i], argv[2], strcmp(argv[3], "2") == 0 ? 2 : 3);
    }
    if (status != TESS_OK) {
        fprintf(stderr, "%s\n", tess_session_error(session));
    }
    tess_dataset_close(file);
    tess_session_close(session);
    return status != TESS_OK;
}
