// SPDX-License-Identifier: Apache-2.0
//
// The text may come from a peer, so it need not end with a zero, and may contain one.

#include "scheduler/wire/amounts.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

#define SEPARATORS " ,"
#define NAME_CHARACTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_-.:/"

int
tsi_amounts_find(const struct tsi_amounts *amounts, const char *name)
{
    for (int i = 0; i < amounts->count; i++) {
        if (strcmp(amounts->items[i].name, name) == 0) {
            return i;
        }
    }
    return -1;
}

static bool
add_pair(char *pair, struct tsi_amounts *amounts)
{
    const size_t length = strspn(pair, NAME_CHARACTERS);
    if (length == 0 || length >= TSI_AMOUNTS_NAME_MAX || pair[length] != '=' ||
        amounts->count == TSI_AMOUNTS_MAX) {
        return false;
    }
    pair[length] = '\0';
    const char *number = pair + length + 1;
    char *end;
    const double amount = strtod(number, &end);
    if (end == number || *end != '\0' || !isfinite(amount) || amount < 0 ||
        tsi_amounts_find(amounts, pair) >= 0) {
        return false;
    }
    memcpy(amounts->items[amounts->count].name, pair, length + 1);
    amounts->items[amounts->count++].amount = amount;
    return true;
}

bool
tsi_amounts_parse(const char *text, size_t count, struct tsi_amounts *amounts)
{
    char copy[TSI_AMOUNTS_TEXT_MAX];
    char *rest = NULL;
    amounts->count = 0;
    if (count >= sizeof copy || memchr(text, '\0', count) != NULL) {
        return false;
    }
    memcpy(copy, text, count);
    copy[count] = '\0';
    for (char *pair = strtok_r(copy, SEPARATORS, &rest); pair != NULL;
         pair = strtok_r(NULL, SEPARATORS, &rest)) {
        if (!add_pair(pair, amounts)) {
            return false;
        }
    }
    return true;
}
