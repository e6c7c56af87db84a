// SPDX-License-Identifier: Apache-2.0
//
// A library calls the functions of another through its global offset table, whose entries are
// listed among its relocations. Replacing an entry has the effect of LD_PRELOAD in a process that
// is already running. No code is changed, and an entry is replaced by one atomic store.

#include "python/core/py_redirect.h"

#include <dlfcn.h>
#include <limits.h>
#include <link.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#if defined(__aarch64__)
enum { CALL_ENTRY = R_AARCH64_JUMP_SLOT, ADDRESS_ENTRY = R_AARCH64_GLOB_DAT, IS_SUPPORTED = 1 };
#elif defined(__x86_64__)
enum { CALL_ENTRY = R_X86_64_JUMP_SLOT, ADDRESS_ENTRY = R_X86_64_GLOB_DAT, IS_SUPPORTED = 1 };
#else
enum { CALL_ENTRY, ADDRESS_ENTRY, IS_SUPPORTED = 0 };
#endif

enum { ENGINES_MAX = 8 };

struct range {
    uintptr_t start;
    uintptr_t end;
};

struct library {
    size_t skipped; // the libraries before the wanted one
    unsigned long long removal_count;
    char path[PATH_MAX];
    uintptr_t base;
    uintptr_t dynamic;
    struct range whole;
    struct range read_only; // the pages that the loader has protected after it relocated them
};

static struct range engines[ENGINES_MAX];
static atomic_int engine_count;

static bool
contains(struct range range, uintptr_t address)
{
    return address >= range.start && address < range.end;
}

static void *
pointer_to(uintptr_t address)
{
    return (void *)address; // NOLINT(performance-no-int-to-ptr): ELF has addresses as integers
}

static uintptr_t
page_of(uintptr_t address)
{
    return address & ~((uintptr_t)sysconf(_SC_PAGESIZE) - 1);
}

static int
describe_library(struct dl_phdr_info *info, size_t, void *context)
{
    struct library *library = context;
    library->removal_count = info->dlpi_subs;
    if (library->skipped-- > 0) {
        return 0;
    }
    snprintf(library->path, sizeof library->path, "%s", info->dlpi_name);
    library->base = library->whole.start = info->dlpi_addr;
    for (int i = 0; i < info->dlpi_phnum; i++) {
        const Elf64_Phdr *segment = &info->dlpi_phdr[i];
        const uintptr_t start = info->dlpi_addr + segment->p_vaddr;
        if (segment->p_type == PT_DYNAMIC) {
            library->dynamic = start;
        } else if (segment->p_type == PT_GNU_RELRO) {
            library->read_only = (struct range){page_of(start), page_of(start + segment->p_memsz)};
        } else if (segment->p_type == PT_LOAD && start + segment->p_memsz > library->whole.end) {
            library->whole.end = start + segment->p_memsz;
        }
    }
    return 1;
}

static uintptr_t
dynamic_value(const struct library *library, int tag)
{
    for (const Elf64_Dyn *entry = pointer_to(library->dynamic); entry->d_tag != DT_NULL; entry++) {
        if (entry->d_tag == tag) {
            return entry->d_un.d_val;
        }
    }
    return 0;
}

// Some loaders add the base to the addresses in the dynamic section, and others do not.
static const void *
dynamic_table(const struct library *library, int tag)
{
    const uintptr_t value = dynamic_value(library, tag);
    return pointer_to(value < library->base ? library->base + value : value);
}

// Returns 1 if it has changed the entry, 0 if there was no need, and −1 if it cannot.
static int
replace_entry(const struct library *library, uintptr_t address, void *function)
{
    _Atomic(void *) *entry = pointer_to(address);
    void *page = pointer_to(page_of(address));
    const bool is_protected = contains(library->read_only, address);
    if (atomic_load(entry) == function) {
        return 0;
    }
    if (is_protected && mprotect(page, 1, PROT_READ | PROT_WRITE) != 0) {
        return -1;
    }
    atomic_store(entry, function);
    return is_protected && mprotect(page, 1, PROT_READ) != 0 ? -1 : 1;
}

static int
add_counts(int a, int b)
{
    return a < 0 || b < 0 ? -1 : a + b;
}

static int
redirect_relocations(const struct library *library, int tag, int size_tag,
                     const struct tsi_py_redirection *table)
{
    const Elf64_Rela *relocations = dynamic_table(library, tag);
    const Elf64_Sym *symbols = dynamic_table(library, DT_SYMTAB);
    const char *names = dynamic_table(library, DT_STRTAB);
    const size_t count = dynamic_value(library, size_tag) / sizeof *relocations;
    int changed = 0;
    for (size_t i = 0; i < count; i++) {
        const uint64_t type = ELF64_R_TYPE(relocations[i].r_info);
        const Elf64_Sym *symbol = &symbols[ELF64_R_SYM(relocations[i].r_info)];
        // A symbol with a value is provided by this library, so our own calls may lead here.
        if ((type != CALL_ENTRY && type != ADDRESS_ENTRY) || symbol->st_value != 0) {
            continue;
        }
        for (const struct tsi_py_redirection *row = table; row->name != NULL; row++) {
            if (strcmp(names + symbol->st_name, row->name) == 0) {
                const uintptr_t address = library->base + relocations[i].r_offset;
                changed = add_counts(changed, replace_entry(library, address, row->function));
            }
        }
    }
    return changed;
}

bool
tsi_py_redirect_is_engine(const void *address)
{
    for (int i = 0; i < engine_count; i++) {
        if (contains(engines[i], (uintptr_t)address)) {
            return true;
        }
    }
    return false;
}

static void
note_engine(const struct library *library)
{
    const bool is_engine = strstr(library->path, "/libtessera.") != NULL ||
                           strstr(library->path, "/tessera/_daemon.") != NULL;
    if (is_engine && engine_count < ENGINES_MAX &&
        !tsi_py_redirect_is_engine(pointer_to(library->dynamic))) {
        engines[engine_count] = library->whole;
        engine_count++;
    }
}

// dlopen() waits for a thread that is still relocating the library, and keeps the library loaded.
static int
redirect_library(const struct library *library, const struct tsi_py_redirection *table)
{
    if (library->dynamic == 0 || contains(library->whole, (uintptr_t)engines)) {
        return 0;
    }
    void *handle = dlopen(library->path[0] != '\0' ? library->path : NULL, RTLD_LAZY | RTLD_NOLOAD);
    if (handle == NULL) {
        return 0;
    }
    struct link_map *map = NULL;
    int changed = 0;
    if (dlinfo(handle, RTLD_DI_LINKMAP, (void *)&map) == 0 && map->l_addr == library->base) {
        note_engine(library);
        changed = redirect_relocations(library, DT_JMPREL, DT_PLTRELSZ, table);
        changed = add_counts(changed, redirect_relocations(library, DT_RELA, DT_RELASZ, table));
    }
    dlclose(handle);
    return changed;
}

// New libraries are added at the end of the loader's list. A removal shifts the others.
int
tsi_py_redirect(const struct tsi_py_redirection *table)
{
    static size_t done_count;
    static unsigned long long removal_count;
    static bool has_failed = !IS_SUPPORTED;
    int changed = 0;
    while (!has_failed) {
        struct library library = {.skipped = done_count};
        const bool is_found = dl_iterate_phdr(describe_library, &library) != 0;
        if (library.removal_count != removal_count) {
            removal_count = library.removal_count;
            done_count = 0;
        } else if (is_found) {
            changed = add_counts(changed, redirect_library(&library, table));
            has_failed = changed < 0;
            done_count++;
        } else {
            return changed;
        }
    }
    return -1;
}
