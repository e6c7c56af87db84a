// SPDX-License-Identifier: Apache-2.0
//
// The identity of the running kernel, which containers share with their host.

#ifndef TSI_BASE_BOOT_H
#define TSI_BASE_BOOT_H

#define TSI_BOOT_ID_MAX 40

// Reads the identity as a line of text without its end. Returns false if the system hides it.
bool tsi_boot_read_id(char out[TSI_BOOT_ID_MAX]);

#endif
