// SPDX-License-Identifier: Apache-2.0
//
// Observes which files the Python tasks of a resumable write use, also through libraries in C. The
// functions here stand in for those of the C library (py_redirect.h), and always pass the call on.
//
// While any such task runs, the reads of all threads count, because libraries read on threads of
// their own. The engine's reads count only inside a task, since a fingerprint covers the others.

#include "python/core/py.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "engine/base/file_version.h"
#include "engine/base/vec.h"
#include "python/core/py_redirect.h"

#define CALLER __builtin_return_address(0)

// As in _runtime/accesses.py.
enum kind { READ = 'r', UPDATE = 'u', WRITE = 'w', NETWORK = 'n', PROBE = 'p' };
enum { DESCRIPTORS_MAX = 1 << 16 };

struct access {
    enum kind kind;
    // The size, or −1 for a missing file, and the two times of change. A probe has its thread in
    // place of the first time.
    long long state[3];
    char *path;
};

typedef TSI_VEC(struct access) access_list;

static atomic_int task_count;
static thread_local int task_depth;
static atomic_bool has_lost_accesses;
static atomic_bool is_noted[DESCRIPTORS_MAX];
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static access_list accesses; // under `lock`

static bool
is_observed(const void *caller)
{
    return task_depth > 0 || (task_count > 0 && !tsi_py_redirect_is_engine(caller));
}

static void
add_access(enum kind kind, const char *folder, const char *name, const struct stat *info)
{
    const size_t size = strlen(folder) + strlen(name) + 2;
    struct access access = {kind, {-1}, tsi_calloc(size, 1)};
    if (access.path == NULL) {
        has_lost_accesses = true;
        return;
    }
    snprintf(access.path, size, "%s%s%s", folder, folder[0] != '\0' ? "/" : "", name);
    if (info != NULL) {
        const struct tsi_file_version version = tsi_file_version_of(info);
        access.state[0] = version.bytes;
        access.state[1] = version.modified_ns;
        access.state[2] = version.changed_ns;
    } else if (kind == PROBE) {
        access.state[1] = (long long)pthread_self();
    }
    pthread_mutex_lock(&lock);
    if (!tsi_vec_push(&accesses, access)) {
        has_lost_accesses = true;
        tsi_free(access.path);
    }
    pthread_mutex_unlock(&lock);
}

static bool
find_path(int descriptor, char path[PATH_MAX])
{
    char link[32] = "/proc/self/cwd";
    if (descriptor != AT_FDCWD) {
        snprintf(link, sizeof link, "/proc/self/fd/%d", descriptor);
    }
    const ssize_t length = readlink(link, path, PATH_MAX - 1);
    path[length > 0 ? length : 0] = '\0';
    if (length <= 0) {
        has_lost_accesses = true;
    }
    return length > 0;
}

static enum kind
kind_of(int flags)
{
    if ((flags & O_ACCMODE) == O_WRONLY || (flags & (O_TRUNC | O_EXCL)) != 0) {
        return WRITE;
    }
    return (flags & O_ACCMODE) == O_RDWR ? UPDATE : READ;
}

// That a file is missing may also affect a result, as it does for a chunk of Zarr.
static void
note_open(const void *caller, int directory, const char *name, int flags, int descriptor)
{
    const bool is_counted = kind_of(flags) == WRITE ? task_depth > 0 : is_observed(caller);
    if (descriptor >= 0 && descriptor < DESCRIPTORS_MAX) {
        is_noted[descriptor] = is_counted;
    }
    if (!is_counted) {
        return;
    }
    const int error = errno;
    char folder[PATH_MAX] = "";
    struct stat info;
    const bool is_file = descriptor >= 0 ? fstat(descriptor, &info) == 0 && S_ISREG(info.st_mode)
                                         : error == ENOENT && name[0] != '\0';
    if (is_file && (name[0] == '/' || find_path(directory, folder))) {
        add_access(kind_of(flags), folder, name, descriptor >= 0 ? &info : NULL);
    }
    errno = error;
}

// Finds the files that were opened before the tasks began.
static void
note_read(const void *caller, int descriptor)
{
    if (!is_observed(caller) || descriptor < 0 ||
        (descriptor < DESCRIPTORS_MAX && is_noted[descriptor])) {
        return;
    }
    const int error = errno;
    char path[PATH_MAX];
    struct stat info;
    if (fstat(descriptor, &info) == 0 && S_ISREG(info.st_mode) && info.st_nlink > 0 &&
        find_path(descriptor, path)) {
        add_access(kind_of(fcntl(descriptor, F_GETFL)), "", path, &info);
    }
    if (descriptor < DESCRIPTORS_MAX) {
        is_noted[descriptor] = true;
    }
    errno = error;
}

static int
open_for(const void *caller, int directory, const char *name, int flags, va_list *rest)
{
    const bool has_mode = (flags & O_CREAT) != 0 || (flags & O_TMPFILE) == O_TMPFILE;
    const mode_t mode = has_mode ? va_arg(*rest, mode_t) : 0;
    const int descriptor =
        directory == AT_FDCWD ? open(name, flags, mode) : openat(directory, name, flags, mode);
    note_open(caller, directory, name, flags, descriptor);
    return descriptor;
}

static int
observed_open(const char *name, int flags, ...)
{
    va_list rest;
    va_start(rest, flags);
    const int descriptor = open_for(CALLER, AT_FDCWD, name, flags, &rest);
    va_end(rest);
    return descriptor;
}

static int
observed_openat(int directory, const char *name, int flags, ...)
{
    va_list rest;
    va_start(rest, flags);
    const int descriptor = open_for(CALLER, directory, name, flags, &rest);
    va_end(rest);
    return descriptor;
}

static FILE *
observed_fopen(const char *name, const char *mode)
{
    const int reading = strchr(mode, '+') != NULL ? O_RDWR : O_RDONLY;
    FILE *file = fopen(name, mode);
    note_open(CALLER, AT_FDCWD, name, mode[0] == 'r' ? reading : O_WRONLY,
              file != NULL ? fileno(file) : -1);
    return file;
}

static ssize_t
observed_read(int descriptor, void *data, size_t bytes)
{
    note_read(CALLER, descriptor);
    return read(descriptor, data, bytes);
}

static ssize_t
observed_pread(int descriptor, void *data, size_t bytes, off_t offset)
{
    note_read(CALLER, descriptor);
    return pread(descriptor, data, bytes, offset);
}

static size_t
observed_fread(void *data, size_t size, size_t count, FILE *file)
{
    const int error = errno;
    note_read(CALLER, fileno(file));
    errno = error;
    return fread(data, size, count, file);
}

// Notes that a task has looked for a file in vain. Returns `result`, which is that of its call.
static int
note_probe(const char *name, int result)
{
    if (result != 0 && errno == ENOENT && task_depth > 0 && name[0] != '\0') {
        char folder[PATH_MAX] = "";
        if (name[0] == '/' || find_path(AT_FDCWD, folder)) {
            add_access(PROBE, folder, name, NULL);
        }
        errno = ENOENT;
    }
    return result;
}

static int
observed_stat(const char *name, struct stat *info)
{
    return note_probe(name, stat(name, info));
}

// Programs that were built before glibc 2.33 call this. 64-bit systems have only one version.
static int
observed_versioned_stat(int, const char *name, struct stat *info)
{
    return observed_stat(name, info);
}

static int
observed_access(const char *name, int mode)
{
    return note_probe(name, access(name, mode));
}

static int
observed_connect(int descriptor, const struct sockaddr *address, socklen_t length)
{
    if (task_depth > 0) {
        add_access(NETWORK, "", "", NULL);
    }
    return connect(descriptor, address, length);
}

// A pair of sockets without names only wakes another thread.
static ssize_t
observed_send(int descriptor, const void *data, size_t bytes, int flags)
{
    struct sockaddr peer;
    socklen_t length = sizeof peer;
    if (task_depth > 0 && getpeername(descriptor, &peer, &length) == 0 &&
        length > sizeof peer.sa_family) {
        add_access(NETWORK, "", "", NULL);
    }
    return send(descriptor, data, bytes, flags);
}

static const struct tsi_py_redirection redirections[] = {
    {"open", observed_open},
    {"open64", observed_open},
    {"__open_2", observed_open},
    {"__open64_2", observed_open},
    {"openat", observed_openat},
    {"openat64", observed_openat},
    {"__openat_2", observed_openat},
    {"__openat64_2", observed_openat},
    {"fopen", observed_fopen},
    {"fopen64", observed_fopen},
    {"read", observed_read},
    {"pread", observed_pread},
    {"pread64", observed_pread},
    {"fread", observed_fread},
    {"stat", observed_stat},
    {"stat64", observed_stat},
    {"__xstat", observed_versioned_stat},
    {"__xstat64", observed_versioned_stat},
    {"access", observed_access},
    {"connect", observed_connect},
    {"send", observed_send},
    {NULL, NULL},
};

// Another thread of the parent may have been changing the list.
static void
reset_in_child(void)
{
    task_count = task_depth = 0;
    accesses = (access_list){0};
    pthread_mutex_init(&lock, NULL);
}

static PyObject *
accesses_redirect(PyObject *, PyObject *)
{
    static bool handles_forks;
    handles_forks = handles_forks || pthread_atfork(NULL, NULL, reset_in_child) == 0;
    return PyLong_FromLong(handles_forks ? tsi_py_redirect(redirections) : -1);
}

static PyObject *
accesses_count_task(PyObject *, PyObject *args)
{
    int change = 0;
    if (!PyArg_ParseTuple(args, "i:accesses_count_task", &change)) {
        return NULL;
    }
    task_count += change;
    task_depth += change;
    return PyLong_FromLong(task_depth);
}

static PyObject *
accesses_forget_descriptors(PyObject *, PyObject *)
{
    for (int i = 0; i < DESCRIPTORS_MAX; i++) {
        atomic_store_explicit(&is_noted[i], false, memory_order_relaxed);
    }
    return Py_NewRef(Py_None);
}

static PyObject *
accesses_take(PyObject *, PyObject *)
{
    pthread_mutex_lock(&lock);
    access_list taken = accesses;
    accesses = (access_list){0};
    pthread_mutex_unlock(&lock);
    PyObject *list = PyList_New((Py_ssize_t)taken.count);
    for (size_t i = 0; i < taken.count; i++) {
        const struct access *access = &taken.items[i];
        const long long *state = access->state;
        PyObject *item = list != NULL ? Py_BuildValue("Cy(LLL)", (int)access->kind, access->path,
                                                      state[0], state[1], state[2])
                                      : NULL;
        if (item == NULL || PyList_SetItem(list, (Py_ssize_t)i, item) < 0) {
            Py_CLEAR(list);
        }
        tsi_free(access->path);
    }
    tsi_vec_fini(&taken);
    const bool has_lost = atomic_exchange(&has_lost_accesses, list == NULL);
    return list != NULL ? Py_BuildValue("NO", list, has_lost ? Py_False : Py_True) : NULL;
}

PyMethodDef tsi_py_accesses_methods[] = {
    {"accesses_redirect", accesses_redirect, METH_NOARGS,
     "accesses_redirect()\n--\n\n"
     "Observes newly loaded libraries. Returns how many of their entries it has changed, or -1."},
    {"accesses_count_task", accesses_count_task, METH_VARARGS,
     "accesses_count_task(change, /)\n--\n\n"
     "Adds to the number of observed tasks on this thread, and returns that number."},
    {"accesses_forget_descriptors", accesses_forget_descriptors, METH_NOARGS,
     "accesses_forget_descriptors()\n--\n\nReports the next read of each open file again."},
    {"accesses_take", accesses_take, METH_NOARGS,
     "accesses_take()\n--\n\nReturns the accesses since the last call, and whether that is all."},
    {NULL, NULL, 0, NULL},
};
