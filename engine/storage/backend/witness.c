// SPDX-License-Identifier: Apache-2.0
//
// A task whose chunks have arrived draws a ticket and waits. A check begins when as many tasks wait
// as are still reading, so that the server stays busy while the tasks that it releases compute. If
// a check fails, each of its tasks makes its own, and so gets its own error.

#include "engine/storage/backend/witness.h"

#include <string.h>

#include "engine/base/clock.h"
#include "engine/base/gate.h"
#include "engine/base/number.h"
#include "engine/base/shared_fs.h"
#include "engine/base/thread.h"

#define ARRAYS_MAX 128
// After so long the document is requested again, which finds changes that leave the chunks alone.
// While the array is being read, a check must also have served so many tasks.
#define VALID_NS TSI_SECOND
#define SERVED_MIN 64
// The machines of one service may disagree about the time by so much.
#define SKEW_S 60
// How often a task that waits looks whether it is cancelled.
#define LOOK_NS (50 * TSI_MILLISECOND)

struct tsi_witness_array {
    uint64_t mark;
    int user_count;
    int reading_count;
    bool is_being_checked;
    uint64_t last_ticket;
    uint64_t passed_ticket; // checks have succeeded for the tickets up to this one
    uint64_t failed_ticket; // and have failed for the others up to this one
    int64_t answered;       // the Date of the last check that succeeded; 0: it has expired
    uint64_t checked_ns;
    uint64_t listed; // when the last check began that looked for records and succeeded
};

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t changed;
static pthread_once_t once = PTHREAD_ONCE_INIT;
static struct tsi_witness_array arrays[ARRAYS_MAX];

// Also for a child process, which does not have the threads of the tasks.
static void
reset(void)
{
    pthread_mutex_init(&mutex, NULL);
    tsi_thread_condition_init(&changed);
    memset(arrays, 0, sizeof arrays);
}

static void
prepare(void)
{
    reset();
    pthread_atfork(NULL, NULL, reset);
}

// The array may change while this process is stopped, so its pauses count.
static uint64_t
now_ns(void)
{
    return tsi_clock_ns() + tsi_clock_missed_ns();
}

static struct tsi_witness_array *
find_array(uint64_t mark)
{
    struct tsi_witness_array *oldest = NULL;
    for (struct tsi_witness_array *one = arrays; one < arrays + ARRAYS_MAX; one++) {
        if (one->mark == mark) {
            return one;
        }
        if (one->user_count == 0 && (oldest == NULL || one->checked_ns < oldest->checked_ns)) {
            oldest = one;
        }
    }
    if (oldest != NULL) {
        *oldest = (struct tsi_witness_array){.mark = mark};
    }
    return oldest;
}

struct tsi_witness
tsi_witness_enter(uint64_t mark)
{
    pthread_once(&once, prepare);
    pthread_mutex_lock(&mutex);
    struct tsi_witness_array *array = find_array(mark);
    if (array != NULL) {
        const bool has_served =
            array->user_count == 0 || array->last_ticket >= array->passed_ticket + SERVED_MIN;
        if (has_served && now_ns() >= array->checked_ns + VALID_NS) {
            array->answered = 0;
        }
        array->user_count++;
        array->reading_count++;
    }
    pthread_mutex_unlock(&mutex);
    return (struct tsi_witness){.array = array, .is_reading = true};
}

static bool
are_older(const struct tsi_witness_dates *dates, int64_t answered)
{
    return dates->modified > 0 && dates->modified < answered - SKEW_S;
}

static bool
is_passed(const struct tsi_witness_array *array, uint64_t ticket,
          const struct tsi_witness_dates *dates)
{
    return ticket <= array->passed_ticket || are_older(dates, array->answered);
}

// The check of old chunks is not delayed, since it also serves those that arrive later.
static bool
is_due(const struct tsi_witness_array *array, const struct tsi_witness_dates *dates)
{
    const uint64_t settled = tsi_number_larger_u64(array->passed_ticket, array->failed_ticket);
    const bool has_company = array->last_ticket - settled >= (uint64_t)array->reading_count;
    return !array->is_being_checked && (has_company || are_older(dates, dates->answered));
}

bool
tsi_witness_must_check(struct tsi_witness *witness, const struct tsi_witness_dates *dates,
                       const tess_task *task)
{
    struct tsi_witness_array *array = witness->array;
    if (array == NULL) {
        return true;
    }
    pthread_mutex_lock(&mutex);
    const uint64_t ticket = ++array->last_ticket;
    bool has_paused = false;
    array->reading_count--;
    witness->is_reading = false;
    while (!is_passed(array, ticket, dates) && ticket > array->failed_ticket &&
           !is_due(array, dates) && !task->is_cancelled(task)) {
        if (!has_paused) {
            tsi_gate_pause();
            has_paused = true;
        }
        (void)tsi_thread_wait_until(&changed, &mutex, tsi_clock_ns() + LOOK_NS);
    }
    const bool must_check = !is_passed(array, ticket, dates);
    if (must_check && ticket > array->failed_ticket && !array->is_being_checked) {
        witness->is_checking = array->is_being_checked = true;
        witness->covered_ticket = array->last_ticket;
    }
    pthread_mutex_unlock(&mutex);
    if (has_paused) {
        tsi_gate_resume();
    }
    return must_check;
}

bool
tsi_witness_must_list(struct tsi_witness *witness, uint64_t since)
{
    pthread_mutex_lock(&mutex);
    const bool must = witness->array == nullptr || since == 0 || witness->array->listed <= since;
    pthread_mutex_unlock(&mutex);
    witness->listed = must ? tsi_shared_fs_now() : 0;
    return must;
}

void
tsi_witness_leave(struct tsi_witness *witness, const struct tsi_witness_dates *checked)
{
    struct tsi_witness_array *array = witness->array;
    if (array == NULL) {
        return;
    }
    pthread_mutex_lock(&mutex);
    array->user_count--;
    array->reading_count -= witness->is_reading;
    if (checked != nullptr && witness->listed > array->listed) {
        array->listed = witness->listed;
    }
    if (witness->is_checking) {
        array->is_being_checked = false;
        *(checked != NULL ? &array->passed_ticket : &array->failed_ticket) =
            witness->covered_ticket;
        array->answered = checked != NULL ? checked->answered : 0;
        array->checked_ns = now_ns();
    }
    if (witness->is_checking || witness->is_reading) {
        pthread_cond_broadcast(&changed);
    }
    pthread_mutex_unlock(&mutex);
}
