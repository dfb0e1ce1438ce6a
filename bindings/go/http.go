package ratelimit

// #include "http.h"
import "C"

import (
	"bytes"
	"errors"
	"strings"
)

// ClientOptions control how a client's IP address is found behind proxies. Start from [DefaultClientOptions].
type ClientOptions struct {
	// TrustedHops is how many proxies are in front of the server.
	TrustedHops uint64
	// TrustedNetworks lists the proxies' networks and addresses, such as "10.0.0.0/8". Set this or TrustedHops.
	TrustedNetworks []string
	// ForwardingField is the header in which the proxies write the client's address.
	ForwardingField string
	// IPv6Prefix is how many bits of an IPv6 address identify the client's network, 32 to 128.
	IPv6Prefix uint64
}

// DefaultClientOptions returns options that trust no proxy.
func DefaultClientOptions() ClientOptions {
	return ClientOptions{ForwardingField: "X-Forwarded-For", IPv6Prefix: 64}
}

// Client returns the key of a request's client: an IPv4 address, or the network of an IPv6 address. The peer is the
// remote address of the connection, with or without a port, and lines are the values of the forwarding header. The
// second result is true if the header was ignored because the peer is not trusted.
func (o ClientOptions) Client(peer string, lines []string) (key string, isUntrusted bool, err error) {
	var all packedStrings
	all.add(o.ForwardingField, peer)
	all.add(o.TrustedNetworks...)
	all.add(lines...)
	client := C.go_http_client(C.uint64_t(o.TrustedHops), C.uint64_t(o.IPv6Prefix), C.size_t(len(o.TrustedNetworks)),
		C.size_t(len(lines)), all.start(), first(all.lengths))
	if client.error != nil {
		return "", false, takeError(client.error)
	}
	return C.GoStringN(&client.key[0], C.int(client.length)), bool(client.untrusted_field), nil
}

// HeaderKey returns the key for a header with these values: the first non-empty one, trimmed of spaces and tabs. The
// result is empty if the request has no key.
func HeaderKey(lines []string) string {
	all := flatten(lines)
	buffer := make([]byte, len(all.bytes)+1)
	key := C.go_http_header_key(all.start(), first(all.lengths), C.size_t(len(lines)), pointer(first(buffer)),
		C.size_t(len(buffer)))
	must(0, takeError(key.error))
	return string(buffer[:key.number])
}

// FieldStyle selects the rate limit headers of a response.
type FieldStyle int32

// The values of FieldStyle.
const (
	// StandardFields sends RateLimit-Policy and RateLimit.
	StandardFields FieldStyle = C.RATELIMIT_HTTP_STANDARD
	// LegacyFields sends the standard headers, plus X-RateLimit-Limit, -Remaining and -Reset.
	LegacyFields FieldStyle = C.RATELIMIT_HTTP_LEGACY
	// NoFields sends no rate limit headers. A denial still has Retry-After.
	NoFields FieldStyle = C.RATELIMIT_HTTP_OFF
)

// AttachedLimit describes one limit on a request's route, and how responses report it. It is the input of [Respond].
type AttachedLimit struct {
	Policies []Policy
	// Names holds one name per policy. Leave it empty for "default".
	Names  []string
	Fields FieldStyle
	// SaturatedStatus is the status for a saturated request: 429 or 503.
	SaturatedStatus uint32
	// Decision is nil if this limit did not check the request.
	Decision *Decision
}

// Field is an HTTP header. Its name is in lower case.
type Field struct{ Name, Value string }

// Response holds what the limits contribute to an HTTP response: headers, and for a denial the status and body.
type Response struct {
	// Fields are the headers to set, whether the request is allowed or denied.
	Fields []Field
	// Status is the HTTP status of a denial, or 0 if the request is allowed.
	Status int
	// ContentType and Body are set for a denial.
	ContentType, Body string
	// Warning is a message to log once. It is usually empty.
	Warning string
}

// Respond builds the response for all limits on a route, outermost first. The accept argument holds the values of the
// request's Accept header. Use it to write middleware for another framework; package web provides one for net/http.
func Respond(limits []AttachedLimit, accept []string) (Response, error) {
	var all packedStrings
	var policies []C.ratelimit_policy
	given := make([]C.go_limit, len(limits))
	for i, limit := range limits {
		converted, err := convert(limit.Policies)
		if err != nil {
			return Response{}, err
		}
		policies = append(policies, converted...)
		all.add(limit.Names...)
		given[i] = C.go_limit{
			policy_count:     C.size_t(len(limit.Policies)),
			name_count:       C.size_t(len(limit.Names)),
			fields:           C.int32_t(limit.Fields),
			saturated_status: C.uint32_t(limit.SaturatedStatus),
		}
		if limit.Decision != nil {
			given[i].is_asked, given[i].decision = true, *limit.Decision.c()
		}
	}
	all.add(accept...)
	return respond(func(buffer []byte) C.go_response {
		return C.go_http_respond(first(given), C.size_t(len(given)), first(policies), all.start(), first(all.lengths),
			C.size_t(len(all.lengths)), C.size_t(len(accept)), (*C.char)(pointer(first(buffer))), C.size_t(len(buffer)))
	}, true)
}

// RespondMissingKey builds the response that denies a request without a key.
func RespondMissingKey(accept []string) Response {
	all := flatten(accept)
	return must(respond(func(buffer []byte) C.go_response {
		return C.go_http_missing_key(all.start(), first(all.lengths), C.size_t(len(accept)),
			(*C.char)(pointer(first(buffer))), C.size_t(len(buffer)))
	}, false))
}

// respond retries the call with a growing buffer until the result fits, then reads the strings in it.
func respond(call func(buffer []byte) C.go_response, hasFields bool) (Response, error) {
	for size := 1024; ; size *= 4 {
		buffer := make([]byte, size)
		made := call(buffer)
		if err := takeError(made.error); errors.Is(err, errBufferTooSmall) {
			continue
		} else if err != nil {
			return Response{}, err
		}
		response := Response{
			Status:      int(made.status),
			ContentType: C.GoString(made.content_type),
			Body:        textAt(buffer, made.body),
		}
		if hasFields {
			response.Fields = fieldsOf(textAt(buffer, 0))
			response.Warning = textAt(buffer, made.warning)
		}
		return response, nil
	}
}

// textAt returns the NUL-terminated string at this offset.
func textAt(buffer []byte, start C.size_t) string {
	text, _, _ := bytes.Cut(buffer[start:], []byte{0})
	return string(text)
}

func fieldsOf(lines string) []Field {
	fields := make([]Field, 0, 3)
	for lines != "" {
		var line string
		line, lines, _ = strings.Cut(lines, "\r\n")
		name, value, _ := strings.Cut(line, ": ")
		fields = append(fields, Field{name, value})
	}
	return fields
}

// RefusedWithin is passed to [Refunds] in place of a status when an inner limit denied the request.
const RefusedWithin uint32 = C.RATELIMIT_HTTP_REFUSED_WITHIN

// StatusRange is an inclusive range of HTTP statuses.
type StatusRange struct{ First, Last uint32 }

// Refunds returns whether to refund a request after its response: if the status is in one of the ranges, and always for
// [RefusedWithin]. Pass a status of 0 if there was no response.
func Refunds(ranges []StatusRange, status uint32) (bool, error) {
	converted := make([]C.ratelimit_http_statuses, len(ranges))
	for i, r := range ranges {
		converted[i] = C.ratelimit_http_statuses{first: C.uint32_t(r.First), last: C.uint32_t(r.Last)}
	}
	refunds := C.go_http_refunds(first(converted), C.size_t(len(converted)), C.uint32_t(status))
	return refunds.number == 1, takeError(refunds.error)
}
