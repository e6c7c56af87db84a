// SPDX-License-Identifier: Apache-2.0
//
// The inputs of tsi_function_scan_linked(), which continues each row from an earlier result.
//
// A *link* names that result as row · TSI_LINK_ROW + source. The source is the number of an input
// with carried rows, or TSI_LINK_OWN for the task's own result. The numbers are stored in programs.

#ifndef TSI_OPS_SCAN_GROUPED_KERNEL_H
#define TSI_OPS_SCAN_GROUPED_KERNEL_H

enum { TSI_LINKED_ELEMENTS, TSI_LINKED_LINKS, TSI_LINKED_CARRIES };

enum {
    TSI_LINK_NONE = -1, // the row is the first of its group
    TSI_LINK_OWN = 0,
    TSI_LINK_ROW = 64,
};

#endif
