// SPDX-License-Identifier: Apache-2.0
//
// What a machine's end would leave of a file: a recorder of the order in which a test program
// writes files, cuts them, brings them to the disk and gives them names. A program that was linked
// with tests/planted/disk_order.c has it for the calls of the C library.

#ifndef TESS_TEST_DISK_ORDER_H
#define TESS_TEST_DISK_ORDER_H

struct disk_order {
    int writes;
    int names;       // that files got by being renamed
    int early_names; // of them, while something of the file was not on the disk
    int early_cuts;  // files that became shorter while something of them was not on the disk
};

// Forgets all that was recorded.
void disk_order_begin(void);
struct disk_order disk_order(void);

// Whether all that was written to the file, and the name that it got, is on the disk.
bool disk_order_is_kept(const char *path);

#endif
