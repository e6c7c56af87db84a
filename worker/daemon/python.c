// SPDX-License-Identifier: Apache-2.0
//
// The worker is not linked with Python, and many interpreters have no library that it could load.
// So it becomes the interpreter, and the package continues with its own copy of the worker's code
// (python/daemon).

#include "worker/daemon/python.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "engine/base/limits.h"
#include "engine/base/log.h"
#include "engine/base/memory.h"

#define PROGRAM "TESSERA_WORKER_PROGRAM"
#define ADVICE "TESSERA_PYTHON names another interpreter"

// Its exit code is TSI_WORKER_EXIT_NO_MODULE.
static const char script[] =
    "import sys\n"
    "try: from tessera._worker.process import main\n"
    "except ImportError as error: print(f'tessera-worker: {sys.executable} cannot load the "
    "package tessera ({error}); " ADVICE "', file=sys.stderr); sys.exit(2)\n"
    "main()";

const char *
tsi_worker_python_program(void)
{
    const char *named = getenv("TESSERA_PYTHON");
    return named != NULL && named[0] != '\0' ? named : "python3";
}

const char *
tsi_worker_program(void)
{
    const char *named = getenv(PROGRAM);
    return named != NULL ? named : "/proc/self/exe";
}

// -P keeps the working directory out of the module search path. The interpreter is never finalized,
// so -u keeps output from waiting in a buffer.
void
tsi_worker_python_exec(int argc, char **argv)
{
    const char *const own[] = {tsi_worker_python_program(), "-P", "-u", "-c", script};
    const size_t own_count = sizeof own / sizeof *own;
    char path[TSI_PATH_MAX] = {0};
    char **words = tsi_calloc(own_count + (size_t)argc + 1, sizeof *words);
    if (words != NULL && readlink("/proc/self/exe", path, sizeof path - 1) > 0 &&
        setenv(PROGRAM, path, 1) == 0) {
        memcpy(words, own, sizeof own);
        memcpy(words + own_count, argv, (size_t)argc * sizeof *words);
        execvp(words[0], words);
    }
    tsi_log(TSI_LOG_ERROR, "cannot start", "Python: %s does not run (%s); " ADVICE, own[0],
            strerror(errno));
    tsi_free(words);
}
