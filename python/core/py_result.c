// SPDX-License-Identifier: Apache-2.0
//
// Memory for the large NumPy arrays of results, calls and functions on chunks. The system takes
// longer to clear fresh pages than most operations take to fill them, so the pages of an array that
// was freed are kept briefly for the next one. They are handed out through NumPy's allocator
// interface, so the arrays are ordinary ones that own their data. The system may reclaim large
// blocks at any time, and a thread unmaps all when they expire.
//
// A block counts its references, so that the engine can take over the memory of an array, and free
// it without the interpreter. Blocks are unmapped without the mutex, which all threads need.

#include "engine/base/limits.h"
#include "engine/base/machine.h"
#include "engine/base/numa.h"
#include "engine/base/number.h"
#include "engine/base/thread.h"
#include "python/core/py_box.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdckdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>

// A block begins with a step of pages that ends with its header. Elements thus start at offset 0 of
// a page, as do the engine's chunks; a store slightly ahead of a load within their pages would
// delay that load. Smaller arrays come from the heap.
enum {
    STEP_BYTES = 64 << 10,
    HEADER_BYTES = STEP_BYTES,
    HUGE_PAGE_BYTES = 2 << 20,
    BLOCK_BYTES_MIN = 4 << 20,
};

// Smaller blocks are reused so often that offering their pages to the system would cost more than
// reuse saves. malloc() keeps blocks of such sizes too.
enum { LAZY_BYTES_MIN = 32 << 20 };

// Precedes the elements of every array, and keeps the alignment of malloc().
struct header {
    alignas(max_align_t) size_t block_bytes; // 0: the array is on the heap
    size_t size;
    atomic_int references; // to a block
    int node;              // as in struct block
};

// Blocks are kept within this fraction of the memory that the process may use.
enum { MEMORY_FRACTION = 8 };

// The number of kept blocks grows with the threads, each of which has a few temporary arrays.
enum { KEPT_MIN = 8, KEPT_PER_THREAD = 4, KEPT_MAX = KEPT_PER_THREAD * TSI_THREADS_MAX };

// Further blocks are kept within this size. A compute frees as much at once when it drops its log
// of first results (_graph/reuse/result_log.py), and the next compute needs that memory again.
enum { KEPT_BYTES_MIN = 160 << 20 };
static_assert(KEPT_BYTES_MIN / BLOCK_BYTES_MIN < KEPT_MAX, "the list has room for them");

// The indices of PyDataMem_SetHandler and PyDataMem_DefaultHandler in NumPy's table.
enum { SET_HANDLER = 304, DEFAULT_HANDLER = 306 };

struct block {
    char *pages;
    size_t bytes;
    pthread_t thread; // that has freed it
    int node;         // the NUMA node of the thread that mapped it
    bool is_old;      // it was already kept at the last look
};

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static struct block kept[KEPT_MAX]; // oldest first
static int kept_count;
static size_t kept_bytes;
static bool is_watched;

// The threads that have taken blocks in this period between two looks, and in the one before.
static uint64_t period = 1;
static int users;
static int users_before;

// These are slow to read, so they are read once.
static pthread_once_t machine_once = PTHREAD_ONCE_INIT;
static int64_t processors;
static size_t memory_bytes;

static struct block
remove_kept(int index)
{
    const struct block block = kept[index];
    memmove(&kept[index], &kept[index + 1], (size_t)(--kept_count - index) * sizeof block);
    kept_bytes -= block.bytes;
    return block;
}

// Returns the size of the block. The mutex is held, and released for the system call.
static size_t
unmap_oldest(void)
{
    const struct block block = remove_kept(0);
    pthread_mutex_unlock(&mutex);
    munmap(block.pages, block.bytes);
    pthread_mutex_lock(&mutex);
    return block.bytes;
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
        users_before = users;
        users = 0;
        period++;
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

static void
read_machine(void)
{
    processors = tsi_number_smaller(tsi_machine_processors(), TSI_THREADS_MAX);
    const char *share = getenv("TESSERA_RUNNER_MEMORY"); // as in engine/task/runner.h
    memory_bytes = share != NULL ? strtoull(share, NULL, 10) : tsi_machine_memory_bytes();
}

static size_t
kept_bytes_max(void)
{
    static const int limits[] = {RLIMIT_AS, RLIMIT_DATA};
    size_t bytes = memory_bytes;
    for (size_t i = 0; i < sizeof limits / sizeof limits[0]; i++) {
        struct rlimit limit;
        if (getrlimit((unsigned)limits[i], &limit) == 0 && limit.rlim_cur < bytes) {
            bytes = limit.rlim_cur;
        }
    }
    return bytes / MEMORY_FRACTION;
}

// The mutex is held.
static void
count_user(void)
{
    static thread_local uint64_t counted_period;
    users += counted_period != period ? 1 : 0;
    counted_period = period;
}

// The mutex is held.
static int64_t
kept_count_max(void)
{
    const int64_t threads = tsi_number_smaller(tsi_number_larger(users, users_before), processors);
    return tsi_number_larger(KEPT_MIN, KEPT_PER_THREAD * threads);
}

// Returns the index of the smallest kept block that is large enough, or -1. Of equal ones it
// prefers those of `node`, and then this thread's newest, which may still be in its cache.
static int
find_kept(size_t bytes, int node)
{
    const pthread_t self = pthread_self();
    size_t least = SIZE_MAX;
    int best = -1;
    for (int i = kept_count - 1; i >= 0 && least > bytes; i--) {
        // Sizes differ by whole steps, so the distance only breaks ties.
        const size_t distance = kept[i].node != node                       ? 2
                                : pthread_equal(kept[i].thread, self) != 0 ? 0
                                                                           : 1;
        if (kept[i].bytes >= bytes && kept[i].bytes + distance < least) {
            least = kept[i].bytes + distance;
            best = i;
        }
    }
    return best;
}

// Returns a kept block, shortened to `bytes`. If there is none, `pages` is NULL and as many bytes
// are unmapped, so that kept blocks do not add to the peak.
static struct block
take_kept(size_t bytes)
{
    const int node = tsi_numa_current();
    pthread_mutex_lock(&mutex);
    count_user();
    const int best = find_kept(bytes, node);
    const struct block block = best >= 0 ? remove_kept(best) : (struct block){.node = node};
    for (size_t freed = 0; best < 0 && kept_count > 0 && freed < bytes;) {
        freed += unmap_oldest();
    }
    pthread_mutex_unlock(&mutex);
    if (block.bytes > bytes) {
        munmap(block.pages + bytes, block.bytes - bytes);
    }
    return block;
}

static struct header *
header_of(void *data)
{
    return (struct header *)data - 1;
}

// Maps a block whose elements start on a huge page.
static char *
map_block(size_t bytes)
{
    char *start = mmap(NULL, bytes + HUGE_PAGE_BYTES, PROT_READ | PROT_WRITE,
                       MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (start == MAP_FAILED) {
        return NULL;
    }
    const size_t before = -((uintptr_t)start + HEADER_BYTES) % HUGE_PAGE_BYTES;
    if (before > 0) {
        munmap(start, before);
    }
    munmap(start + before + bytes, HUGE_PAGE_BYTES - before);
    (void)madvise(start + before, bytes, MADV_HUGEPAGE);
    return start + before;
}

static void *
allocate_block(size_t size, bool is_zero)
{
    const size_t bytes = HEADER_BYTES + (size + STEP_BYTES - 1) / STEP_BYTES * STEP_BYTES;
    const struct block block = take_kept(bytes);
    char *pages = block.pages;
    if (pages == NULL) {
        pages = map_block(bytes);
    } else if (is_zero) {
        memset(pages + HEADER_BYTES, 0, size);
    }
    if (pages == NULL) {
        return NULL;
    }
    *header_of(pages + HEADER_BYTES) = (struct header){bytes, size, 1, block.node};
    return pages + HEADER_BYTES;
}

// Returns the elements of memory from malloc(), which may be NULL.
static void *
on_heap(struct header *header, size_t size)
{
    if (header == NULL) {
        return NULL;
    }
    *header = (struct header){0, size, 1, 0};
    return header + 1;
}

static void *
allocate(void *, size_t size)
{
    if (size < BLOCK_BYTES_MIN) {
        return on_heap(malloc(sizeof(struct header) + size), size);
    }
    return size <= SIZE_MAX / 2 ? allocate_block(size, false) : NULL;
}

static void *
allocate_zeros(void *, size_t count, size_t item_bytes)
{
    size_t size = 0;
    if (ckd_mul(&size, count, item_bytes) || size > SIZE_MAX / 2) {
        return NULL;
    }
    return size < BLOCK_BYTES_MIN ? on_heap(calloc(1, sizeof(struct header) + size), size)
                                  : allocate_block(size, true);
}

// The block has at most `bytes_max`. Returns false if no thread can be started to expire it.
static bool
keep(struct block block, size_t bytes_max)
{
    block.thread = pthread_self();
    pthread_mutex_lock(&mutex);
    while (kept_bytes + block.bytes > bytes_max ||
           (kept_count >= kept_count_max() && kept_bytes + block.bytes > KEPT_BYTES_MIN)) {
        unmap_oldest();
    }
    is_watched = is_watched || start_watching();
    const bool is_kept = is_watched;
    if (is_kept) {
        kept[kept_count++] = block;
        kept_bytes += block.bytes;
    }
    pthread_mutex_unlock(&mutex);
    return is_kept;
}

static void
release_block(struct block block)
{
    (void)pthread_once(&machine_once, read_machine);
    const size_t bytes_max = kept_bytes_max();
    const bool fits =
        block.bytes <= bytes_max &&
        (block.bytes < LAZY_BYTES_MIN || madvise(block.pages, block.bytes, MADV_FREE) == 0);
    if (!fits || !keep(block, bytes_max)) {
        munmap(block.pages, block.bytes);
    }
}

static void
drop_reference(void *data)
{
    struct header *const header = header_of(data);
    if (atomic_fetch_sub_explicit(&header->references, 1, memory_order_acq_rel) == 1) {
        release_block((struct block){.pages = (char *)data - HEADER_BYTES,
                                     .bytes = header->block_bytes,
                                     .node = header->node});
    }
}

bool
tsi_py_result_share(void *data, size_t bytes, struct tsi_handover_memory *memory)
{
    struct header *const header = header_of(data);
    if (header->block_bytes == 0 || header->size != bytes) {
        return false;
    }
    atomic_fetch_add_explicit(&header->references, 1, memory_order_relaxed);
    *memory = (struct tsi_handover_memory){data, drop_reference, data};
    return true;
}

static void
release(void *, void *data, size_t)
{
    if (data == NULL) {
        return;
    }
    if (header_of(data)->block_bytes == 0) {
        free(header_of(data));
    } else {
        drop_reference(data);
    }
}

// An array that is resized is often resized again, so it goes to the heap, which can do that
// without a copy.
static void *
reallocate(void *, void *data, size_t size)
{
    if (size > SIZE_MAX / 2) {
        return NULL;
    }
    if (data == NULL || header_of(data)->block_bytes == 0) {
        return on_heap(realloc(data != NULL ? header_of(data) : NULL, sizeof(struct header) + size),
                       size);
    }
    void *moved = on_heap(malloc(sizeof(struct header) + size), size);
    if (moved != NULL) {
        const struct header *const old = header_of(data);
        memcpy(moved, data, size < old->size ? size : old->size);
        munmap((char *)data - HEADER_BYTES, old->block_bytes);
    }
    return moved;
}

static void
before_fork(void)
{
    pthread_mutex_lock(&mutex);
    // The mutex stays locked, or other threads could delay the fork by freeing more blocks.
    while (kept_count > 0) {
        const struct block block = remove_kept(kept_count - 1);
        munmap(block.pages, block.bytes);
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

static PyObject *handler_capsule;

static PyObject *
set_handler(void **numpy_api, PyObject *capsule)
{
    return ((PyObject * (*)(PyObject *)) numpy_api[SET_HANDLER])(capsule);
}

// Keeps the exception of a call that has failed.
static void
restore_handler(void **numpy_api, PyObject *capsule)
{
    PyObject *type;
    PyObject *error;
    PyObject *trace;
    PyErr_Fetch(&type, &error, &trace);
    Py_XDECREF(set_handler(numpy_api, capsule));
    PyErr_Restore(type, error, trace);
}

static PyObject *
call_reusing_memory(PyObject *, PyObject *args)
{
    PyObject *table = NULL;
    PyObject *function = NULL;
    PyObject *arguments = NULL;
    if (!PyArg_ParseTuple(args, "OOO!:call_reusing_memory", &table, &function, &PyTuple_Type,
                          &arguments)) {
        return NULL;
    }
    void **const numpy_api = PyCapsule_GetPointer(table, NULL);
    if (numpy_api == NULL) {
        return NULL;
    }
    PyObject *before = set_handler(numpy_api, handler_capsule);
    if (before == NULL) {
        return NULL;
    }
    if (before != *(PyObject **)numpy_api[DEFAULT_HANDLER]) {
        restore_handler(numpy_api, before);
    }
    PyObject *result = PyObject_CallObject(function, arguments);
    restore_handler(numpy_api, before);
    Py_DECREF(before);
    return result;
}

static PyMethodDef methods[] = {
    {"call_reusing_memory", call_reusing_memory, METH_VARARGS,
     "call_reusing_memory(numpy_api, function, arguments, /)\n--\n\n"
     "Calls `function`, with this allocator in the place of NumPy's default one."},
    {NULL, NULL, 0, NULL},
};

// All state here has a mutex of its own, so the function runs outside the section.
int
tsi_py_result_init(PyObject *module)
{
    (void)pthread_atfork(before_fork, after_fork_in_parent, after_fork_in_child);
    handler_capsule = PyCapsule_New(&handler, "mem_handler", NULL);
    return handler_capsule != NULL ? PyModule_AddFunctions(module, methods) : -1;
}
