/* In-memory limiters, policies, keys, HTTP helpers and constants. */
#include "check.h"

/* A function whose type changed does not compile here. */
static ratelimit_status (*const new)(const ratelimit_config *, ratelimit_limiter **) = ratelimit_new;
static ratelimit_status (*const new_from_text)(const char *, size_t, ratelimit_limiter **) = ratelimit_new_from_text;
static ratelimit_status (*const free_limiter)(ratelimit_limiter *) = ratelimit_free;
static ratelimit_status (*const check)(ratelimit_limiter *, const ratelimit_key *, uint64_t, uint64_t,
                                       ratelimit_decision *) = ratelimit_check;
static ratelimit_status (*const check_many)(ratelimit_limiter *, const ratelimit_key *, size_t, uint64_t, uint64_t,
                                            ratelimit_decision *) = ratelimit_check_many;
static ratelimit_status (*const peek)(const ratelimit_limiter *, const ratelimit_key *, uint64_t, uint64_t,
                                      ratelimit_decision *) = ratelimit_peek;
static ratelimit_status (*const remaining)(const ratelimit_limiter *, const ratelimit_key *, uint64_t,
                                           uint32_t *) = ratelimit_remaining;
static ratelimit_status (*const refund)(ratelimit_limiter *, const ratelimit_key *, const ratelimit_decision *,
                                        uint64_t, uint32_t *) = ratelimit_refund;
static ratelimit_status (*const reset)(ratelimit_limiter *, const ratelimit_key *, bool *) = ratelimit_reset;
static ratelimit_status (*const sweep)(ratelimit_limiter *, uint64_t, uint64_t *) = ratelimit_sweep;
static ratelimit_status (*const len)(const ratelimit_limiter *, uint64_t *) = ratelimit_len;
static ratelimit_status (*const stats)(const ratelimit_limiter *, ratelimit_stats_t *) = ratelimit_stats;
static ratelimit_status (*const clear)(ratelimit_limiter *) = ratelimit_clear;
static ratelimit_status (*const from_text)(const char *, size_t, ratelimit_policy *, size_t,
                                           size_t *) = ratelimit_policies_from_text;
static ratelimit_status (*const to_text)(const ratelimit_policy *, size_t, char *, size_t,
                                         size_t *) = ratelimit_policies_to_text;
static ratelimit_status (*const key_join)(const ratelimit_part *, size_t, void *, size_t,
                                          size_t *) = ratelimit_key_join;
static ratelimit_status (*const http_client)(const ratelimit_http_client_options *, const ratelimit_part *,
                                             const ratelimit_part *, size_t, char *, size_t, size_t *,
                                             bool *) = ratelimit_http_client;
static ratelimit_status (*const http_header_key)(const ratelimit_part *, size_t, void *, size_t,
                                                 size_t *) = ratelimit_http_header_key;
static ratelimit_status (*const http_fields)(const ratelimit_http_limit *, size_t, char *, size_t,
                                             size_t *) = ratelimit_http_fields;
static ratelimit_status (*const http_refusal)(const ratelimit_http_limit *, const ratelimit_part *, size_t, uint32_t *,
                                              const char **, char *, size_t, size_t *) = ratelimit_http_refusal;
static ratelimit_status (*const http_refunds)(const ratelimit_http_statuses *, size_t, uint32_t,
                                              bool *) = ratelimit_http_refunds;
static const char *(*const error_message)(void) = ratelimit_last_error_message;
static const char *(*const error_field)(void) = ratelimit_last_error_field;
static size_t (*const error_offset)(void) = ratelimit_last_error_offset;
static const char *(*const status_text)(int32_t) = ratelimit_status_text;
static uint32_t (*const abi_version)(void) = ratelimit_abi_version;
static const char *(*const version)(void) = ratelimit_version;

/* The names of types and fields. */
ratelimit_clock_fn pin_clock = (uint64_t (*)(void *))0;
ratelimit_algorithm pin_algorithm = RATELIMIT_FIXED_WINDOW;
ratelimit_decider pin_decider = RATELIMIT_DECIDED_BY_STORE;
ratelimit_http_style pin_style = RATELIMIT_HTTP_STANDARD;
ratelimit_key_kind pin_key_kind = RATELIMIT_KEY_PLAIN;
ratelimit_kind pin_kind = RATELIMIT_ALLOWED;
ratelimit_on_store_error pin_on_store_error = RATELIMIT_ON_STORE_ERROR_ALLOW;
ratelimit_warning pin_warning = RATELIMIT_WARNING_STORE;
ratelimit_option pin_option = {.name = "name", .name_length = 4, .value = "api", .value_length = 3};
ratelimit_request pin_request = {.limiter = NULL, .key = {.bytes = "", .length = 0, .kind = 0}, .cost = 1};
ratelimit_cluster_config pin_cluster_config = {.options = &pin_option, .option_count = 1};
ratelimit_decision pin_decision = {.reserved = 0};
ratelimit_part pin_part = {.bytes = "ada", .length = 3};

static uint64_t clock_ms(void *context) {
  return *(uint64_t *)context;
}

static void warn(void *context, int32_t warning, const char *message) {
  (void)context, (void)warning, (void)message;
}

/* Room for values, and bytes behind them that no call may write. */
#define GUARDED(type, count) \
  struct { \
    type value[count]; \
    unsigned char behind[64]; \
  }
#define IS_INTACT(guarded) (memcmp((guarded).behind, untouched, sizeof untouched) == 0)
static const unsigned char untouched[64];

static int numbers_stay(void) {
  CHECK(RATELIMIT_OK == 0 && RATELIMIT_OUT_OF_RANGE == 1 && RATELIMIT_NOT_WHOLE_MILLISECONDS == 2);
  CHECK(RATELIMIT_BUCKET_TOO_LARGE == 3 && RATELIMIT_SLIDING_LOG_TOO_LONG == 4 && RATELIMIT_POLICY_COUNT == 5);
  CHECK(RATELIMIT_POLICY_SYNTAX == 6 && RATELIMIT_NOT_AN_INTEGER == 7 && RATELIMIT_MALFORMED == 8);
  CHECK(RATELIMIT_NULL_POINTER == 100 && RATELIMIT_UNKNOWN_VALUE == 101 && RATELIMIT_CONFIG_SIZE == 102);
  CHECK(RATELIMIT_TOO_LONG == 103 && RATELIMIT_BUFFER_TOO_SMALL == 104 && RATELIMIT_FREED == 105);
  CHECK(RATELIMIT_NOT_A_LIMITER == 106 && RATELIMIT_PANICKED == 107 && RATELIMIT_WARNING_FORKED == 1);
  CHECK(RATELIMIT_FIXED_WINDOW == 1 && RATELIMIT_TOKEN_BUCKET == 2 && RATELIMIT_SLIDING_WINDOW == 3);
  CHECK(RATELIMIT_KEY_PLAIN == 0 && RATELIMIT_KEY_PARTS == 1 && RATELIMIT_MAX_POLICIES == 4);
  CHECK(RATELIMIT_ALLOWED == 0 && RATELIMIT_DENIED == 1 && RATELIMIT_SATURATED == 2 && RATELIMIT_EXCEEDS_LIMIT == 3);
  CHECK(RATELIMIT_HTTP_STANDARD == 0 && RATELIMIT_HTTP_LEGACY == 1 && RATELIMIT_HTTP_OFF == 2);
  CHECK(RATELIMIT_NEVER == UINT64_MAX && RATELIMIT_NOW == UINT64_MAX && RATELIMIT_NO_OFFSET == SIZE_MAX);
  CHECK(RATELIMIT_HTTP_REFUSED_WITHIN == UINT32_MAX && RATELIMIT_DEFAULT_MAX_IDENTITIES == 100000);
  CHECK(RATELIMIT_ABI_VERSION == 0 && abi_version() == RATELIMIT_ABI_VERSION && version()[0] != 0);
  CHECK(RATELIMIT_VERSION_MAJOR + RATELIMIT_VERSION_MINOR + RATELIMIT_VERSION_PATCH > 0);
  CHECK(RATELIMIT_VERSION[0] != 0 && strcmp(status_text(RATELIMIT_OK), "") != 0);
  return 0;
}

static int limiters_decide(void) {
  uint64_t now_ms = 60000;
  ratelimit_policy policy = {RATELIMIT_FIXED_WINDOW, 2, 60000, 0};
  ratelimit_config config = RATELIMIT_CONFIG_INIT;
  config.policies = &policy;
  config.policy_count = 1;
  config.max_identities = 10;
  config.clock = clock_ms;
  config.clock_context = &now_ms;
  config.warning = warn;
  config.warning_context = NULL;
  CHECK(config.size == sizeof config);
  ratelimit_limiter *limiter;
  CHECK(new(&config, &limiter) == RATELIMIT_OK);

  ratelimit_key ada = {"ada", 3, RATELIMIT_KEY_PLAIN};
  GUARDED(ratelimit_decision, 1) decision = {0};
  ratelimit_decision *is = decision.value;
  CHECK(check(limiter, &ada, 1, RATELIMIT_NOW, is) == RATELIMIT_OK && IS_INTACT(decision));
  CHECK(is->kind == RATELIMIT_ALLOWED && is->policy == 0 && is->limit == 2 && is->remaining == 1 && is->cost == 1);
  CHECK(is->reset_after_ms == 60000 && is->retry_after_ms == 0 && is->at_ms == now_ms);
  GUARDED(ratelimit_decision, 2) both = {0};
  ratelimit_key keys[2] = {ada, ada};
  CHECK(check_many(limiter, keys, 2, 1, RATELIMIT_NOW, both.value) == RATELIMIT_OK && IS_INTACT(both));
  CHECK(both.value[0].kind == RATELIMIT_ALLOWED && both.value[1].kind == RATELIMIT_DENIED);
  CHECK(both.value[1].retry_after_ms == 60000);
  uint32_t left, refunded;
  CHECK(refund(limiter, &ada, is, RATELIMIT_NOW, &refunded) == RATELIMIT_OK && refunded == 1);
  CHECK(remaining(limiter, &ada, RATELIMIT_NOW, &left) == RATELIMIT_OK && left == 1);
  CHECK(peek(limiter, &ada, 3, RATELIMIT_NOW, is) == RATELIMIT_OK && is->kind == RATELIMIT_EXCEEDS_LIMIT);
  CHECK(is->retry_after_ms == RATELIMIT_NEVER);

  bool had_row;
  uint64_t rows, removed;
  GUARDED(ratelimit_stats_t, 1) counts = {0};
  CHECK(len(limiter, &rows) == RATELIMIT_OK && rows == 1);
  CHECK(stats(limiter, counts.value) == RATELIMIT_OK && IS_INTACT(counts));
  CHECK(counts.value->allowed == 2 && counts.value->denied == 1);
  CHECK(counts.value->saturated == 0 && counts.value->exceeds_limit == 0);
  CHECK(reset(limiter, &ada, &had_row) == RATELIMIT_OK && had_row);
  CHECK(sweep(limiter, RATELIMIT_NOW, &removed) == RATELIMIT_OK && clear(limiter) == RATELIMIT_OK);
  CHECK(free_limiter(limiter) == RATELIMIT_OK);

  CHECK(new_from_text("5/0s", 4, &limiter) == RATELIMIT_OUT_OF_RANGE);
  CHECK(error_message()[0] != 0 && strcmp(error_field(), "window_ms") == 0 && error_offset() == 2);
  return 0;
}

static int texts_and_keys(void) {
  GUARDED(ratelimit_policy, RATELIMIT_MAX_POLICIES) policies = {0};
  size_t count, length;
  CHECK(from_text("bucket 10 + 1/s", 15, policies.value, RATELIMIT_MAX_POLICIES, &count) == RATELIMIT_OK);
  CHECK(count == 1 && IS_INTACT(policies) && policies.value[0].algorithm == RATELIMIT_TOKEN_BUCKET);
  CHECK(policies.value[0].limit == 10 && policies.value[0].window_ms == 1000 && policies.value[0].refill == 1);
  char text[200];
  CHECK(to_text(policies.value, 1, text, sizeof text, &length) == RATELIMIT_OK && length == 20);
  ratelimit_part parts[2] = {{"ada", 3}, {"login", 5}};
  CHECK(key_join(parts, 2, text, sizeof text, &length) == RATELIMIT_OK);
  ratelimit_key key = {text, length, RATELIMIT_KEY_PARTS};
  CHECK(key.length == length);
  return 0;
}

static int http(void) {
  ratelimit_http_client_options options = RATELIMIT_HTTP_CLIENT_OPTIONS_INIT;
  CHECK(options.size == sizeof options && options.trusted_hops == 0 && options.trusted_networks == NULL);
  CHECK(options.trusted_network_count == 0 && options.forwarding_field == NULL);
  CHECK(options.forwarding_field_length == 0 && options.ipv6_prefix == 64);
  ratelimit_part peer = {"203.0.113.7", 11}, line = {"192.0.2.1", 9};
  char text[2000];
  size_t length;
  bool untrusted, refunds;
  CHECK(http_client(&options, &peer, &line, 1, text, sizeof text, &length, &untrusted) == RATELIMIT_OK);
  CHECK(length == 11 && memcmp(text, "203.0.113.7", 11) == 0 && untrusted);
  CHECK(http_header_key(&line, 1, text, sizeof text, &length) == RATELIMIT_OK && length == 9);

  ratelimit_policy policy = {RATELIMIT_FIXED_WINDOW, 1, 60000, 0};
  ratelimit_decision decision = {0};
  decision.kind = RATELIMIT_DENIED;
  decision.limit = decision.cost = 1;
  decision.reset_after_ms = decision.retry_after_ms = 5000;
  ratelimit_part name = {"login", 5};
  ratelimit_http_limit limit = RATELIMIT_HTTP_LIMIT_INIT;
  CHECK(limit.size == sizeof limit && limit.fields == RATELIMIT_HTTP_STANDARD && limit.saturated_status == 429);
  limit.policies = &policy;
  limit.policy_count = 1;
  limit.names = &name;
  limit.name_count = 1;
  limit.decision = &decision;
  CHECK(http_fields(&limit, 1, text, sizeof text, &length) == RATELIMIT_OK && length > 0);
  uint32_t status;
  const char *content_type;
  CHECK(http_refusal(&limit, NULL, 0, &status, &content_type, text, sizeof text, &length) == RATELIMIT_OK);
  CHECK(status == 429 && content_type[0] != 0);
  ratelimit_http_statuses statuses = {200, 299};
  CHECK(statuses.first == 200 && statuses.last == 299);
  CHECK(http_refunds(&statuses, 1, 204, &refunds) == RATELIMIT_OK && refunds);
  return 0;
}

int main(void) {
  if (numbers_stay() || limiters_decide() || texts_and_keys() || http()) return 1;
  puts("ok");
  return 0;
}
