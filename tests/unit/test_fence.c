// SPDX-License-Identifier: Apache-2.0
//
// A writer is suspended before each of its system calls in turn. Meanwhile its client ends the
// write or another writer takes its lock, and the writer then runs to its end. The files are read
// back with the C library alone.

#include <criterion/criterion.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <signal.h>
#include <string.h>
#include <sys/ptrace.h>
#include <sys/wait.h>
#include <unistd.h>

#include "engine/base/checksum.h"
#include "engine/storage/backend/hold.h"
#include "engine/storage/backend/tree.h"
#include "engine/storage/layout.h"
#include "engine/storage/npy/npy_draft.h"
#include "tests/support/directory.h"

enum { FENCE = 0x1235, OTHER_FENCE = 0x4567, TEXT_MAX = 256, STEPS_MIN = 5, STEPS_MAX = 500 };

TestSuite(fence, .init = test_root_make, .fini = test_root_remove, .timeout = 300);

// Starts `work` in a child, and stops that before its system call number `step`. Returns 0 if the
// child has ended before.
static pid_t
suspend_at(int step, bool (*work)(void))
{
    int state = 0;
    const pid_t child = fork();
    if (child == 0) {
        if (ptrace(PTRACE_TRACEME, 0, NULL, NULL) != 0 || raise(SIGSTOP) != 0) {
            _exit(errno);
        }
        _exit(work() ? 0 : 1);
    }
    cr_assert_eq(waitpid(child, &state, 0), child);
    if (WIFEXITED(state) && WEXITSTATUS(state) == ENOSYS) {
        cr_skip_test("an emulator of another processor has no ptrace()");
    }
    cr_assert(WIFSTOPPED(state), "cannot trace a child");
    for (int stops = 0; stops < 2 * step + 1; stops++) {
        cr_assert_eq(ptrace(PTRACE_SYSCALL, child, NULL, NULL), 0);
        cr_assert_eq(waitpid(child, &state, 0), child);
        if (!WIFSTOPPED(state)) {
            cr_assert(WIFEXITED(state) && WEXITSTATUS(state) == 0, "an undisturbed writer fails");
            return 0;
        }
    }
    return child;
}

// Returns whether the child's work has succeeded.
static bool
wake(pid_t child)
{
    int state = 0;
    cr_assert_eq(ptrace(PTRACE_DETACH, child, NULL, NULL), 0);
    cr_assert(waitpid(child, &state, 0) == child && WIFEXITED(state));
    return WEXITSTATUS(state) == 0;
}

static void
at_every_step(void (*arrange)(void), bool (*work)(void), void (*disturb)(pid_t child, int step))
{
    for (int step = 0; step < STEPS_MAX; step++) {
        tsi_tree_empty(test_root);
        arrange();
        const pid_t child = suspend_at(step, work);
        if (child == 0) {
            cr_assert_geq(step, STEPS_MIN);
            return;
        }
        disturb(child, step);
    }
    cr_assert(false, "the writer does not end");
}

static const char *
path_of(const char *name)
{
    static char path[TEXT_MAX];
    snprintf(path, sizeof path, "%s/%s", test_root, name);
    return path;
}

// Returns the number of bytes, which is 0 for a missing file.
static size_t
read_path(const char *path, char text[TEXT_MAX])
{
    FILE *file = fopen(path, "r");
    const size_t count = file != NULL ? fread(text, 1, TEXT_MAX - 1, file) : 0;
    text[count] = '\0';
    if (file != NULL) {
        fclose(file);
    }
    return count;
}

static void
write_in_place(const char *name, const char *text)
{
    FILE *file = fopen(path_of(name), "w");
    cr_assert(file != NULL && fputs(text, file) >= 0 && fclose(file) == 0);
}

static struct survey {
    uint64_t digest; // of all names and contents
    int hidden_count;
} surveyed;

static int
note_entry(const char *path, const struct stat *, int kind, struct FTW *place)
{
    char text[TEXT_MAX];
    const size_t count = kind == FTW_F ? read_path(path, text) : 0;
    surveyed.digest += tsi_checksum(path, strlen(path)) * (tsi_checksum(text, count) | 1);
    surveyed.hidden_count += path[place->base] == '.';
    return 0;
}

static struct survey
survey(void)
{
    surveyed = (struct survey){0};
    cr_assert_eq(nftw(test_root, note_entry, 8, FTW_PHYS), 0);
    return surveyed;
}

static void
open_fence(uint64_t number)
{
    char name[TSI_FENCE_NAME_MAX];
    cr_assert(tsi_fence_make(AT_FDCWD, 0, path_of(tsi_fence_name(name, number))));
}

static void
close_fence(uint64_t number)
{
    struct tsi_error error;
    const int root = open(test_root, O_RDONLY | O_DIRECTORY);
    cr_assert_eq(tsi_lease_close_fence(root, number, &error), TESS_OK, "%s", error.text);
    close(root);
}

static void
arrange_nothing(void)
{
    open_fence(FENCE);
}

static void
arrange_chunk(void)
{
    open_fence(FENCE);
    cr_assert(mkdir(path_of("c"), 0777) == 0 && mkdir(path_of("c/0"), 0777) == 0);
    write_in_place("c/0/0", "old");
}

static struct tsi_span
span_of(const char *text)
{
    return (struct tsi_span){(const unsigned char *)text, text != NULL ? strlen(text) : 0};
}

static bool
put(uint64_t fence, const char *key, const char *text)
{
    const struct tsi_location location = {.path = test_root, .fence = fence};
    struct tsi_objects objects = {.location = &location, .prefix = ""};
    const bool is_done = tsi_objects_open(&objects, NULL) == TESS_OK &&
                         tsi_objects_put(&objects, key, span_of(text), "", NULL) == TESS_OK;
    tsi_objects_close(&objects);
    return is_done;
}

// Adds a letter to the chunk, unless it has that letter. Without a letter, it deletes the chunk if
// that has only its old contents.
static tess_status
merge_once(struct tsi_hold *hold, const struct tsi_objects *objects, char letter)
{
    char text[TEXT_MAX + 1] = "";
    const tess_status status = tsi_hold_take(hold, objects, "c/0/0", true, NULL);
    if (status != TESS_OK) {
        return status;
    }
    const size_t count = read_path(path_of("c/0/0"), text);
    text[count] = strchr(text, letter) == NULL ? letter : '\0';
    return tsi_hold_put(hold, span_of(strcmp(text, "old") != 0 ? text : NULL), NULL);
}

static bool
merge(uint64_t fence, char letter)
{
    const struct tsi_location location = {.path = test_root, .fence = fence};
    struct tsi_objects objects = {.location = &location, .prefix = ""};
    struct tsi_hold hold = {0};
    tess_status status = tsi_objects_open(&objects, NULL) == TESS_OK ? TESS_RUNNING : TESS_EIO;
    while (status == TESS_RUNNING) {
        status = merge_once(&hold, &objects, letter);
        tsi_hold_give(&hold);
    }
    tsi_objects_close(&objects);
    return status == TESS_OK;
}

static bool
put_chunk(void)
{
    return put(FENCE, "c/0/0", "late");
}

static bool
delete_chunk(void)
{
    return put(FENCE, "c/0/0", NULL);
}

static bool
merge_a(void)
{
    return merge(FENCE, 'A');
}

static bool
merge_to_nothing(void)
{
    return merge(FENCE, '\0');
}

static void
end_the_write(pid_t child, int step)
{
    close_fence(FENCE);
    if (access(path_of("c/0"), F_OK) == 0) {
        write_in_place("c/0/0", "old");
    }
    const struct survey before = survey();
    (void)wake(child);
    cr_assert_eq(before.hidden_count, 0, "step %d leaves temporary files", step);
    cr_assert_eq(survey().digest, before.digest, "step %d changes the store", step);
}

Test(fence, a_late_writer_replaces_no_chunk)
{
    at_every_step(arrange_chunk, put_chunk, end_the_write);
}

Test(fence, a_late_writer_makes_no_directory)
{
    at_every_step(arrange_nothing, put_chunk, end_the_write);
}

Test(fence, a_late_writer_deletes_no_chunk)
{
    at_every_step(arrange_chunk, delete_chunk, end_the_write);
}

Test(fence, a_late_holder_of_a_lock_changes_nothing_and_leaves_no_lock)
{
    at_every_step(arrange_chunk, merge_a, end_the_write);
    at_every_step(arrange_nothing, merge_a, end_the_write);
    at_every_step(arrange_chunk, merge_to_nothing, end_the_write);
}

static void
put_neighbours(pid_t child, int step)
{
    char text[TEXT_MAX];
    const char *key = step % 2 == 0 ? "c/0/1" : "c/1/0";
    cr_assert(put(FENCE, key, "near"));
    cr_assert(wake(child), "step %d", step);
    close_fence(FENCE);
    read_path(path_of(key), text);
    cr_assert_str_eq(text, "near");
    read_path(path_of("c/0/0"), text);
    cr_assert_str_eq(text, "late");
    cr_assert_eq(survey().hidden_count, 0);
}

Test(fence, writers_that_make_the_same_directories_keep_both_chunks)
{
    at_every_step(arrange_nothing, put_chunk, put_neighbours);
}

// A second attempt of the same write breaks the lock at once, and so stands for any other writer.
static void
merge_b(pid_t child, int step)
{
    char text[TEXT_MAX];
    cr_assert(merge(FENCE, 'B'), "step %d", step);
    cr_assert(wake(child), "step %d", step);
    read_path(path_of("c/0/0"), text);
    cr_assert(strcmp(text, "oldAB") == 0 || strcmp(text, "oldBA") == 0, "step %d: %s", step, text);
    close_fence(FENCE);
    cr_assert_eq(survey().hidden_count, 0, "step %d", step);
}

Test(fence, a_holder_whose_lock_was_broken_starts_again)
{
    at_every_step(arrange_chunk, merge_a, merge_b);
}

static void
merge_b_before_deletion(pid_t child, int step)
{
    char text[TEXT_MAX];
    cr_assert(merge(FENCE, 'B') && wake(child), "step %d", step);
    read_path(path_of("c/0/0"), text);
    cr_assert(strcmp(text, "oldB") == 0 || strcmp(text, "B") == 0, "step %d: %s", step, text);
}

Test(fence, a_holder_whose_lock_was_broken_does_not_delete_the_next_change)
{
    at_every_step(arrange_chunk, merge_to_nothing, merge_b_before_deletion);
}

Test(fence, other_clients_and_embedded_writers_break_a_lock_after_its_term)
{
    const uint64_t fences[][2] = {{FENCE, OTHER_FENCE}, {FENCE, 0}, {0, FENCE}, {0, 0}};
    arrange_chunk();
    open_fence(OTHER_FENCE);
    for (size_t i = 0; i < sizeof fences / sizeof *fences; i++) {
        const struct tsi_location location = {.path = test_root, .fence = fences[i][0]};
        struct tsi_objects objects = {.location = &location, .prefix = ""};
        struct tsi_hold hold = {0};
        char text[TEXT_MAX];
        write_in_place("c/0/0", "old");
        cr_assert_eq(tsi_objects_open(&objects, NULL), TESS_OK);
        cr_assert_eq(tsi_hold_take(&hold, &objects, "c/0/0", true, NULL), TESS_OK);

        cr_assert(merge(fences[i][1], 'B'));

        cr_assert_eq(tsi_hold_put(&hold, span_of("oldA"), NULL), TESS_RUNNING);
        read_path(path_of("c/0/0"), text);
        cr_assert_str_eq(text, "oldB");
        tsi_hold_give(&hold);
        tsi_objects_close(&objects);
    }
}

// Such a recipe ends with the number of a marker, which is a file.
Test(fence, a_write_from_the_journal_of_an_earlier_release_has_no_fence)
{
    // As release 0.6.0 writes four bytes in one chunk. The texts are "", "" and the path.
    const int64_t integers[] = {1,    6, 1, 4,           0, 2, 0, -9223372031968057463,
                                0,    0, 0, 30064771331, 0, 0, 1, 4,
                                4,    0, 0, 0,           1, 0, 0, 0,
                                0,    0, 0, 0,           0, 0, 0, 0,
                                FENCE};
    char texts[TEXT_MAX] = "";
    const int count = snprintf(texts + 2, sizeof texts - 2, "%s", test_root);
    const tess_arguments arguments = {.integers = integers,
                                      .integer_count = sizeof integers / sizeof *integers,
                                      .bytes = texts,
                                      .byte_count = (size_t)count + 3};
    struct tsi_recipe old = {.source = &arguments};
    struct tsi_layout read = {0};
    struct tsi_objects objects = {.location = &read.location, .prefix = ""};
    char text[TEXT_MAX];
    write_in_place(".0000000000001235.partial", "");

    tsi_layout_pass(&old, &read);

    cr_assert(!old.has_failed && read.location.state.fingerprint == FENCE &&
              read.location.fence == 0);
    cr_assert(read.location.attempts == 3 && read.location.requests_max == 7 &&
              read.location.bypasses_proxy && !read.location.has_given_metadata);
    cr_assert(read.location.state.seen_ns == 0x123456789 && read.location.state.host == 0x56789 &&
              read.location.state.system == TSI_FS_SHARED);
    cr_assert_eq(tsi_objects_open(&objects, NULL), TESS_OK);
    cr_assert_eq(tsi_objects_put(&objects, "0", span_of("abcd"), "", NULL), TESS_OK);
    read_path(path_of("0"), text);
    cr_assert_str_eq(text, "abcd");
    tsi_objects_close(&objects);
}

static struct tsi_npy_draft draft;
static const tess_shape npy_shape = {1, {4}};

static void
arrange_draft(void)
{
    cr_assert_eq(tsi_npy_draft_make(&draft, path_of("a.npy"), true, NULL), TESS_OK);
}

static bool
write_npy_chunk(void)
{
    const struct tsi_npy_target target = {"", draft.temporary, TESS_U8, npy_shape, 1, NULL};
    return tsi_npy_write_chunk(&target, 0, &(int64_t){0}, npy_shape.size, "abcd", NULL) == TESS_OK;
}

// numpy.save() writes into the file that has the name, as this does afterwards.
static void
commit_and_overwrite(pid_t child, int step)
{
    char text[TEXT_MAX];
    struct tsi_error error;
    cr_assert(write_npy_chunk());
    cr_assert_eq(tsi_npy_draft_commit(&draft, path_of("a.npy"), TESS_U8, &npy_shape, &error),
                 TESS_OK, "step %d: %s", step, error.text);
    tsi_npy_draft_remove(&draft);
    cr_assert_eq(read_path(path_of("a.npy"), text), 128 + 4);
    cr_assert_str_eq(text + 128, "abcd");
    write_in_place("a.npy", "later");
    const struct survey before = survey();
    (void)wake(child);
    cr_assert_eq(before.hidden_count, 0, "step %d leaves temporary files", step);
    cr_assert_eq(survey().digest, before.digest, "step %d changes the file", step);
}

Test(fence, a_second_attempt_does_not_reach_a_saved_npy_file)
{
    at_every_step(arrange_draft, write_npy_chunk, commit_and_overwrite);
}

static void
abandon_draft(pid_t child, int step)
{
    tsi_npy_draft_remove(&draft);
    (void)wake(child);
    cr_assert_eq(survey().hidden_count, 0, "step %d leaves temporary files", step);
}

Test(fence, a_late_task_leaves_nothing_of_an_npy_file_that_has_failed)
{
    at_every_step(arrange_draft, write_npy_chunk, abandon_draft);
}
