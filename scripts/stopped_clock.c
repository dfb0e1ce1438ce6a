/* Preloaded into Redis: its wall clock stands at the Unix time, in seconds, that the file CLOCK_FILE holds. */
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <unistd.h>

/* The layout of struct timeval. Its header declares gettimeofday differently in each C library. */
struct wall_time {
  long seconds, microseconds;
};

static long read_seconds(void) {
  int64_t seconds;
  int file = open(getenv("CLOCK_FILE"), O_RDONLY);
  if (read(file, &seconds, sizeof seconds) != sizeof seconds) abort();
  close(file);
  return seconds;
}

/* Replication compares this time with that of gettimeofday. */
long time(long *now) {
  long seconds = read_seconds();
  if (now) *now = seconds;
  return seconds;
}

int gettimeofday(struct wall_time *now, void *zone) {
  (void)zone;
  if (now) *now = (struct wall_time){read_seconds(), 0};
  return 0;
}
