// SPDX-License-Identifier: Apache-2.0
//
// Memory for large results. The system takes longer to clear fresh pages than most operations take
// to fill them, so the pages of a result that was freed are kept briefly for the next one. They are
// handed out through NumPy's allocator interface, and results are ordinary arrays that own their
// data. The system may reclaim kept pages at any time, and a thread unmaps them when they expire.

#include "engine/base/thread.h"
#include "python/core/py.h"

#include <pthread.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>

// A block begins with a page that holds its size, which is a multiple of a huge page. Elements thus
// start at offset 0 of a page, as do the engine's chunks; a store slightly ahead of a load within
// their pages would delay that load.
enum { HEADER_BYTES = 4096, STEP_BYTES = 2 << 20 };

// At most this many blocks are kept, within this fraction of the memory that the process may use.
enum { KEPT_MAX = 8, MEMORY_FRACTION = 8 };

// The index of PyDataMem_SetHandler in NumPy's table of functions.
enum { SET_HANDLER = 304 };

struct block {
    char *pages;
    size_t bytes;
    bool is_old; // it was already kept at the last look
};

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static struct block kept[KEPT_MAX]; // oldest first
static int kept_count;
static size_t kept_bytes;
static bool is_watched;

static struct block
remove_kept(int index)
{
    const struct block block = kept[index];
    memmove(&kept[index], &kept[index + 1], (size_t)(--kept_count - index) * sizeof block);
    kept_bytes -= block.bytes;
    return block;
}

static void
unmap_oldest(void)
{
    const struct block block = remove_kept(0);
    munmap(block.pages, block.bytes);
}

static void *
watch(void *unused)
{
    for (bool goes_on = true; goes_on;) {
        sleep(1);
        pthread_mutex_lock(&mutex);
        while (kept_count > 0 && kept[0].is_old) {
            unmap_oldest();
        }
        for (int i = 0; i < kept_count; i++) {
            kept[i].is_old = true;
        }
        goes_on = is_watched = kept_count > 0;
        pthread_mutex_unlock(&mutex);
    }
    return unused;
}

static bool
start_watching(void)
{
    pthread_t thread;
    return tsi_thread_start(&thread, watch, NULL) == 0 && pthread_detach(thread) == 0;
}

static size_t
kept_bytes_max(void)
{
    static const int limits[] = {RLIMIT_AS, RLIMIT_DATA};
    size_t bytes = (size_t)sysconf(_SC_PHYS_PAGES) * (size_t)sysconf(_SC_PAGESIZE);
    for (size_t i = 0; i < sizeof limits / sizeof limits[0]; i++) {
        struct rlimit limit;
        if (getrlimit((unsigned)limits[i], &limit) == 0 && limit.rlim_cur < bytes) {
            bytes = limit.rlim_cur;
        }
    }
    return bytes / MEMORY_FRACTION;
}

// Returns the smallest kept block that is large enough, shortened to `bytes`. If there is none, as
// many bytes are unmapped, so that kept blocks do not add to the peak.
static char *
take_kept(size_t bytes)
{
    int best = -1;
    for (int i = 0; i < kept_count; i++) {
        if (kept[i].bytes >= bytes && (best < 0 || kept[i].bytes < kept[best].bytes)) {
            best = i;
        }
    }
    if (best < 0) {
        for (const size_t before = kept_bytes; kept_count > 0 && before - kept_bytes < bytes;) {
            unmap_oldest();
        }
        return NULL;
    }
    const struct block block = remove_kept(best);
    if (block.bytes > bytes) {
        munmap(block.pages + bytes, block.bytes - bytes);
    }
    return block.pages;
}

static void *
allocate(void *context, size_t size)
{
    (void)context;
    if (size > SIZE_MAX / 2) {
        return NULL;
    }
    const size_t bytes = (size + HEADER_BYTES + STEP_BYTES - 1) / STEP_BYTES * STEP_BYTES;
    pthread_mutex_lock(&mutex);
    char *pages = take_kept(bytes);
    pthread_mutex_unlock(&mutex);
    if (pages == NULL) {
        pages = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
        if (pages == MAP_FAILED) {
            return NULL;
        }
        (void)madvise(pages, bytes, MADV_HUGEPAGE);
    }
    memcpy(pages, &bytes, sizeof bytes);
    return pages + HEADER_BYTES;
}

static void *
allocate_zeros(void *context, size_t count, size_t size)
{
    void *data = size == 0 || count <= SIZE_MAX / size ? allocate(context, count * size) : NULL;
    return data != NULL ? memset(data, 0, count * size) : NULL;
}

static struct block
block_of(void *data)
{
    struct block block = {.pages = (char *)data - HEADER_BYTES};
    memcpy(&block.bytes, block.pages, sizeof block.bytes);
    return block;
}

static void
release(void *context, void *data, size_t size)
{
    (void)context;
    (void)size;
    if (data == NULL) {
        return;
    }
    const struct block block = block_of(data);
    const size_t bytes_max = kept_bytes_max();
    pthread_mutex_lock(&mutex);
    const bool fits = block.bytes <= bytes_max && madvise(block.pages, block.bytes, MADV_FREE) == 0;
    is_watched = is_watched || (fits && start_watching());
    if (fits && is_watched) {
        while (kept_count == KEPT_MAX || kept_bytes + block.bytes > bytes_max) {
            unmap_oldest();
        }
        kept[kept_count++] = block;
        kept_bytes += block.bytes;
    } else {
        munmap(block.pages, block.bytes);
    }
    pthread_mutex_unlock(&mutex);
}

static void *
reallocate(void *context, void *data, size_t size)
{
    void *moved = allocate(context, size);
    if (moved != NULL && data != NULL) {
        const size_t old_size = block_of(data).bytes - HEADER_BYTES;
        memcpy(moved, data, size < old_size ? size : old_size);
        release(context, data, old_size);
    }
    return moved;
}

static void
before_fork(void)
{
    pthread_mutex_lock(&mutex);
    while (kept_count > 0) {
        unmap_oldest();
    }
}

static void
after_fork_in_parent(void)
{
    pthread_mutex_unlock(&mutex);
}

static void
after_fork_in_child(void)
{
    is_watched = false;
    pthread_mutex_unlock(&mutex);
}

// NumPy's PyDataMem_Handler, version 1. Declaring it here spares the build NumPy's headers.
static struct {
    char name[127];
    uint8_t version;
    void *context;
    void *(*allocate)(void *context, size_t size);
    void *(*allocate_zeros)(void *context, size_t count, size_t size);
    void *(*reallocate)(void *context, void *data, size_t size);
    void (*release)(void *context, void *data, size_t size);
} handler = {"tessera", 1, NULL, allocate, allocate_zeros, reallocate, release};

static PyObject *
use_result_memory(PyObject *module, PyObject *numpy_api)
{
    static PyObject *capsule;
    (void)module;
    void **const functions = PyCapsule_GetPointer(numpy_api, NULL);
    if (functions == NULL) {
        return NULL;
    }
    if (capsule == NULL) {
        capsule = PyCapsule_New(&handler, "mem_handler", NULL);
        if (capsule == NULL) {
            return NULL;
        }
        (void)pthread_atfork(before_fork, after_fork_in_parent, after_fork_in_child);
    }
    return ((PyObject * (*)(PyObject *)) functions[SET_HANDLER])(capsule);
}

PyMethodDef tsi_py_result_methods[] = {
    {"use_result_memory", use_result_memory, METH_O,
     "use_result_memory(numpy_api, /)\n--\n\n"
     "Makes NumPy allocate from the memory for results in the current context."},
    {NULL, NULL, 0, NULL},
};
