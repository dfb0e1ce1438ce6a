/* A program written for the release with concurrency limits. Released lines stay as they are. */
#include <ratelimit.h>
#include <stdio.h>

ratelimit_status (*open_jobs)(uint64_t, uint64_t, const ratelimit_option *, size_t,
                              ratelimit_concurrency **) = ratelimit_concurrency_open;
ratelimit_status (*with_limit)(const ratelimit_concurrency *, uint64_t,
                               ratelimit_concurrency **) = ratelimit_concurrency_with_limit;
ratelimit_status (*acquire)(const ratelimit_concurrency *, const ratelimit_key *, uint64_t, ratelimit_lease **,
                            ratelimit_decision *) = ratelimit_acquire;
ratelimit_status (*in_flight)(const ratelimit_concurrency *, const ratelimit_key *, uint32_t *) = ratelimit_in_flight;
ratelimit_status (*release)(ratelimit_lease *) = ratelimit_release;
ratelimit_status (*free_jobs)(ratelimit_concurrency *) = ratelimit_concurrency_free;

int main(void) {
  ratelimit_option options[] = {{"store", 5, "memory://", 9}, {"name", 4, "jobs", 4}};
  ratelimit_key key = {"ada", 3, RATELIMIT_KEY_PLAIN};
  ratelimit_concurrency *jobs, *view;
  ratelimit_lease *lease, *denied;
  ratelimit_decision decision;
  uint32_t count;
  if (open_jobs(2, 0, options, 2, &jobs) || with_limit(jobs, 1, &view)) return 1;
  if (acquire(jobs, &key, RATELIMIT_FOREVER, &lease, NULL) || in_flight(jobs, &key, &count) || count != 1) return 1;
  if (acquire(view, &key, 0, &denied, &decision) || denied || decision.kind != RATELIMIT_DENIED) return 1;
  puts("ok");
  return release(lease) || free_jobs(view) || free_jobs(jobs);
}
