/* Tests waiting, and an exact limit for several threads: `smoke STORE_URL...`. tests/c has the other programs. */
#define _XOPEN_SOURCE 700
#include <pthread.h>
#include <ratelimit.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <string.h>

#include "c/expect.h"

enum { THREADS = 4, LIMIT = 100, TIMEOUT_MS = 60000 };

static const ratelimit_key ada = {"ada", 3, RATELIMIT_KEY_PLAIN};
static atomic_int allowed, failed;
static sem_t finished;

static ratelimit_limiter *open_limit(const char *store, const char *name, uint64_t limit, uint64_t window_ms) {
  ratelimit_policy policy = {RATELIMIT_SLIDING_WINDOW, limit, window_ms, 0};
  ratelimit_option options[] = {
      {"store", 5, store, strlen(store)},
      {"name", 4, name, strlen(name)},
      {"deadline_ms", 11, "60000", 5},
  };
  ratelimit_config config = RATELIMIT_CONFIG_INIT;
  ratelimit_limiter *limiter = NULL;
  config.policies = &policy;
  config.policy_count = 1;
  config.options = options;
  config.option_count = sizeof options / sizeof options[0];
  if (!EXPECT(ratelimit_new(&config, &limiter) == RATELIMIT_OK && ratelimit_ready(limiter, TIMEOUT_MS) == RATELIMIT_OK)) {
    fprintf(stderr, "%s\n", ratelimit_last_error_message());
  }
  return limiter;
}

static void count(int32_t status, const ratelimit_decision *decision) {
  if (status != RATELIMIT_OK || ratelimit_decided_by(decision) != RATELIMIT_DECIDED_BY_STORE) failed++;
  else if (decision->kind == RATELIMIT_ALLOWED) allowed++;
}

static void *check(void *limiter) {
  for (int call = 0; call < LIMIT; call++) {
    ratelimit_decision decision;
    count(ratelimit_check(limiter, &ada, 1, RATELIMIT_NOW, &decision), &decision);
  }
  return NULL;
}

static void share(const char *store) {
  pthread_t threads[THREADS];
  ratelimit_limiter *limiters[THREADS];
  allowed = 0;
  for (int i = 0; i < THREADS; i++) limiters[i] = open_limit(store, "exact", LIMIT, 3600000);
  for (int i = 0; i < THREADS; i++) EXPECT(pthread_create(&threads[i], NULL, check, limiters[i]) == 0);
  for (int i = 0; i < THREADS; i++) {
    EXPECT(pthread_join(threads[i], NULL) == 0 && ratelimit_free(limiters[i]) == RATELIMIT_OK);
  }
  EXPECT(allowed == LIMIT && failed == 0);
}

static void on_done(void *context, int32_t status, const ratelimit_decision *decision) {
  (void)context;
  count(status, decision);
  sem_post(&finished);
}

/* Waits in this thread, then through the library's thread, then here again. Three permits span two windows. */
static void wait_for_permits(const char *store) {
  ratelimit_limiter *limiter = open_limit(store, "paced", 1, 50);
  ratelimit_decision first, last;
  uint64_t ticket;
  allowed = 0;
  count(ratelimit_consume(limiter, &ada, 1, TIMEOUT_MS, &first), &first);
  if (EXPECT(ratelimit_consume_start(limiter, &ada, 1, TIMEOUT_MS, on_done, NULL, &ticket) == RATELIMIT_OK)) {
    EXPECT(sem_wait(&finished) == 0);
  }
  count(ratelimit_consume(limiter, &ada, 1, TIMEOUT_MS, &last), &last);
  EXPECT(allowed == 3 && failed == 0 && last.at_ms - first.at_ms >= 100);
  EXPECT(ratelimit_free(limiter) == RATELIMIT_OK);
}

int main(int argc, char **argv) {
  if (EXPECT(argc >= 2 && sem_init(&finished, 0, 0) == 0)) {
    wait_for_permits("memory://");
    for (int i = 1; i < argc; i++) {
      wait_for_permits(argv[i]);
      share(argv[i]);
    }
  }
  return expect_report(stdout, "smoke");
}
