/* A program written for the release with ratelimit_open. Released lines stay as they are. */
#include <ratelimit.h>
#include <stdio.h>

static ratelimit_status (*const open_limiter)(const char *, size_t, const char *, size_t, const char *, size_t,
                                              ratelimit_limiter **) = ratelimit_open;

static void done(void *context, int32_t status, const ratelimit_decision *decision) {
  (void)context, (void)status, (void)decision;
}

int main(void) {
  ratelimit_limiter *limiter;
  if (open_limiter("sliding 5/day", 13, "api", 3, "memory://", 9, &limiter) != RATELIMIT_OK) return 1;
  ratelimit_key key = {"ada", 3, RATELIMIT_KEY_PLAIN};
  ratelimit_decision decision;
  if (ratelimit_check(limiter, &key, 1, RATELIMIT_NOW, &decision) != RATELIMIT_OK || decision.remaining != 4) return 1;
  bool are_shared = false;
  if (ratelimit_shares_counters(limiter, limiter, &are_shared) != RATELIMIT_OK || !are_shared) return 1;
  uint64_t ticket = 1;
  if (ratelimit_refund_or_start(limiter, &key, &decision, done, NULL, &ticket) != RATELIMIT_OK || ticket != 0) return 1;
  if (ratelimit_undo_or_start(limiter, &key, &decision, done, NULL, &ticket) != RATELIMIT_OK || ticket != 0) return 1;
  puts("ok");
  return ratelimit_free(limiter);
}

typedef ratelimit_status refund_or_start(ratelimit_limiter *, const ratelimit_key *, const ratelimit_decision *,
                                         ratelimit_consume_fn, void *, uint64_t *);
refund_or_start *pin_refunds[] = {ratelimit_refund_or_start, ratelimit_undo_or_start};
ratelimit_status (*pin_shares_counters)(ratelimit_limiter *, ratelimit_limiter *, bool *) = ratelimit_shares_counters;
