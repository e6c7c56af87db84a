// SPDX-License-Identifier: Apache-2.0
//
// What the functions "records_search", "values_search" and "find_bin" tell of each element.

#ifndef TSI_OPS_SORT_SEARCH_KERNEL_H
#define TSI_OPS_SORT_SEARCH_KERNEL_H

enum tsi_search {
    TSI_SEARCH_LESS,        // how many of the others are less
    TSI_SEARCH_NOT_GREATER, // and how many are not greater
    TSI_SEARCH_MATCH,       // of records: 1 if one is equal, else 0; of edges: its bin, or −1
};

#endif
