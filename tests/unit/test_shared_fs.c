// SPDX-License-Identifier: Apache-2.0
//
// The layer for shared file systems, and the readers that use it, on a model of the caches of NFS.
// tests/nfs has the same cases on the real thing.

#include "engine/base/shared_fs.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "engine/base/clock.h"
#include "engine/base/file_state.h"
#include "engine/base/file_version.h"
#include "engine/net/private_file.h"
#include "engine/storage/backend/disk.h"
#include "tessera.h"
#include "tests/support/cached_fs.h"
#include "tests/support/directory.h"

enum { ROWS = 4, COLUMNS = 16 };

static tess_session *session;

static void
begin(uint32_t type)
{
    test_root_make();
    cr_assert_eq(chdir(test_root), 0);
    session = tess_session_open(NULL);
    cached_fs_mount(type);
}

static void
end(void)
{
    tess_session_close(session);
    test_root_remove();
}

TestSuite(shared_fs, .fini = end);

// The functions that change files play another host.
static void
put(const char *path, const char *text, const void *data, size_t bytes)
{
    FILE *file = fopen(path, "wb");
    cr_assert(file != NULL && fputs(text, file) >= 0, "%s", path);
    cr_assert((bytes == 0 || fwrite(data, bytes, 1, file) == 1) && fclose(file) == 0);
}

static void
put_folder(const char *path)
{
    cr_assert_eq(mkdir(path, 0700), 0);
}

static void
put_link(const char *target, const char *path)
{
    cr_assert(symlink(target, "new-link") == 0 && rename("new-link", path) == 0);
}

static void
put_npy(const char *path, double value)
{
    char header[128] = "\x93NUMPY\1\0\x76\0";
    double contents[sizeof header / sizeof(double) + 1];
    sprintf(header + 10, "%-117s", "{'descr': '<f8', 'fortran_order': False, 'shape': (1,), }");
    header[sizeof header - 1] = '\n';
    memcpy(contents, header, sizeof header);
    contents[sizeof header / sizeof(double)] = value;
    put(path, "", contents, sizeof contents);
}

// An array of ROWS × COLUMNS chunks of one element, which has none yet.
static void
put_zarr(const char *path)
{
    char name[64];
    put_folder(path);
    snprintf(name, sizeof name, "%s/.zarray", path);
    put(name,
        "{\"zarr_format\": 2, \"shape\": [4, 16], \"chunks\": [1, 1], \"dtype\": \"<f8\", "
        "\"compressor\": null, \"filters\": null, \"fill_value\": 0, \"order\": \"C\", "
        "\"dimension_separator\": \"/\"}",
        NULL, 0);
    for (int row = 0; row < ROWS; row++) {
        snprintf(name, sizeof name, "%s/%d", path, row);
        put_folder(name);
    }
}

static void
put_column(const char *path, int column, double value)
{
    for (int row = 0; row < ROWS; row++) {
        char name[64];
        snprintf(name, sizeof name, "%s/%d/%d", path, row, column);
        put(name, "", &value, sizeof value);
    }
}

static double
sum_of(tess_array *x)
{
    double sum = 0;
    cr_assert_eq(tess_compute(tess_sum(x, TESS_AXES_ALL), &sum, sizeof sum), TESS_OK, "%s",
                 tess_session_error(session));
    return sum;
}

static tess_array *
open_zarr(const char *path)
{
    return tess_open(session, path, NULL, NULL);
}

static off_t
size_by(int (*look)(int, const char *, struct stat *, int), const char *path)
{
    struct stat info;
    return look(AT_FDCWD, path, &info, 0) == 0 ? info.st_size : -1;
}

// The plain call shows that the model has cached the old answer.
static void
expect_sizes(const char *path, off_t cached, off_t current)
{
    cr_assert_eq(size_by(fstatat, path), cached);
    cr_assert_eq(size_by(tsi_shared_fs_stat, path), current);
}

Test(shared_fs, a_cached_absence_is_not_trusted)
{
    begin(CACHED_FS_NFS);
    expect_sizes("a/b/file", -1, -1);
    put_folder("a");
    put_folder("a/b");
    expect_sizes("a/b/file", -1, -1);
    put("a/b/file", "1", NULL, 0);
    expect_sizes("a/b/file", -1, 1);
}

Test(shared_fs, no_cached_name_on_the_path_is_trusted)
{
    struct stat info;
    begin(CACHED_FS_NFS);
    put_folder("a");
    put("a/file", "1", NULL, 0);
    expect_sizes("a/file", 1, 1);
    cr_assert_eq(rename("a", "old"), 0);
    put_folder("a");
    put("a/file", "22", NULL, 0);
    cr_assert_eq(size_by(fstatat, "a/file"), 1);
    const int file = tsi_shared_fs_open(AT_FDCWD, "a/file", O_RDONLY, 0, &info);
    cr_assert(file >= 0 && info.st_size == 2 && close(file) == 0);
}

Test(shared_fs, links_and_their_targets_are_looked_up_again)
{
    begin(CACHED_FS_NFS);
    put_folder("data");
    put_folder("links");
    put("data/one", "1", NULL, 0);
    put_link("../data/one", "links/latest");
    expect_sizes("links/latest", 1, 1);
    put_link("../data/two", "links/latest");
    expect_sizes("links/latest", 1, -1);
    put("data/two", "22", NULL, 0);
    expect_sizes("links/latest", -1, 2);
}

Test(shared_fs, a_refresh_serves_plain_calls)
{
    begin(CACHED_FS_NFS);
    put_folder("a");
    put("a/old", "1", NULL, 0);
    cr_assert(size_by(fstatat, "a/old") == 1 && size_by(fstatat, "a/new") == -1);
    put("a/old", "22", NULL, 0);
    put("a/new", "333", NULL, 0);
    tsi_shared_fs_refresh(AT_FDCWD, "a/old");
    cr_assert(size_by(fstatat, "a/old") == 2 && size_by(fstatat, "a/new") == 3);
}

Test(shared_fs, a_connection_file_is_found_when_it_appears)
{
    struct tsi_private_file file;
    begin(CACHED_FS_NFS);
    cr_assert(tsi_private_file_read(&file, "cluster.json", NULL) != TESS_OK && file.is_absent);
    put("cluster.json", "{}", NULL, 0);
    cr_assert_eq(tsi_private_file_read(&file, "cluster.json", NULL), TESS_OK);
    tsi_private_file_free(&file);
}

Test(shared_fs, chunks_that_were_missing_are_found_later)
{
    begin(CACHED_FS_NFS);
    put_zarr("a.zarr");
    tess_array *x = open_zarr("a.zarr");
    for (int column = 0; column < 3; column++) {
        cr_assert_eq(sum_of(x), ROWS * column);
        put_column("a.zarr", column, 1);
    }
}

Test(shared_fs, a_store_that_took_the_name_of_another_is_read)
{
    double sum = 0;
    begin(CACHED_FS_NFS);
    put_zarr("a.zarr");
    put_column("a.zarr", 0, 1);
    tess_array *old = open_zarr("a.zarr");
    cr_assert_eq(sum_of(old), ROWS);
    cr_assert_eq(rename("a.zarr", "old.zarr"), 0);
    put_zarr("a.zarr");
    put_column("a.zarr", 0, 2);
    cr_assert_eq(tess_compute(tess_max(old, TESS_AXES_ALL), &sum, sizeof sum), TESS_EFORMAT);
    cr_assert_eq(sum_of(open_zarr("a.zarr")), 2 * ROWS);
}

Test(shared_fs, an_npy_file_that_is_replaced_in_a_loop_is_read_anew)
{
    begin(CACHED_FS_NFS);
    for (int step = 1; step <= 3; step++) {
        put_npy("new.npy", step);
        cr_assert_eq(rename("new.npy", "a.npy"), 0);
        cr_assert_eq(sum_of(tess_load_npy(session, "a.npy", TESS_CHUNKS(1))), step);
    }
}

Test(shared_fs, a_mapping_does_not_hide_an_edit)
{
    double sum = 0;
    begin(CACHED_FS_NFS);
    put_npy("a.npy", 1);
    tess_array *x = tess_load_npy(session, "a.npy", TESS_CHUNKS(1));
    cr_assert_eq(sum_of(x), 1);
    put_npy("a.npy", 2);
    cr_assert_eq(utimensat(AT_FDCWD, "a.npy", (struct timespec[]){{1, 0}, {1, 0}}, 0), 0);
    cr_assert_eq(tess_compute(tess_max(x, TESS_AXES_ALL), &sum, sizeof sum), TESS_EFORMAT);
}

Test(shared_fs, a_change_during_a_read_is_noticed)
{
    struct tsi_disk_file file;
    begin(CACHED_FS_NFS);
    put("file", "1", NULL, 0);
    cr_assert_eq(tsi_disk_open((struct tsi_access){0}, "file", &file, NULL), TESS_OK);
    const struct tsi_file_state state = tsi_disk_state(&file);
    cr_assert_eq(tsi_disk_check(&file, &state, NULL), TESS_OK);
    put("file", "22", NULL, 0);
    cr_assert_eq(tsi_disk_check(&file, &state, NULL), TESS_EFORMAT);
    tsi_disk_close(&file);
}

Test(shared_fs, a_job_fetches_each_directory_once)
{
    begin(CACHED_FS_NFS);
    put_zarr("a.zarr");
    put_column("a.zarr", 0, 1);
    tess_array *x = open_zarr("a.zarr");
    cached_fs_fetches = 0;
    cr_assert_eq(sum_of(x), ROWS);
    // The path has four directories. Two threads may both fetch one.
    cr_assert(cached_fs_fetches >= 4 + ROWS && cached_fs_fetches < ROWS * COLUMNS / 2, "%d",
              cached_fs_fetches);
}

Test(shared_fs, a_local_disk_pays_nothing)
{
    struct tsi_disk_file file;
    begin(CACHED_FS_EXT4);
    put_zarr("a.zarr");
    put_column("a.zarr", 0, 1);
    put_npy("a.npy", 1);
    cr_assert_eq(sum_of(open_zarr("a.zarr")), ROWS);
    cr_assert_eq(sum_of(tess_load_npy(session, "a.npy", TESS_CHUNKS(1))), 1);
    cr_assert_eq(cached_fs_fetches, 0);

    cached_fs_calls = 0;
    cr_assert(tsi_disk_find((struct tsi_access){0}, AT_FDCWD, "a.zarr/0/0", &file, NULL) ==
              TESS_OK);
    tsi_disk_close(&file);
    cr_assert_eq(cached_fs_calls, 2, "it is opened and measured");
    cr_assert(tsi_disk_find((struct tsi_access){0}, AT_FDCWD, "a.zarr/0/1", &file, NULL) ==
              TESS_OK);
    cr_assert_eq(cached_fs_calls, 2 + 3, "an absent file is told from a broken link");
}

// A file as some host reports it. Its times are `age_s` before the present.
static struct stat
file_of(ino_t inode, int64_t age_s)
{
    const struct timespec time = {(time_t)(tsi_clock_wall_ns() / TSI_SECOND) - age_s, 7};
    return (struct stat){.st_ino = inode, .st_size = 8, .st_mtim = time, .st_ctim = time};
}

static bool
is_accepted(const struct stat *then, enum tsi_fs_kind there, const struct stat *now,
            enum tsi_fs_kind here, int64_t lead_s)
{
    struct tsi_file_state state = tsi_file_state_on(then, there);
    state.host ^= 1; // it comes from another host
    return tsi_file_state_is_copy(&state, now,
                                  (struct tsi_file_place){"/", here, lead_s * (int64_t)TSI_SECOND});
}

Test(shared_fs, an_older_file_is_a_copy_only_if_the_client_has_its_own)
{
    begin(CACHED_FS_EXT4);
    const struct stat opened = file_of(1, 100);
    const struct stat other = file_of(2, 50);
    const struct stat edited = file_of(1, -5);
    struct stat renumbered = opened;
    renumbered.st_ino = 3;
    cr_assert(is_accepted(&opened, TSI_FS_LOCAL, &other, TSI_FS_LOCAL, 0));
    cr_assert_not(is_accepted(&opened, TSI_FS_SHARED, &other, TSI_FS_SHARED, 0));
    cr_assert(is_accepted(&opened, TSI_FS_LOCAL, &other, TSI_FS_SHARED, 0), "a laptop has a copy");
    cr_assert_not(is_accepted(&opened, TSI_FS_LOCAL, &edited, TSI_FS_SHARED, 60));
    cr_assert_not(is_accepted(&opened, TSI_FS_SHARED, &other, TSI_FS_LOCAL, 0));
    cr_assert_not(is_accepted(&opened, TSI_FS_RENUMBERING, &other, TSI_FS_RENUMBERING, 0));
    cr_assert(is_accepted(&opened, TSI_FS_RENUMBERING, &renumbered, TSI_FS_RENUMBERING, 0));
    cr_assert(is_accepted(&opened, TSI_FS_SHARED, &opened, TSI_FS_LOCAL, 0));
}

Test(shared_fs, a_copy_is_judged_by_the_clock_of_its_own_host)
{
    begin(CACHED_FS_EXT4);
    const struct stat opened = file_of(1, 1000);
    const struct stat older = file_of(2, -50);
    const struct stat edited = file_of(2, 50);
    cr_assert(is_accepted(&opened, TSI_FS_LOCAL, &older, TSI_FS_LOCAL, 60));
    cr_assert_not(is_accepted(&opened, TSI_FS_LOCAL, &edited, TSI_FS_LOCAL, -60));
}

Test(shared_fs, a_server_and_its_clients_agree_on_a_directory)
{
    begin(CACHED_FS_EXT4);
    const struct stat born = {.st_ino = 1, .st_ctim = {1000, 7}};
    const struct stat unborn = {.st_ino = 1};
    cr_assert(is_accepted(&born, TSI_FS_LOCAL, &unborn, TSI_FS_SHARED, 0));
    cr_assert(is_accepted(&unborn, TSI_FS_SHARED, &born, TSI_FS_LOCAL, 0));
    cr_assert_not(
        is_accepted(&unborn, TSI_FS_SHARED, &(struct stat){.st_ino = 2}, TSI_FS_SHARED, 0));
}

Test(shared_fs, only_the_server_tells_that_its_clock_has_moved_on)
{
    begin(CACHED_FS_NFS);
    const struct stat first = file_of(1, 100);
    const struct stat later = file_of(2, 90);
    cr_assert_not(tsi_file_version_is_settled(tsi_file_version_of(&first), true));
    cr_assert_not(tsi_file_version_is_settled(tsi_file_version_of(&later), true));
    cr_assert(tsi_file_version_is_settled(tsi_file_version_of(&first), true));
}
