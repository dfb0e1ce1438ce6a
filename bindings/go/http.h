/* The cgo shims for HTTP; see calls.h. Strings from Go are concatenated in one buffer. */
#ifndef RATELIMIT_GO_HTTP_H
#define RATELIMIT_GO_HTTP_H

#include "calls.h"

typedef struct {
  go_error *error;
  size_t length;
  bool untrusted_field;
  char key[48];
} go_client;

/* The strings are the name of the forwarding header, the peer, the networks and the header's values. */
static inline go_client go_http_client(uint64_t hops, uint64_t ipv6_prefix, size_t network_count, size_t line_count,
                                       const char *bytes, const size_t *lengths) {
  size_t count = 2 + network_count + line_count;
  ratelimit_part few[16], *parts = count <= 16 ? few : go_allocate(count * sizeof *parts);
  go_parts(parts, bytes, lengths, count);
  ratelimit_http_client_options options = RATELIMIT_HTTP_CLIENT_OPTIONS_INIT;
  options.trusted_hops = hops;
  options.trusted_networks = parts + 2;
  options.trusted_network_count = network_count;
  options.forwarding_field = parts[0].bytes;
  options.forwarding_field_length = parts[0].length;
  options.ipv6_prefix = ipv6_prefix;
  go_client client = {0};
  client.error = go_failed(ratelimit_http_client(&options, &parts[1], parts + 2 + network_count, line_count, client.key,
                                                 sizeof client.key, &client.length, &client.untrusted_field));
  if (parts != few) {
    free(parts);
  }
  return client;
}

static inline go_counted go_http_header_key(const char *bytes, const size_t *lengths, size_t count, void *buffer,
                                            size_t capacity) {
  ratelimit_part *parts = go_allocate(count * sizeof *parts);
  go_parts(parts, bytes, lengths, count);
  size_t length = 0;
  go_error *error = go_failed(ratelimit_http_header_key(parts, count, buffer, capacity, &length));
  free(parts);
  return (go_counted){error, length};
}

/* A ratelimit_http_limit without pointers. */
typedef struct {
  size_t policy_count;
  size_t name_count;
  int32_t fields;
  uint32_t saturated_status;
  bool is_asked;
  ratelimit_decision decision;
} go_limit;

/* A response without pointers to Go memory: its strings are offsets into the buffer. */
typedef struct {
  go_error *error;
  uint32_t status;
  const char *content_type;
  size_t body;
  size_t warning;
} go_response;

/* The strings are the policy names of all limits, then the values of Accept. */
static inline go_response go_http_respond(const go_limit *given, size_t count, const ratelimit_policy *policies,
                                          const char *bytes, const size_t *lengths, size_t text_count,
                                          size_t accept_count, char *buffer, size_t capacity) {
  ratelimit_http_limit *limits = go_allocate(count * sizeof *limits);
  ratelimit_part *parts = go_allocate(text_count * sizeof *parts), *names = parts;
  go_parts(parts, bytes, lengths, text_count);
  for (size_t i = 0; i < count; i++) {
    limits[i] = (ratelimit_http_limit)RATELIMIT_HTTP_LIMIT_INIT;
    limits[i].policies = policies;
    limits[i].policy_count = given[i].policy_count;
    limits[i].names = names;
    limits[i].name_count = given[i].name_count;
    limits[i].fields = given[i].fields;
    limits[i].saturated_status = given[i].saturated_status;
    limits[i].decision = given[i].is_asked ? &given[i].decision : NULL;
    policies += given[i].policy_count;
    names += given[i].name_count;
  }
  ratelimit_http_response made = {0};
  go_response response = {0};
  response.error = go_failed(
      ratelimit_http_respond(limits, count, names, accept_count, buffer, capacity, NULL, &made));
  if (response.error == NULL) {
    response.status = made.status;
    response.content_type = made.content_type;
    response.body = (size_t)(made.body - buffer);
    response.warning = (size_t)(made.warning - buffer);
  }
  free(parts);
  free(limits);
  return response;
}

/* Builds the denial response for a request without a key. */
static inline go_response go_http_missing_key(const char *bytes, const size_t *lengths, size_t accept_count,
                                              char *buffer, size_t capacity) {
  ratelimit_part *accept = go_allocate(accept_count * sizeof *accept);
  go_parts(accept, bytes, lengths, accept_count);
  go_response response = {0};
  response.error = go_failed(ratelimit_http_refusal(NULL, accept, accept_count, &response.status,
                                                    &response.content_type, buffer, capacity, NULL));
  free(accept);
  return response;
}

static inline go_counted go_http_refunds(const ratelimit_http_statuses *ranges, size_t count, uint32_t status) {
  bool refunds = false;
  go_error *error = go_failed(ratelimit_http_refunds(ranges, count, status, &refunds));
  return (go_counted){error, refunds};
}

#endif
