package web

import (
	"errors"
	"net/http"
	"ratelimit"
	"strings"
)

// Key extracts the rate limit key from a request. Create it with [ByIP], [ByHeader], [By] or [All].
type Key struct {
	find finder
	// forInnerLimits finds the key of inner limits that have none. It is nil unless this key declares proxies.
	forInnerLimits finder
	// isList is whether the key is a list of parts.
	isList bool
	// err reports invalid options. New returns it.
	err error
}

// finder returns the parts of a key: one, unless the key comes from All. It returns false if there is no key.
type finder func(*Limit, *http.Request) ([]string, bool)

// of builds the limiter's key from the extracted parts.
func (k Key) of(limiter *ratelimit.Limiter, parts []string) ratelimit.Key {
	if k.isList {
		return limiter.Parts(parts...)
	}
	return limiter.Key(parts[0])
}

const seeProxies = `; see "Proxies" in the manual (docs/guides/proxies.md)`

// ByIP keys requests by the client's IP address: the whole of an IPv4 address, or the network of an IPv6 address.
// Without trusted proxies, that is the remote address of the connection.
//
// Start from [ratelimit.DefaultClientOptions]. Behind a proxy, add your platform's setting from "Proxies" in the manual
// (docs/guides/proxies.md). Inner limits without a Key use the same proxies.
func ByIP(options ratelimit.ClientOptions) Key {
	_, _, err := options.Client("", nil)
	key := Key{err: err, find: findAddress(options)}
	if options.TrustedHops > 0 || len(options.TrustedNetworks) > 0 {
		options.IPv6Prefix = ratelimit.DefaultClientOptions().IPv6Prefix
		key.forInnerLimits = findAddress(options)
	}
	return key
}

func findAddress(options ratelimit.ClientOptions) finder {
	return func(l *Limit, r *http.Request) ([]string, bool) {
		lines := r.Header.Values(options.ForwardingField)
		key, isUntrusted, err := options.Client(r.RemoteAddr, lines)
		if err != nil {
			// Valid options fail only after a bug in the library. As without an address, all share one limit.
			key = "unknown"
		}
		if isUntrusted {
			l.warn("untrusted_forwarding_field: a request has a forwarding header, but its peer is not a trusted proxy, " +
				"so the key is the peer's address; if the peer is your proxy, add it to TrustedNetworks" + seeProxies)
		}
		if key == "unknown" {
			l.warn("unknown_peer: the client's address is not known, and all such requests share one limit; behind a " +
				"proxy on a local socket, set TrustedHops" + seeProxies)
		}
		if len(lines) == 0 {
			l.warnOfOtherHeader(r, options.ForwardingField)
		}
		return []string{key}, true
	}
}

// warnOfOtherHeader warns if a request has a header that some proxies set in place of the configured one.
func (l *Limit) warnOfOtherHeader(r *http.Request, configured string) {
	for _, name := range []string{"X-Real-Ip", "Forwarded"} {
		if len(r.Header[name]) == 0 {
			continue
		}
		other := strings.ToLower(name)
		l.warn("missing_forwarding_field: a request has " + other + " but no " + strings.ToLower(configured) +
			", so the key is the peer's address. Set ForwardingField to " + other +
			", beside TrustedHops or TrustedNetworks, only if your proxy overwrites that header" + seeProxies)
	}
}

// ByHeader keys requests by the first non-empty value of a header, trimmed of spaces. If there is none, the request has
// no key. For Authorization, Proxy-Authorization and Cookie, the key is that value's SHA-256 in lower-case hexadecimal.
// "bearer  x" is hashed as "Bearer x", and likewise for Basic.
//
// Use only values that you have verified: a client that can choose its key can bypass the limit. Repeating the header
// does not earn a new limit, provided that your authentication reads that same value.
func ByHeader(name string) Key {
	canonical := http.CanonicalHeaderKey(name)
	isCredential := canonical == "Authorization" || canonical == "Proxy-Authorization" || canonical == "Cookie"
	return Key{find: func(l *Limit, r *http.Request) ([]string, bool) {
		lines := r.Header[canonical]
		if canonical == "Host" && lines == nil {
			// net/http moves this header to Request.Host.
			lines = []string{r.Host}
		}
		key := ratelimit.HeaderKey(lines)
		if key == "" {
			l.warnOfMissingKey(r, "without the header "+name)
			return nil, false
		}
		if isCredential {
			key = credentialKey(key)
		}
		return []string{key}, true
	}}
}

// By keys requests by the result of a function. If that is empty, the request has no key.
func By(function func(*http.Request) string) Key {
	if function == nil {
		return Key{err: errors.New("the function of By is nil, must return the key of a request")}
	}
	return Key{find: func(l *Limit, r *http.Request) ([]string, bool) {
		key := function(r)
		if key == "" {
			l.warnOfMissingKey(r, "for which the key function returns an empty string")
		}
		return []string{key}, key != ""
	}}
}

// All combines several keys into a composite key. Different lists never collide. If any part is missing, the request
// has no key.
func All(keys ...Key) Key {
	all := Key{isList: true}
	for _, key := range keys {
		if all.err == nil {
			all.err = key.err
		}
		if all.err == nil && key.find == nil {
			all.err = errors.New("a key of All is empty, must come from ByIP, ByHeader, By or All")
		}
	}
	all.find = func(l *Limit, r *http.Request) ([]string, bool) {
		var list []string
		for _, key := range keys {
			parts, hasKey := key.find(l, r)
			if !hasKey {
				return nil, false
			}
			list = append(list, parts...)
		}
		return list, true
	}
	return all
}
