// SPDX-License-Identifier: Apache-2.0
//
// Amounts of abstract resources, such as "GPU=2 MEM=1e9": what a worker has, or what a call needs.

#ifndef TSI_WIRE_AMOUNTS_H
#define TSI_WIRE_AMOUNTS_H

#include <stddef.h>

// The sizes include the final zero.
enum { TSI_AMOUNTS_MAX = 16, TSI_AMOUNTS_NAME_MAX = 64, TSI_AMOUNTS_TEXT_MAX = 512 };

struct tsi_amounts {
    int count;
    struct {
        char name[TSI_AMOUNTS_NAME_MAX];
        double amount;
    } items[TSI_AMOUNTS_MAX];
};

// Reads `count` characters: pairs NAME=AMOUNT, separated by spaces or commas. A name consists of
// letters, digits and "_-.:/", and occurs once. An amount is finite and not negative. Returns false
// if the text is anything else.
bool tsi_amounts_parse(const char *text, size_t count, struct tsi_amounts *amounts);

// The index of the item with this name, or −1.
int tsi_amounts_find(const struct tsi_amounts *amounts, const char *name);

#endif
