// SPDX-License-Identifier: Apache-2.0
//
// A writer reserves its bytes by advancing a counter, and takes no lock, because it may be killed
// at any moment. It writes the first byte of its entry last, and a reader skips entries that lack
// it. Entries are separated by zero bytes.

#include "engine/base/log_ring.h"

#include <fcntl.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "engine/base/file_limit.h"
#include "engine/base/memory.h"

#define VARIABLE "TESSERA_LOG_RING"
#define SEALS (F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_SEAL)

// The first byte of an entry. Neither occurs in UTF-8.
enum { OF_NANNY = 0xFE, OF_OTHERS = 0xFF };

// Above the descriptors that a worker assigns to its runners.
enum { FD_MIN = 20 };

struct ring {
    _Atomic uint64_t end;
    atomic_uchar bytes[TSI_LOG_RING_BYTES];
};

static _Atomic(struct ring *) the_ring;
static unsigned char origin = OF_OTHERS;

static void
map_ring(int fd)
{
    void *const pages = mmap(NULL, sizeof(struct ring), PROT_READ | PROT_WRITE,
                             fd >= 0 ? MAP_SHARED : MAP_PRIVATE | MAP_ANONYMOUS, fd, 0);
    the_ring = pages != MAP_FAILED ? pages : NULL;
}

void
tsi_log_ring_open(void)
{
    map_ring(-1);
}

// The variable may have been inherited without the descriptor, whose number is then another file's.
void
tsi_log_ring_join(void)
{
    const char *text = the_ring == NULL ? getenv(VARIABLE) : NULL;
    const int fd = text != NULL ? (int)strtol(text, NULL, 10) : -1;
    struct stat file;
    if (fd >= FD_MIN && fstat(fd, &file) == 0 && file.st_size == sizeof(struct ring) &&
        fcntl(fd, F_GET_SEALS) == SEALS) {
        map_ring(fd);
    }
}

static int
create_file(void)
{
    struct tsi_file_limit limit;
    const int low = memfd_create("tessera-log", MFD_CLOEXEC | MFD_ALLOW_SEALING);
    if (low < 0) {
        return -1;
    }
    tsi_file_limit_begin(&limit);
    const bool is_good =
        ftruncate(low, sizeof(struct ring)) == 0 && fcntl(low, F_ADD_SEALS, SEALS) == 0;
    tsi_file_limit_end(&limit);
    const int fd = is_good ? fcntl(low, F_DUPFD, FD_MIN) : -1;
    close(low);
    return fd;
}

void
tsi_log_ring_share(void)
{
    char text[16];
    tsi_log_ring_join();
    if (the_ring == NULL) {
        const int fd = create_file();
        snprintf(text, sizeof text, "%d", fd);
        setenv(VARIABLE, text, 1);
        map_ring(fd);
    }
}

void
tsi_log_ring_be_nanny(void)
{
    origin = OF_NANNY;
}

static void
store(struct ring *ring, uint64_t at, unsigned char byte)
{
    atomic_store_explicit(&ring->bytes[at % TSI_LOG_RING_BYTES], byte, memory_order_release);
}

void
tsi_log_ring_add(enum tsi_log_level level, const char *text, size_t count)
{
    struct ring *ring = the_ring;
    if (ring == NULL) {
        return;
    }
    count = count < TSI_LOG_RING_ENTRY_MAX ? count : TSI_LOG_RING_ENTRY_MAX;
    const uint64_t at = atomic_fetch_add(&ring->end, count + 3);
    store(ring, at, 0);
    store(ring, at + 2 + count, 0);
    store(ring, at + 1, (unsigned char)('0' + level));
    for (size_t i = 0; i < count; i++) {
        store(ring, at + 2 + i, (unsigned char)text[i]);
    }
    store(ring, at, origin);
}

void
tsi_log_ring_read(bool of_nanny, uint64_t count_max, struct tsi_text *out)
{
    struct ring *ring = the_ring;
    const uint64_t end = ring != NULL ? ring->end : 0;
    const size_t count = end < TSI_LOG_RING_BYTES ? (size_t)end : TSI_LOG_RING_BYTES;
    unsigned char *copy = tsi_calloc(count + 1, 1);
    if (copy == NULL) {
        out->failed = true;
        return;
    }
    for (size_t i = 0; i < count; i++) {
        copy[i] = atomic_load_explicit(&ring->bytes[(end - count + i) % TSI_LOG_RING_BYTES],
                                       memory_order_acquire);
    }
    // Writers may have replaced the oldest bytes meanwhile.
    const uint64_t reached = ring != NULL ? ring->end - (end - count) : 0;
    const uint64_t first = reached > TSI_LOG_RING_BYTES ? reached - TSI_LOG_RING_BYTES : 0;
    for (size_t i = count; i > first && count_max > 0; i--) {
        const char *entry = (const char *)copy + i;
        if (copy[i - 1] == (of_nanny ? OF_NANNY : OF_OTHERS) && *entry >= '0' + TSI_LOG_ERROR &&
            *entry <= '0' + TSI_LOG_DEBUG) {
            tsi_text_append(out, entry, strlen(entry) + 1);
            count_max--;
        }
    }
    tsi_free(copy);
}
