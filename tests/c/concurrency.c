/* Concurrency limits without a store. host/table.c has the stores and forks. */
#include <pthread.h>
#include <ratelimit.h>
#include <sched.h>
#include <stdlib.h>
#include <string.h>

#include "expect.h"

#define OK(call) EXPECT((call) == RATELIMIT_OK)
#define FAILS(call, status, text) EXPECT((call) == (status) && strstr(ratelimit_last_error_message(), text))

static const ratelimit_key ada = {"ada", 3, RATELIMIT_KEY_PLAIN};

static ratelimit_concurrency *open_one_place(void) {
  ratelimit_concurrency *jobs;
  if (!OK(ratelimit_concurrency_open(1, 0, NULL, 0, &jobs))) exit(1);
  return jobs;
}

static uint32_t in_flight(const ratelimit_concurrency *jobs) {
  uint32_t count = 99;
  OK(ratelimit_in_flight(jobs, &ada, &count));
  return count;
}

static void views_share_leases_that_outlive_them(void) {
  ratelimit_concurrency *jobs = open_one_place(), *other = open_one_place(), *view = NULL;
  ratelimit_lease *first = NULL, *second;
  ratelimit_decision made;
  EXPECT(OK(ratelimit_acquire(jobs, &ada, 0, &first, &made)) && first && made.kind == RATELIMIT_ALLOWED);
  second = first;
  EXPECT(OK(ratelimit_acquire(jobs, &ada, 0, &second, &made)) && !second && made.retry_after_ms == 1000);
  EXPECT(OK(ratelimit_acquire(jobs, &ada, 5, &second, &made)) && !second && ratelimit_is_timed_out(&made));
  OK(ratelimit_concurrency_with_limit(jobs, 3, &view));
  OK(ratelimit_concurrency_free(jobs));
  EXPECT(OK(ratelimit_acquire(view, &ada, 0, &second, &made)) && made.limit == 3 && made.remaining == 1);
  EXPECT(in_flight(view) == 2 && in_flight(other) == 0);
  EXPECT(OK(ratelimit_release(first)) && in_flight(view) == 1);
  OK(ratelimit_concurrency_free(view));
  OK(ratelimit_concurrency_free(other));
  OK(ratelimit_release(second));
}

/* Only the place protects it. */
static volatile int finished;

static void *work(void *jobs) {
  ratelimit_lease *lease;
  for (int i = 0; i < 25 && ratelimit_acquire(jobs, &ada, RATELIMIT_FOREVER, &lease, NULL) == RATELIMIT_OK; i++) {
    int before = finished;
    sched_yield();
    finished = before + 1;
    ratelimit_release(lease);
  }
  return NULL;
}

static void threads_wait_for_the_place(void) {
  ratelimit_concurrency *jobs = open_one_place();
  pthread_t threads[4];
  for (int i = 0; i < 4; i++) EXPECT(pthread_create(&threads[i], NULL, work, jobs) == 0);
  for (int i = 0; i < 4; i++) EXPECT(pthread_join(threads[i], NULL) == 0);
  EXPECT(finished == 100 && in_flight(jobs) == 0);
  OK(ratelimit_concurrency_free(jobs));
}

static void invalid_arguments_are_named(void) {
  const ratelimit_option lockout = {"lockout_ms", 10, "5", 1}, store = {"store", 5, "memory://", 9};
  ratelimit_concurrency *jobs = open_one_place(), *none = NULL;
  ratelimit_lease *lease = NULL;
  FAILS(ratelimit_concurrency_open(1001, 0, NULL, 0, &none), RATELIMIT_OUT_OF_RANGE, "limit is 1001, must be");
  FAILS(ratelimit_concurrency_open(1, 999, NULL, 0, &none), RATELIMIT_OUT_OF_RANGE, "from 1000 to 86400000");
  EXPECT(strcmp(ratelimit_last_error_field(), "lease_ms") == 0);
  FAILS(ratelimit_concurrency_open(1, 0, &lockout, 1, &none), RATELIMIT_MALFORMED, "lockout_ms does not apply");
  FAILS(ratelimit_concurrency_open(1, 0, &store, 1, &none), RATELIMIT_MALFORMED, "name");
  FAILS(ratelimit_concurrency_open(1, 0, NULL, 1, &none), RATELIMIT_NULL_POINTER, "options is NULL");
  FAILS(ratelimit_concurrency_open(1, 0, NULL, 0, NULL), RATELIMIT_NULL_POINTER, "jobs is NULL");
  FAILS(ratelimit_concurrency_with_limit(jobs, 1001, &none), RATELIMIT_OUT_OF_RANGE, "from 0 to 1000");
  FAILS(ratelimit_concurrency_with_limit(jobs, 1, NULL), RATELIMIT_NULL_POINTER, "view is NULL");
  FAILS(ratelimit_acquire(NULL, &ada, 0, &lease, NULL), RATELIMIT_NULL_POINTER, "jobs is NULL");
  FAILS(ratelimit_acquire(jobs, NULL, 0, &lease, NULL), RATELIMIT_NULL_POINTER, "key is NULL");
  FAILS(ratelimit_acquire(jobs, &ada, 0, NULL, NULL), RATELIMIT_NULL_POINTER, "lease is NULL");
  FAILS(ratelimit_in_flight(jobs, &ada, NULL), RATELIMIT_NULL_POINTER, "count is NULL");
  EXPECT(!none && !lease && in_flight(jobs) == 0);
  OK(ratelimit_release(NULL));
  OK(ratelimit_concurrency_free(NULL));
  OK(ratelimit_concurrency_free(jobs));
}

int main(void) {
  views_share_leases_that_outlive_them();
  threads_wait_for_the_place();
  invalid_arguments_are_named();
  return expect_report(stdout, "concurrency");
}
