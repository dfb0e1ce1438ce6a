/* The cgo shims for views, true costs, blocks, usage and several limiters; see calls.h. */
#ifndef RATELIMIT_GO_QUOTAS_H
#define RATELIMIT_GO_QUOTAS_H

#include "calls.h"

static inline go_made go_with_policies(go_limiter limiter, const ratelimit_policy *policies, size_t count) {
  ratelimit_limiter *view = NULL;
  go_error *error = go_failed(ratelimit_with_policies(POINTER(limiter), policies, count, &view));
  return (go_made){error, (go_limiter)view};
}

static inline go_decided go_charge(go_limiter limiter, const char *bytes, size_t length, int32_t kind, uint64_t cost,
                                   uint64_t now_ms) {
  ratelimit_key key = {bytes, length, kind};
  go_decided result = {0};
  result.error = go_failed(ratelimit_charge(POINTER(limiter), &key, cost, now_ms, &result.decision));
  return result;
}

static inline go_decided go_block(go_limiter limiter, const char *bytes, size_t length, int32_t kind, uint64_t ms,
                                  uint64_t now_ms) {
  ratelimit_key key = {bytes, length, kind};
  go_decided result = {0};
  result.error = go_failed(ratelimit_block(POINTER(limiter), &key, ms, now_ms, &result.decision));
  return result;
}

/* The signed change is returned in the unsigned number, bit for bit. */
static inline go_counted go_settle(go_limiter limiter, const char *bytes, size_t length, int32_t kind,
                                   ratelimit_decision decision, uint64_t cost, uint64_t now_ms) {
  ratelimit_key key = {bytes, length, kind};
  int64_t change = 0;
  go_error *error = go_failed(ratelimit_settle(POINTER(limiter), &key, &decision, cost, now_ms, &change));
  return (go_counted){error, (uint64_t)change};
}

static inline go_counted go_undo(go_limiter limiter, const char *bytes, size_t length, int32_t kind,
                                 ratelimit_decision decision, uint64_t now_ms) {
  ratelimit_key key = {bytes, length, kind};
  uint32_t refunded = 0;
  go_error *error = go_failed(ratelimit_undo(POINTER(limiter), &key, &decision, now_ms, &refunded));
  return (go_counted){error, refunded};
}

/* Returns the ticket of a refund or a rollback, or 0 if it is done. */
static inline go_started go_release(go_limiter limiter, const char *bytes, size_t length, int32_t kind,
                                    ratelimit_decision decision, bool is_undo, uintptr_t handle) {
  ratelimit_key key = {bytes, length, kind};
  go_started result = {0};
  result.error = go_failed((is_undo ? ratelimit_undo_or_start : ratelimit_refund_or_start)(
      POINTER(limiter), &key, &decision, go_done, (void *)handle, &result.ticket));
  return result;
}

/* Returns the ticket of a settlement, or without a decision that of a charge, or 0 if it is done. */
static inline go_started go_start_settle(go_limiter limiter, const char *bytes, size_t length, int32_t kind,
                                         const ratelimit_decision *decision, uint64_t cost, uintptr_t handle) {
  ratelimit_key key = {bytes, length, kind};
  go_started result = {0};
  result.error = go_failed(
      ratelimit_settle_or_start(POINTER(limiter), &key, decision, cost, go_done, (void *)handle, &result.ticket));
  return result;
}

static inline bool go_shares_counters(go_limiter limiter, go_limiter other) {
  bool are_shared = false;
  return ratelimit_shares_counters(POINTER(limiter), POINTER(other), &are_shared) == RATELIMIT_OK && are_shared;
}

static inline bool go_caps_keys(go_limiter limiter) {
  bool has_cap = false;
  return ratelimit_caps_keys(POINTER(limiter), &has_cap) == RATELIMIT_OK && has_cap;
}

typedef struct {
  go_error *error;
  size_t count;
  ratelimit_usage_t items[RATELIMIT_MAX_POLICIES];
} go_used;

static inline go_used go_usage(go_limiter limiter, const char *bytes, size_t length, int32_t kind, uint64_t now_ms) {
  ratelimit_key key = {bytes, length, kind};
  go_used result = {0};
  result.error =
      go_failed(ratelimit_usage(POINTER(limiter), &key, now_ms, result.items, RATELIMIT_MAX_POLICIES, &result.count));
  return result;
}

/* A ratelimit_request without pointers. */
typedef struct {
  go_limiter limiter;
  size_t length;
  int32_t kind;
  uint64_t cost;
} go_request;

typedef struct {
  go_error *error;
  size_t index;
  uint64_t ticket;
} go_all_started;

/* Sends the result of a wait to the Go channel whose handle is the context. */
void ratelimitGoAllDone(uintptr_t handle, go_error *error, ratelimit_decision *decisions, size_t count, size_t index);

static inline void go_all_done(void *context, int32_t status, const ratelimit_decision *decisions, size_t count,
                               size_t index) {
  go_error *error = go_failed((ratelimit_status)status);
  ratelimitGoAllDone((uintptr_t)context, error, (ratelimit_decision *)(uintptr_t)decisions, count, index);
}

/* Starts a wait for requests whose keys are concatenated in `bytes`. A timeout of 0 checks them at now_ms. */
static inline go_all_started go_all(const go_request *given, size_t count, const char *bytes, uint64_t timeout_ms,
                                    uint64_t now_ms, uintptr_t handle, ratelimit_decision *decisions) {
  ratelimit_request *requests = go_allocate(count * sizeof *requests);
  for (size_t i = 0; i < count; i++, given++) {
    requests[i] = (ratelimit_request){POINTER(given->limiter), {bytes, given->length, given->kind}, given->cost};
    bytes += given->length;
  }
  go_all_started result = {0};
  if (timeout_ms == 0) {
    result.error = go_failed(ratelimit_check_all(requests, count, now_ms, decisions, &result.index));
  } else {
    result.error = go_failed(ratelimit_consume_all_or_start(requests, count, timeout_ms, go_all_done, (void *)handle,
                                                            decisions, &result.index, &result.ticket));
  }
  free(requests);
  return result;
}

#endif
