// SPDX-License-Identifier: Apache-2.0
//
// A system may refuse any watch. One that it grants must notice every change, and nothing else.

#include "engine/base/page_watch.h"

#include <criterion/criterion.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

enum { BYTES = 1 << 20, MARGIN = 100 };

static unsigned char *
map(void *place, int flags)
{
    unsigned char *memory =
        mmap(place, BYTES, PROT_READ | PROT_WRITE, MAP_ANONYMOUS | flags, -1, 0);
    cr_assert_neq(memory, MAP_FAILED);
    return memory;
}

static struct tsi_page_watch *
watch(const unsigned char *memory)
{
    struct tsi_page_watch *made = tsi_page_watch_new(memory + MARGIN, BYTES - 2 * MARGIN);
    cr_assert(made == NULL || tsi_page_watch_is_unchanged(made));
    return made;
}

static void
expect_change(struct tsi_page_watch *made)
{
    cr_assert(made == NULL || !tsi_page_watch_is_unchanged(made));
    tsi_page_watch_free(made);
}

Test(page_watch, a_write_to_any_byte_is_noticed_and_one_beside_them_is_not)
{
    const size_t places[] = {MARGIN, 5000, BYTES / 2, BYTES - MARGIN - 1};
    unsigned char *memory = map(NULL, MAP_PRIVATE);
    for (size_t i = 0; i < sizeof places / sizeof *places; i++) {
        struct tsi_page_watch *made = watch(memory);
        memory[MARGIN - 1]++;
        memory[BYTES - MARGIN]++;
        cr_assert(made == NULL || tsi_page_watch_is_unchanged(made));
        memory[places[i]]++;
        expect_change(made);
    }
    munmap(memory, BYTES);
}

Test(page_watch, pages_that_are_discarded_or_replaced_have_changed)
{
    unsigned char *memory = memset(map(NULL, MAP_PRIVATE), 1, BYTES);
    struct tsi_page_watch *made = watch(memory);
    cr_assert_eq(madvise(memory + BYTES / 2, BYTES / 4, MADV_DONTNEED), 0);
    expect_change(made);
    memset(memory, 0, BYTES);
    memory[BYTES / 2] = 1;
    made = watch(memory);
    map(memory, MAP_PRIVATE | MAP_FIXED);
    expect_change(made);
    munmap(memory, BYTES);
}

Test(page_watch, a_later_watch_does_not_hide_a_write)
{
    unsigned char *memory = map(NULL, MAP_PRIVATE);
    struct tsi_page_watch *first = watch(memory);
    struct tsi_page_watch *second = watch(memory);
    tsi_page_watch_free(watch(memory));
    cr_assert(first == NULL || tsi_page_watch_is_unchanged(first));
    memory[BYTES / 2] = 1;
    struct tsi_page_watch *third = watch(memory);
    expect_change(first);
    expect_change(second);
    memory[BYTES / 2] = 2;
    expect_change(third);
    munmap(memory, BYTES);
}

Test(page_watch, shared_memory_is_refused)
{
    unsigned char *memory = map(NULL, MAP_SHARED);
    cr_assert(watch(memory) == NULL);
    munmap(memory, BYTES);
}

Test(page_watch, a_child_does_not_look_at_the_pages_of_its_parent)
{
    unsigned char *memory = map(NULL, MAP_PRIVATE);
    struct tsi_page_watch *made = watch(memory);
    const pid_t child = fork();
    if (child == 0) {
        memory[BYTES / 2] = 1;
        _exit(made != NULL && tsi_page_watch_is_unchanged(made));
    }
    int status = -1;
    cr_assert_eq(waitpid(child, &status, 0), child);
    cr_assert_eq(status, 0);
    tsi_page_watch_free(made);
    munmap(memory, BYTES);
}
