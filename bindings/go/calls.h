/* Shims for cgo. They return results by value, so that Go does not allocate for out parameters. They also return the
 * error itself: a goroutine can move to another thread, and the last error is thread-local. */
#ifndef RATELIMIT_GO_CALLS_H
#define RATELIMIT_GO_CALLS_H

#include <ratelimit.h>
#include <stdlib.h>
#include <string.h>

/* An error and its strings, in one allocation. */
typedef struct {
  int32_t status;
  size_t offset;
  const char *field;
  const char *message;
} go_error;

typedef struct {
  go_error *error;
  ratelimit_decision decision;
} go_decided;

typedef struct {
  go_error *error;
  uint64_t number;
} go_counted;

/* Allocates memory. As in the library, running out of it terminates the process. */
static inline void *go_allocate(size_t size) {
  void *memory = malloc(size == 0 ? 1 : size);
  if (memory == NULL) {
    abort();
  }
  return memory;
}

/* Copies this thread's last error. Returns NULL if the call succeeded. */
static inline go_error *go_failed(ratelimit_status status) {
  if (status == RATELIMIT_OK) {
    return NULL;
  }
  const char *field = ratelimit_last_error_field(), *message = ratelimit_last_error_message();
  size_t field_size = strlen(field) + 1, message_size = strlen(message) + 1;
  go_error *error = go_allocate(sizeof *error + field_size + message_size);
  char *texts = (char *)(error + 1);
  memcpy(texts, field, field_size);
  memcpy(texts + field_size, message, message_size);
  *error = (go_error){(int32_t)status, ratelimit_last_error_offset(), texts, texts + field_size};
  return error;
}

/* Passes a warning to the Go function whose handle is the context. Go has no const. */
void ratelimitGoWarning(uintptr_t handle, char *message);

static inline void go_warn(void *context, int32_t warning, const char *message) {
  (void)warning;
  ratelimitGoWarning((uintptr_t)context, (char *)(uintptr_t)message);
}

/* A limiter as an integer. For a pointer, cgo's pointer check would allocate on every call. */
typedef uintptr_t go_limiter;
#define POINTER(limiter) ((ratelimit_limiter *)(limiter))

/* Reads the Go clock whose handle is the context. */
uint64_t ratelimitGoClock(uintptr_t handle);

static inline uint64_t go_clock(void *context) { return ratelimitGoClock((uintptr_t)context); }

typedef struct {
  go_error *error;
  go_limiter limiter;
} go_made;

/* Returns a config with default values. */
static inline ratelimit_config go_config(void) { return (ratelimit_config)RATELIMIT_CONFIG_INIT; }

/* Lets the Go function of a handle receive the warnings that belong to no limiter. */
static inline void go_on_warning(uintptr_t warning) { (void)ratelimit_on_warning(go_warn, (void *)warning); }

/* Creates a limiter. The names and values of its options are concatenated in `bytes`. The last two arguments are
 * handles of Go functions; the clock is optional. */
static inline go_made go_new(ratelimit_config config, const char *bytes, const size_t *lengths, uintptr_t warning,
                             uintptr_t clock) {
  ratelimit_option *options = go_allocate(config.option_count * sizeof *options);
  for (size_t i = 0; i < config.option_count; i++, lengths += 2) {
    options[i] = (ratelimit_option){bytes, lengths[0], bytes + lengths[0], lengths[1]};
    bytes += lengths[0] + lengths[1];
  }
  config.options = options;
  config.warning = go_warn;
  config.warning_context = (void *)warning;
  if (clock != 0) {
    config.clock = go_clock;
    config.clock_context = (void *)clock;
  }
  ratelimit_limiter *limiter = NULL;
  go_error *error = go_failed(ratelimit_new(&config, &limiter));
  free(options);
  return (go_made){error, (go_limiter)limiter};
}

static inline void go_free(go_limiter limiter) { ratelimit_free(POINTER(limiter)); }

typedef struct {
  go_error *error;
  size_t count;
  ratelimit_policy policies[RATELIMIT_MAX_POLICIES];
} go_policies;

static inline go_policies go_policies_from_text(const char *text, size_t length) {
  go_policies made = {0};
  made.error = go_failed(
      ratelimit_policies_from_text(text, length, made.policies, RATELIMIT_MAX_POLICIES, &made.count));
  return made;
}

typedef struct {
  go_error *error;
  char text[256];
} go_text;

static inline go_text go_policy_to_text(ratelimit_policy policy) {
  go_text made = {0};
  made.error = go_failed(ratelimit_policies_to_text(&policy, 1, made.text, sizeof made.text, NULL));
  return made;
}

static inline bool go_is_timed_out(ratelimit_decision decision) { return ratelimit_is_timed_out(&decision); }

static inline bool go_is_blocked(ratelimit_decision decision) { return ratelimit_is_blocked(&decision); }

static inline bool go_is_degraded(ratelimit_decision decision) { return ratelimit_is_degraded(&decision); }

static inline int32_t go_decided_by(ratelimit_decision decision) { return ratelimit_decided_by(&decision); }

static inline go_decided go_check(go_limiter limiter, const char *bytes, size_t length, int32_t kind,
                                  uint64_t cost, uint64_t now_ms) {
  ratelimit_key key = {bytes, length, kind};
  go_decided result = {0};
  result.error = go_failed(ratelimit_check(POINTER(limiter), &key, cost, now_ms, &result.decision));
  return result;
}

static inline go_decided go_peek(go_limiter limiter, const char *bytes, size_t length, int32_t kind,
                                 uint64_t cost, uint64_t now_ms) {
  ratelimit_key key = {bytes, length, kind};
  go_decided result = {0};
  result.error = go_failed(ratelimit_peek(POINTER(limiter), &key, cost, now_ms, &result.decision));
  return result;
}

/* Sends the result of a wait to the Go channel whose handle is the context. The decision is NULL after an error. */
void ratelimitGoDone(uintptr_t handle, go_error *error, ratelimit_decision *decision);

static inline void go_done(void *context, int32_t status, const ratelimit_decision *decision) {
  ratelimitGoDone((uintptr_t)context, go_failed((ratelimit_status)status), (ratelimit_decision *)(uintptr_t)decision);
}

typedef struct {
  go_error *error;
  ratelimit_decision decision;
  uint64_t ticket;
} go_started;

/* Returns the decision if it is known immediately, or else the ticket of a wait. A check ignores the timeout. */
static inline go_started go_consume(go_limiter limiter, const char *bytes, size_t length, int32_t kind, uint64_t cost,
                                    uint64_t timeout_ms, bool is_check, uintptr_t handle) {
  ratelimit_key key = {bytes, length, kind};
  go_started result = {0};
  if (is_check) {
    result.error = go_failed(ratelimit_check_or_start(POINTER(limiter), &key, cost, go_done, (void *)handle,
                                                      &result.decision, &result.ticket));
  } else {
    result.error = go_failed(ratelimit_consume_or_start(POINTER(limiter), &key, cost, timeout_ms, go_done,
                                                        (void *)handle, &result.decision, &result.ticket));
  }
  return result;
}

static inline bool go_consume_cancel(uint64_t ticket) {
  bool is_cancelled = false;
  (void)ratelimit_consume_cancel(ticket, &is_cancelled);
  return is_cancelled;
}

static inline void go_close(go_limiter limiter) { (void)ratelimit_close(POINTER(limiter)); }

/* Splits concatenated strings into parts. Returns the position after the last one. */
static inline const char *go_parts(ratelimit_part *parts, const char *bytes, const size_t *lengths, size_t count) {
  for (size_t i = 0; i < count; i++) {
    parts[i] = (ratelimit_part){bytes, lengths[i]};
    bytes += lengths[i];
  }
  return bytes;
}

static inline go_counted go_key_join(const char *bytes, const size_t *lengths, size_t count, void *buffer,
                                     size_t capacity) {
  ratelimit_part *parts = go_allocate(count * sizeof *parts);
  go_parts(parts, bytes, lengths, count);
  size_t length = 0;
  go_error *error = go_failed(ratelimit_key_join(parts, count, buffer, capacity, &length));
  free(parts);
  return (go_counted){error, length};
}

/* Checks keys that are concatenated in `bytes`. */
static inline go_error *go_check_many(go_limiter limiter, const char *bytes, const size_t *lengths,
                                      size_t count, uint64_t cost, uint64_t now_ms, ratelimit_decision *decisions) {
  ratelimit_key *keys = go_allocate(count * sizeof *keys);
  for (size_t i = 0; i < count; i++) {
    keys[i] = (ratelimit_key){bytes, lengths[i], RATELIMIT_KEY_PLAIN};
    bytes += lengths[i];
  }
  go_error *error = go_failed(ratelimit_check_many(POINTER(limiter), keys, count, cost, now_ms, decisions));
  free(keys);
  return error;
}

static inline go_counted go_remaining(go_limiter limiter, const char *bytes, size_t length, int32_t kind,
                                      uint64_t now_ms) {
  ratelimit_key key = {bytes, length, kind};
  uint32_t remaining = 0;
  go_error *error = go_failed(ratelimit_remaining(POINTER(limiter), &key, now_ms, &remaining));
  return (go_counted){error, remaining};
}

static inline go_counted go_refund(go_limiter limiter, const char *bytes, size_t length, int32_t kind,
                                   ratelimit_decision decision, uint64_t now_ms) {
  ratelimit_key key = {bytes, length, kind};
  uint32_t refunded = 0;
  go_error *error = go_failed(ratelimit_refund(POINTER(limiter), &key, &decision, now_ms, &refunded));
  return (go_counted){error, refunded};
}

static inline go_counted go_reset(go_limiter limiter, const char *bytes, size_t length, int32_t kind) {
  ratelimit_key key = {bytes, length, kind};
  bool had_row = false;
  go_error *error = go_failed(ratelimit_reset(POINTER(limiter), &key, &had_row));
  return (go_counted){error, had_row};
}

static inline go_counted go_sweep(go_limiter limiter, uint64_t now_ms) {
  go_counted result = {0};
  result.error = go_failed(ratelimit_sweep(POINTER(limiter), now_ms, &result.number));
  return result;
}

static inline go_counted go_len(go_limiter limiter) {
  go_counted result = {0};
  result.error = go_failed(ratelimit_len(POINTER(limiter), &result.number));
  return result;
}

static inline go_error *go_clear(go_limiter limiter) { return go_failed(ratelimit_clear(POINTER(limiter))); }

typedef struct {
  go_error *error;
  ratelimit_stats_t stats;
} go_stats;

static inline go_stats go_get_stats(go_limiter limiter) {
  go_stats result = {0};
  result.error = go_failed(ratelimit_stats(POINTER(limiter), &result.stats));
  return result;
}

static inline go_error *go_degraded_stats(go_limiter limiter, uint64_t *busy, uint64_t *failed) {
  return go_failed(ratelimit_degraded_stats(POINTER(limiter), busy, failed));
}

static inline go_error *go_ready(go_limiter limiter, uint64_t timeout_ms) {
  return go_failed(ratelimit_ready(POINTER(limiter), timeout_ms));
}

static inline go_counted go_save(go_limiter limiter, void *buffer, size_t capacity) {
  size_t length = 0;
  go_error *error = go_failed(ratelimit_save(POINTER(limiter), buffer, capacity, &length));
  return (go_counted){error, length};
}

typedef struct {
  go_error *error;
  ratelimit_restored restored;
} go_restored;

static inline go_restored go_restore(go_limiter limiter, const void *bytes, size_t length, uint64_t now_ms) {
  go_restored result = {0};
  result.error = go_failed(ratelimit_restore(POINTER(limiter), bytes, length, now_ms, &result.restored));
  return result;
}

#endif
