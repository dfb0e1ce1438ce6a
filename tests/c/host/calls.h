/* The library calls that the rows of table.c make, in whichever store the command line names. */
#ifndef RATELIMIT_TESTS_HOST_CALLS_H
#define RATELIMIT_TESTS_HOST_CALLS_H

#include <ratelimit.h>
#include <sched.h>
#include <semaphore.h>
#include <stdlib.h>
#include <string.h>

#include "../expect.h"

#define OK(call) (EXPECT((call) == RATELIMIT_OK) || (fprintf(stderr, "%s\n", ratelimit_last_error_message()), 0))

/* Long enough that a busy machine causes no timeout. */
enum { DEADLINE_MS = 60000, LIMIT = 1000 };

/* A URL, a directory for config.path, or empty for no store. */
static const char *store;
static const ratelimit_key ada = {"ada", 3, RATELIMIT_KEY_PLAIN};

static inline bool has_path(void) { return *store && !strstr(store, "://"); }
static inline bool has_file(void) { return has_path() || strstr(store, "file://"); }

static inline bool has_sockets(void) {
  return strstr(store, "redis://") || strstr(store, "postgres://") || strstr(store, "cluster://");
}

static inline ratelimit_config config_of(const char *name) {
  /* The window does not end while a test runs. */
  static const ratelimit_policy policy = {RATELIMIT_SLIDING_WINDOW, LIMIT, 3600000, 0};
  ratelimit_config config = RATELIMIT_CONFIG_INIT;
  config.policies = &policy;
  config.policy_count = 1;
  if (!*store) return config;
  config.name = name;
  config.name_length = strlen(name);
  config.deadline_ms = DEADLINE_MS;
  *(has_path() ? &config.path : &config.store) = store;
  *(has_path() ? &config.path_length : &config.store_length) = strlen(store);
  return config;
}

static inline ratelimit_limiter *open_config(ratelimit_config config) {
  ratelimit_limiter *limiter;
  if (!OK(ratelimit_new(&config, &limiter)) || !OK(ratelimit_ready(limiter, DEADLINE_MS))) _Exit(1);
  return limiter;
}

static inline ratelimit_limiter *open_limiter(const char *name) { return open_config(config_of(name)); }

/* Returns whether the store itself has allowed a key. */
static inline bool is_counted(ratelimit_limiter *limiter, int number) {
  ratelimit_key key = {(const char *)&number, sizeof number, RATELIMIT_KEY_PLAIN};
  ratelimit_decision decision;
  if (!OK(ratelimit_check(limiter, &key, 1, RATELIMIT_NOW, &decision))) _Exit(1);
  EXPECT(decision.kind == RATELIMIT_ALLOWED);
  return !ratelimit_is_degraded(&decision);
}

/* Checks more keys than a new file has room for. Returns how many were decided without the store. */
static inline int check_new_keys(ratelimit_limiter *limiter) {
  int degraded = 0;
  for (int i = 0; i < (has_file() ? 300 : 10); i++) degraded += !is_counted(limiter, i);
  return degraded;
}

/* The result of an asynchronous call. */
typedef struct {
  sem_t is_done;
  int32_t status;
  void (*in_callback)(void *context);
} completion;

static inline void complete(void *context, int32_t status, const ratelimit_decision *decision) {
  completion *call = context;
  (void)decision;
  call->status = status;
  if (call->in_callback) call->in_callback(call);
  sem_post(&call->is_done);
}

static inline void start_wait(ratelimit_limiter *limiter, const ratelimit_key *key, completion *call) {
  sem_init(&call->is_done, 0, 0);
  OK(ratelimit_consume_start(limiter, key, 1, RATELIMIT_FOREVER, complete, call, NULL));
}

/* It polls, because sem_wait is a cancellation point. */
static inline int32_t status_of(completion *call) {
  while (sem_trywait(&call->is_done) != 0) sched_yield();
  return call->status;
}

static inline bool is_kind(ratelimit_decision decision, int32_t kind) {
  return decision.kind == kind && !ratelimit_is_degraded(&decision);
}

/* Makes every kind of call that reaches the store, and expects the store's own answers. */
static inline void call_everything(ratelimit_limiter *limiter) {
  const ratelimit_key both[] = {ada, {"bob", 3, RATELIMIT_KEY_PLAIN}};
  const ratelimit_request requests[] = {{limiter, both[0], 1}, {limiter, both[1], 1}};
  ratelimit_decision decisions[2] = {0}, *first = decisions;
  ratelimit_usage_t usage;
  ratelimit_limiter *view = NULL;
  completion call = {0};
  uint32_t permits = 0;
  uint64_t ticket = 0;
  int64_t change = 0;
  size_t count = 0;

  EXPECT(check_new_keys(limiter) == 0);
  OK(ratelimit_check(limiter, &ada, 1, RATELIMIT_NOW, first));
  EXPECT(OK(ratelimit_refund(limiter, &ada, first, RATELIMIT_NOW, &permits)) && permits == 1);
  EXPECT(OK(ratelimit_peek(limiter, &ada, 1, RATELIMIT_NOW, first)) && is_kind(*first, RATELIMIT_ALLOWED));
  EXPECT(OK(ratelimit_check_many(limiter, both, 2, 1, RATELIMIT_NOW, decisions)) && is_kind(*first, RATELIMIT_ALLOWED));
  EXPECT(OK(ratelimit_check_all(requests, 2, RATELIMIT_NOW, decisions, &count)) && count == 2);
  EXPECT(OK(ratelimit_consume_all(requests, 2, RATELIMIT_FOREVER, decisions, &count)) && count == 2);
  EXPECT(OK(ratelimit_consume(limiter, &ada, 5, RATELIMIT_FOREVER, first)) && is_kind(*first, RATELIMIT_ALLOWED));
  EXPECT(OK(ratelimit_settle(limiter, &ada, first, 1, RATELIMIT_NOW, &change)) && change == -4);
  OK(ratelimit_charge(limiter, &ada, 1, RATELIMIT_NOW, first));
  EXPECT(OK(ratelimit_usage(limiter, &ada, RATELIMIT_NOW, &usage, 1, &count)) && usage.used == 5);
  start_wait(limiter, &ada, &call);
  EXPECT(status_of(&call) == RATELIMIT_OK);
  OK(ratelimit_check_or_start(limiter, &ada, 1, complete, &call, first, &ticket));
  EXPECT(ticket == 0 || status_of(&call) == RATELIMIT_OK);
  EXPECT(OK(ratelimit_remaining(limiter, &ada, RATELIMIT_NOW, &permits)) && permits == LIMIT - 7);
  OK(ratelimit_check(limiter, &ada, 5, RATELIMIT_NOW, first));
  OK(ratelimit_settle_or_start(limiter, &ada, first, 2, complete, &call, &ticket));
  EXPECT(ticket == 0 || status_of(&call) == RATELIMIT_OK);
  OK(ratelimit_settle_or_start(limiter, &ada, NULL, 20, complete, &call, &ticket));
  EXPECT(ticket == 0 || status_of(&call) == RATELIMIT_OK);
  EXPECT(OK(ratelimit_remaining(limiter, &ada, RATELIMIT_NOW, &permits)) && permits == LIMIT - 29);

  OK(ratelimit_with_limits(limiter, "sliding 1/hour", 14, &view));
  EXPECT(OK(ratelimit_check(view, &ada, 1, RATELIMIT_NOW, first)) && is_kind(*first, RATELIMIT_DENIED));
  OK(ratelimit_consume_or_start(view, &ada, 1, RATELIMIT_FOREVER, complete, &call, first, &ticket));
  OK(ratelimit_consume_cancel(ticket, NULL));
  OK(ratelimit_free(view));
  EXPECT(OK(ratelimit_block(limiter, &ada, 1000, RATELIMIT_NOW, first)) && ratelimit_is_blocked(first));
  OK(ratelimit_reset(limiter, &ada, NULL));
  OK(ratelimit_clear(limiter));
}

#endif
