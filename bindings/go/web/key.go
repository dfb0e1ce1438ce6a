package web

import (
	"errors"
	"net/http"
	"ratelimit"
)

// Key finds the key of a request.
type Key struct {
	// find returns the parts of the key: one, unless the key comes from All. It returns false if there is no key.
	find func(*Limit, *http.Request) ([]string, bool)
	// isList is whether the key is a list of parts.
	isList bool
	// err is what is wrong with the options. New returns it.
	err error
}

// of makes the key from the parts that were found.
func (k Key) of(limiter *ratelimit.Limiter, parts []string) ratelimit.Key {
	if k.isList {
		return limiter.Parts(parts...)
	}
	return limiter.Key(parts[0])
}

// ByIP uses the client's address: IPv4 as it is, IPv6 by its network. Without trusted proxies that is the address of
// the other end of the connection.
//
//	options := ratelimit.DefaultClientOptions()
//	options.TrustedHops = 1 // There is one proxy in front of the server.
//	key := web.ByIP(options)
func ByIP(options ratelimit.ClientOptions) Key {
	_, _, err := options.Client("", nil)
	return Key{err: err, find: func(l *Limit, r *http.Request) ([]string, bool) {
		key, isUntrusted, err := options.Client(r.RemoteAddr, r.Header.Values(options.ForwardingField))
		if err != nil {
			// Valid options fail only after a bug in the library. As without an address, all share one limit.
			key = "unknown"
		}
		if isUntrusted {
			l.warn("untrusted_forwarding_field: a request has a forwarding field, but its peer is not a trusted proxy, " +
				"so the key is the peer's address; if the peer is your proxy, add it to TrustedNetworks")
		}
		if key == "unknown" {
			l.warn("unknown_peer: the client's address is not known, and all such requests share one limit; behind a " +
				"proxy on a local socket, set TrustedHops to 1")
		}
		return []string{key}, true
	}}
}

// ByHeader uses the first line of a header that is not empty, without spaces at both ends. If there is none, the
// request has no key. Use only verified values: a client that can choose its key has no limit.
func ByHeader(name string) Key {
	canonical := http.CanonicalHeaderKey(name)
	return Key{find: func(l *Limit, r *http.Request) ([]string, bool) {
		lines := r.Header[canonical]
		if canonical == "Host" && lines == nil {
			// net/http moves this header to a field.
			lines = []string{r.Host}
		}
		key := ratelimit.HeaderKey(lines)
		if key == "" {
			l.warnOfMissingKey("without the header " + name)
		}
		return []string{key}, key != ""
	}}
}

// By uses the result of a function. If it is empty, the request has no key.
func By(function func(*http.Request) string) Key {
	if function == nil {
		return Key{err: errors.New("the function of By is nil, must return the key of a request")}
	}
	return Key{find: func(l *Limit, r *http.Request) ([]string, bool) {
		key := function(r)
		if key == "" {
			l.warnOfMissingKey("for which the key function returns an empty text")
		}
		return []string{key}, key != ""
	}}
}

// All joins several keys to one. Different lists are always different keys. If one is missing, the request has no key.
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
