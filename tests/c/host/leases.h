/* The row of table.c for concurrency limits. */
#ifndef RATELIMIT_TESTS_HOST_LEASES_H
#define RATELIMIT_TESTS_HOST_LEASES_H

#include <sys/wait.h>
#include <unistd.h>

#include "calls.h"

static uint32_t in_flight(const ratelimit_concurrency *jobs) {
  uint32_t count = 99;
  OK(ratelimit_in_flight(jobs, &ada, &count));
  return count;
}

static void forks_with_a_lease(void) {
  char directory[2000], file[4000];
  snprintf(file, sizeof file, "file://%s/%s", getcwd(directory, sizeof directory), store);
  const char *url = has_path() ? file : store;
  const ratelimit_option options[] = {{"name", 4, "jobs", 4}, {"deadline_ms", 11, "60000", 5}, {"store", 5, url, strlen(url)}};
  ratelimit_concurrency *jobs = NULL;
  ratelimit_lease *inherited = NULL, *own = NULL;
  OK(ratelimit_concurrency_open(2, 3600000, options, *url ? 3 : 0, &jobs));
  EXPECT(OK(ratelimit_acquire(jobs, &ada, DEADLINE_MS, &inherited, NULL)) && inherited);

  /* The first child only frees what it has inherited. */
  for (int acquires = 0; acquires < 2; acquires++) {
    int status = -1;
    pid_t child = fork();
    if (child == 0) {
      if (acquires) EXPECT(OK(ratelimit_acquire(jobs, &ada, DEADLINE_MS, &own, NULL)) && own);
      OK(ratelimit_release(inherited));
      if (acquires) EXPECT(in_flight(jobs) == (has_file() || has_sockets() ? 2 : 1));
      OK(ratelimit_concurrency_free(jobs));
      OK(ratelimit_release(own));
      _exit(expect_failed != 0);
    }
    EXPECT(waitpid(child, &status, 0) == child && status == 0);
    EXPECT(in_flight(jobs) == 1);
  }
  EXPECT(OK(ratelimit_release(inherited)) && in_flight(jobs) == 0);
  OK(ratelimit_concurrency_free(jobs));
}

#endif
