// SPDX-License-Identifier: Apache-2.0
//
// The processors of a program whose threads OpenMP has bound.
//
// With OMP_PROC_BIND or OMP_PLACES, OpenMP confines the initial thread to its first place. Threads
// that we start would inherit that mask, although the program owns the processors of all places.

#ifndef TSI_BASE_OPENMP_H
#define TSI_BASE_OPENMP_H

#include <pthread.h>

// Returns the number of processors in all places, or 0 unless OpenMP has bound the calling thread.
// It is also 0 inside a parallel region, where the other places are busy.
int tsi_openmp_processors(void);

// Lets a thread with these attributes run on those processors, if there are any.
void tsi_openmp_unbind(pthread_attr_t *attributes);

#endif
