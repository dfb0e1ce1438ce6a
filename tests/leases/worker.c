/* A worker of run.py. */
#include <ratelimit.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

int main(int count, char **words) {
  if (count != 5) return 2;
  const ratelimit_option options[] = {
      {"store", 5, words[1], strlen(words[1])},
      {"name", 4, "jobs", 4},
      {"on_store_error", 14, "deny", 4},
      {"deadline_ms", 11, words[4], strlen(words[4])},
  };
  const ratelimit_key key = {"ada", 3, RATELIMIT_KEY_PLAIN};
  ratelimit_concurrency *jobs;
  if (ratelimit_concurrency_open(atoi(words[2]), atoi(words[3]), options, 4, &jobs) != RATELIMIT_OK) return 1;
  setvbuf(stdout, NULL, _IOLBF, 0);
  puts("ready");
  for (bool has_more = true; has_more;) {
    ratelimit_lease *lease;
    if (ratelimit_acquire(jobs, &key, 120000, &lease, NULL) != RATELIMIT_OK || !lease) return 1;
    puts("running");
    has_more = getchar() != EOF;
    ratelimit_release(lease);
  }
  return ratelimit_concurrency_free(jobs);
}
