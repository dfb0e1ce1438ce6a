/* Waiting, saving, stores and their health, and whole responses. */
#include "check.h"

static ratelimit_status (*const consume)(ratelimit_limiter *, const ratelimit_key *, uint64_t, uint64_t,
                                         ratelimit_decision *) = ratelimit_consume;
static ratelimit_status (*const start)(ratelimit_limiter *, const ratelimit_key *, uint64_t, uint64_t,
                                       ratelimit_consume_fn, void *, uint64_t *) = ratelimit_consume_start;
static ratelimit_status (*const cancel)(uint64_t, bool *) = ratelimit_consume_cancel;
static ratelimit_status (*const close_limiter)(ratelimit_limiter *) = ratelimit_close;
static ratelimit_status (*const save)(const ratelimit_limiter *, void *, size_t, size_t *) = ratelimit_save;
static ratelimit_status (*const restore)(ratelimit_limiter *, const void *, size_t, uint64_t,
                                         ratelimit_restored *) = ratelimit_restore;
static bool (*const is_degraded)(const ratelimit_decision *) = ratelimit_is_degraded;
static bool (*const is_timed_out)(const ratelimit_decision *) = ratelimit_is_timed_out;
static ratelimit_status (*const respond)(const ratelimit_http_limit *, size_t, const ratelimit_part *, size_t, char *,
                                         size_t, size_t *, ratelimit_http_response *) = ratelimit_http_respond;
static ratelimit_status (*const join)(const ratelimit_cluster_config *, ratelimit_cluster **) = ratelimit_cluster_join;
static ratelimit_status (*const leave)(ratelimit_cluster *, uint64_t, bool *) = ratelimit_cluster_leave;
static ratelimit_status (*const free_cluster)(ratelimit_cluster *) = ratelimit_cluster_free;
RETURNS_STATUS(ratelimit_open, const char *, size_t, const char *, size_t, const char *, size_t, ratelimit_limiter **);
RETURNS_STATUS(ratelimit_shares_counters, ratelimit_limiter *, ratelimit_limiter *, bool *);
RETURNS_STATUS(ratelimit_caps_keys, const ratelimit_limiter *, bool *);
RETURNS_STATUS(ratelimit_refund_or_start, LIMITER_AND_KEY, const ratelimit_decision *, ratelimit_consume_fn, void *,
               uint64_t *);
RETURNS_STATUS(ratelimit_undo_or_start, LIMITER_AND_KEY, const ratelimit_decision *, ratelimit_consume_fn, void *,
               uint64_t *);
RETURNS_STATUS(ratelimit_settle_or_start, LIMITER_AND_KEY, const ratelimit_decision *, uint64_t, ratelimit_consume_fn,
               void *, uint64_t *);
HAS_TYPE(ratelimit_throttle_warning, const char *, const char *);

/* External linkage makes the linker resolve the functions that the program does not call. */
ratelimit_status (*pin_ready)(ratelimit_limiter *, uint64_t) = ratelimit_ready;
ratelimit_status (*pin_degraded_stats)(const ratelimit_limiter *, uint64_t *, uint64_t *) = ratelimit_degraded_stats;
ratelimit_status (*pin_on_warning)(ratelimit_warning_fn, void *) = ratelimit_on_warning;
ratelimit_status (*pin_leave_all)(uint64_t, bool *) = ratelimit_cluster_leave_all;
ratelimit_status (*pin_consume_or_start)(ratelimit_limiter *, const ratelimit_key *, uint64_t, uint64_t,
                                         ratelimit_consume_fn, void *, ratelimit_decision *,
                                         uint64_t *) = ratelimit_consume_or_start;
int32_t (*pin_decided_by)(const ratelimit_decision *) = ratelimit_decided_by;

static const ratelimit_key ada = {"ada", 3, RATELIMIT_KEY_PLAIN};
static const ratelimit_policy policy = {RATELIMIT_FIXED_WINDOW, 5, 60000, 0};

static void done(void *context, int32_t status, const ratelimit_decision *decision) {
  (void)context, (void)status, (void)decision;
}

static int32_t increment(void *context, const char *key, uint64_t window, uint64_t expires_at_ms, uint64_t *count) {
  (void)key, (void)window, (void)expires_at_ms;
  *count = ++*(uint64_t *)context;
  return 0;
}

static int numbers_stay(void) {
  CHECK(RATELIMIT_DAMAGED == 9 && RATELIMIT_NEWER_VERSION == 10 && RATELIMIT_TOO_MANY_KEYS == 11);
  CHECK(RATELIMIT_CLOSED == 12 && RATELIMIT_TOO_MANY_WAITERS == 13 && RATELIMIT_UNSUPPORTED == 108);
  CHECK(RATELIMIT_FILE_ERROR == 109 && RATELIMIT_FOREIGN_FILE == 110 && RATELIMIT_FILE_IN_USE == 111);
  CHECK(RATELIMIT_ON_STORE_ERROR_DEFAULT == 0 && RATELIMIT_ON_STORE_ERROR_ALLOW == 3);
  CHECK(RATELIMIT_ON_STORE_ERROR_DENY == 1);
  CHECK(RATELIMIT_ON_STORE_ERROR_LOCAL == 2 && RATELIMIT_WARNING_STORE == 2 && RATELIMIT_FOREVER == UINT64_MAX);
  CHECK(RATELIMIT_NOT_READY == 112 && RATELIMIT_DECIDED_BY_STORE == 0);
  CHECK(RATELIMIT_DECIDED_BY_LOCAL == 1 && RATELIMIT_DECIDED_BY_NOBODY == 2);
  return 0;
}

static int waits_and_saves(void) {
  ratelimit_limiter *limiter;
  ratelimit_decision decision;
  CHECK(ratelimit_new_from_text("sliding 1/day", 13, &limiter) == RATELIMIT_OK);
  CHECK(consume(limiter, &ada, 1, RATELIMIT_FOREVER, &decision) == RATELIMIT_OK && decision.kind == RATELIMIT_ALLOWED);
  CHECK(consume(limiter, &ada, 1, 1, &decision) == RATELIMIT_OK && is_timed_out(&decision) && !is_degraded(&decision));
  uint64_t ticket;
  bool cancelled;
  CHECK(start(limiter, &ada, 1, RATELIMIT_FOREVER, done, NULL, &ticket) == RATELIMIT_OK);
  CHECK(cancel(ticket, &cancelled) == RATELIMIT_OK && cancelled);

  char bytes[1000];
  size_t length;
  ratelimit_restored restored[2] = {{0, 0}, {7, 7}};
  CHECK(save(limiter, bytes, sizeof bytes, &length) == RATELIMIT_OK && ratelimit_clear(limiter) == RATELIMIT_OK);
  CHECK(restore(limiter, bytes, length, RATELIMIT_NOW, restored) == RATELIMIT_OK);
  CHECK(restored[0].keys == 1 && restored[0].changed_policies == 0 && restored[1].keys == 7);
  CHECK(close_limiter(limiter) == RATELIMIT_OK && consume(limiter, &ada, 1, 1, &decision) == RATELIMIT_CLOSED);
  return ratelimit_free(limiter) != RATELIMIT_OK;
}

/* Makes a limiter in a store, and takes one permit. */
static int counts(ratelimit_config config, uint32_t remaining) {
  config.policies = &policy, config.policy_count = 1;
  config.name = "login", config.name_length = 5;
  config.on_store_error = RATELIMIT_ON_STORE_ERROR_DENY, config.deadline_ms = 30000;
  ratelimit_limiter *limiter;
  ratelimit_decision decision;
  CHECK(ratelimit_new(&config, &limiter) == RATELIMIT_OK);
  CHECK(ratelimit_check(limiter, &ada, 1, RATELIMIT_NOW, &decision) == RATELIMIT_OK);
  CHECK(!is_degraded(&decision) && decision.remaining == remaining);
  return ratelimit_free(limiter) != RATELIMIT_OK;
}

static int stores(void) {
  ratelimit_config own = RATELIMIT_CONFIG_INIT, connected = RATELIMIT_CONFIG_INIT;
  CHECK(!own.path && !own.path_length && !own.store && !own.store_length && own.refusal_memory_ms == 1000);
#ifdef __linux__
  ratelimit_config folder = RATELIMIT_CONFIG_INIT;
  folder.path = "limits", folder.path_length = 6;
  CHECK(counts(folder, 4) == 0);
#endif
  uint64_t count = 2;
  const ratelimit_increment_fn function = increment;
  own.increment = function, own.increment_context = &count;
  CHECK(counts(own, 2) == 0);

  ratelimit_cluster_config joining = RATELIMIT_CLUSTER_CONFIG_INIT;
  CHECK(joining.size == sizeof joining && joining.addresses == NULL && joining.addresses_length == 0);
  joining.listen = "127.0.0.1:0", joining.listen_length = 11;
  joining.name = "shop", joining.name_length = 4;
  joining.secret = "0123456789abcdef0123456789abcdef", joining.secret_length = 32;
  joining.max_identities = 10;
  ratelimit_cluster *cluster;
  bool in_order;
  CHECK(join(&joining, &cluster) == RATELIMIT_OK);
  connected.cluster = cluster;
  CHECK(counts(connected, 4) == 0);
  CHECK(leave(cluster, 30000, &in_order) == RATELIMIT_OK && in_order && free_cluster(cluster) == RATELIMIT_OK);
  return 0;
}

static int opens_by_url(void) {
  ratelimit_limiter *limiter;
  ratelimit_decision decision;
  OK(ratelimit_open("sliding 5/day", 13, "api", 3, "memory://", 9, &limiter));
  OK(ratelimit_check(limiter, &ada, 1, RATELIMIT_NOW, &decision));
  CHECK(decision.remaining == 4);
  bool are_shared = false;
  CHECK(ratelimit_shares_counters(limiter, limiter, &are_shared) == RATELIMIT_OK && are_shared);
  bool has_cap = false;
  CHECK(ratelimit_caps_keys(limiter, &has_cap) == RATELIMIT_OK && has_cap);
  uint64_t ticket = 1;
  CHECK(ratelimit_refund_or_start(limiter, &ada, &decision, done, NULL, &ticket) == RATELIMIT_OK && ticket == 0);
  CHECK(ratelimit_undo_or_start(limiter, &ada, &decision, done, NULL, &ticket) == RATELIMIT_OK && ticket == 0);
  CHECK(ratelimit_settle_or_start(limiter, &ada, NULL, 2, done, NULL, &ticket) == RATELIMIT_OK && ticket == 0);
  OK(ratelimit_check(limiter, &ada, 1, RATELIMIT_NOW, &decision));
  CHECK(decision.remaining == 2);
  OK(ratelimit_free(limiter));
  return 0;
}

static int throttles_warnings(void) {
  const char *note = ratelimit_throttle_warning("a warning about one limiter");
  CHECK(note && !*note && !ratelimit_throttle_warning(NULL));
  return 0;
}

static int responds(void) {
  ratelimit_decision decision = {RATELIMIT_DENIED, 0, 5, 0, 1, 0, 5000, 5000, 0};
  ratelimit_http_limit limit = RATELIMIT_HTTP_LIMIT_INIT;
  limit.policies = &policy, limit.policy_count = 1, limit.decision = &decision;
  char text[2000];
  size_t length;
  ratelimit_http_response responses[2] = {{0}, {.status = 7}}, *response = responses;
  CHECK(respond(&limit, 1, NULL, 0, text, sizeof text, &length, response) == RATELIMIT_OK && responses[1].status == 7);
  CHECK(response->status == 429 && response->content_type[0] != 0 && response->body[0] != 0);
  CHECK(strstr(response->fields, "q=5;w=60") != NULL && response->warning[0] == 0);
  return 0;
}

int main(void) {
  if (numbers_stay() || waits_and_saves() || stores() || opens_by_url() || throttles_warnings() || responds()) return 1;
  puts("ok");
  return 0;
}
