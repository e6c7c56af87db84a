// SPDX-License-Identifier: Apache-2.0
//
// The NetCDF library normalizes a name before it looks it up, so it cannot find one that is stored
// in another form. Characters below U+0300, which include the accented Latin letters, are already
// normalized. Only other names need utf8proc, so it is declared here and is optional for a build.

#include "engine/storage/netcdf/netcdf4_name.h"

#include <jansson.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include "engine/storage/library.h"

enum {
    NFC_OPTIONS = 1 << 1 | 1 << 3, // UTF8PROC_STABLE and UTF8PROC_COMPOSE
    COMBINING_LEAD_BYTE = 0xCC,    // the first byte of U+0300
};

ptrdiff_t utf8proc_decompose(const uint8_t *text, ptrdiff_t bytes, int32_t *points,
                             ptrdiff_t count_max, int options);
ptrdiff_t utf8proc_reencode(int32_t *points, ptrdiff_t count, int options);

#define SYMBOLS(ROW) ROW(utf8proc_decompose) ROW(utf8proc_reencode)
TSI_LIBRARY(unicode, "libutf8proc.so.3\0libutf8proc.so.2", SYMBOLS);

tess_status
tsi_netcdf4_check_name(const char *name, struct tsi_error *error)
{
    const size_t length = strlen(name);
    json_t *utf8 = json_string(name);
    bool is_valid = utf8 != NULL && length > 0 && length <= TSI_NETCDF4_NAME_MAX &&
                    strchr(" !\"#$%&'()*+,-.:;<=>?@[\\]^`{|}~", name[0]) == NULL &&
                    name[length - 1] != ' ';
    json_decref(utf8);
    for (size_t i = 0; i < length; i++) {
        is_valid &= (unsigned char)name[i] >= ' ' && name[i] != '/' && name[i] != '\x7F';
    }
    return is_valid
               ? TESS_OK
               : tsi_error_set(error, TESS_EINVAL, "NetCDF does not allow the name '%s'", name);
}

tess_status
tsi_netcdf4_normalize(char out[TSI_PATH_MAX], const char *name, struct tsi_error *error)
{
    int32_t points[TSI_PATH_MAX];
    ptrdiff_t length = (ptrdiff_t)strlen(name);
    bool is_normal = true;
    for (const char *c = name; *c != '\0'; c++) {
        is_normal &= (unsigned char)*c < COMBINING_LEAD_BYTE;
    }
    if (!is_normal) {
        if (tsi_library_load(&unicode_library, error) != TESS_OK) {
            tsi_error_prefix(error, "cannot normalize the name '%.300s'", name);
            return TESS_EINVAL;
        }
        const ptrdiff_t count = unicode.utf8proc_decompose((const uint8_t *)name, length, points,
                                                           TSI_PATH_MAX, NFC_OPTIONS);
        length = count >= 0 && count < TSI_PATH_MAX
                     ? unicode.utf8proc_reencode(points, count, NFC_OPTIONS)
                     : -1;
    }
    if (length < 0 || length >= TSI_PATH_MAX) {
        return tsi_error_set(error, TESS_EINVAL, "NetCDF does not allow the name '%.300s'", name);
    }
    memcpy(out, is_normal ? name : (const char *)points, (size_t)length + 1);
    return TESS_OK;
}

bool
tsi_netcdf4_is_virtual_attribute(const char *name)
{
    static const char *const names[] = {"_Format", "_IsNetcdf4",        "_SuperblockVersion",
                                        "_Codecs", "_ARRAY_DIMENSIONS", "_nczarr_attr"};
    bool is = false;
    for (size_t i = 0; i < sizeof names / sizeof *names && !is; i++) {
        is = strcmp(name, names[i]) == 0;
    }
    return is;
}
