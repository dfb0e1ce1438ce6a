/* Preloaded into a workload, so that Rust's hash tables get the same seeds, and so the same collisions, in every run. */

#include <string.h>
#include <sys/random.h>

ssize_t getrandom(void *buffer, size_t length, unsigned int flags) {
  (void)flags;
  memset(buffer, 7, length);
  return (ssize_t)length;
}
