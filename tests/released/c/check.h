/* What the programs assert with. */
#include <ratelimit.h>
#include <stdio.h>
#include <string.h>

#define CHECK(condition) \
  do { \
    if (!(condition)) return fprintf(stderr, "%s:%d: %s\n", __FILE__, __LINE__, #condition), 1; \
  } while (0)
#define OK(call) CHECK((call) == RATELIMIT_OK)

/* Pins the exact type of a function: a call still compiles if an integer changes its width. */
#define HAS_TYPE(function, result, ...) _Static_assert(_Generic(function, result(*)(__VA_ARGS__): 1), #function)
#define RETURNS_STATUS(function, ...) HAS_TYPE(function, ratelimit_status, __VA_ARGS__)
#define LIMITER_AND_KEY ratelimit_limiter *, const ratelimit_key *
