package web

import (
	"net/http"
	"ratelimit"
	"ratelimit/internal"
	"strings"
)

// maxThreads is how many OS threads of one limit may wait for the store. The C library has no asynchronous peek, usage
// or reset, and without a bound a flood of requests could exhaust the threads of the process.
const maxThreads = 64

// countsApart returns whether a request is a preflight that counts under a key of its own.
func (l *Limit) countsApart(r *http.Request) bool {
	return r.Method == http.MethodOptions && !l.options.CountPreflight && isPreflight(r)
}

// decidePreflight returns whether a preflight may pass. If not, it sends the response.
//
// Anyone can forge a preflight, so each counts, and is refunded if code inside the limit answers it as CORS.
func (l *Limit) decidePreflight(w http.ResponseWriter, r *http.Request, e *exchange) bool {
	decided, free := l.checkPreflight(r, e)
	if free != nil {
		e.addFree(*free)
		return true
	}
	if decided == nil {
		e.add(l, nil)
		return true
	}
	// A header that is set already comes from outer middleware, and does not show who has answered.
	decided.awaitedCORS = (allowMethods | allowHeaders) &^ corsHeadersOf(w.Header())
	e.add(l, decided)
	if decided.decision.Allowed() {
		return true
	}
	e.deny(l, w.Header(), nil)
	// After a 429 the browser would not send its request. Outer CORS middleware can complete this response.
	send(w, r, ratelimit.Response{Status: http.StatusOK, ContentType: "text/plain"})
	return false
}

// checkPreflight returns the charge of a preflight, or its pass if it costs 0, or neither if it is exempt.
func (l *Limit) checkPreflight(r *http.Request, e *exchange) (*charge, *freePass) {
	// The application's functions may need a user, which a preflight does not have.
	defer func() { _ = recover() }()
	if l.options.DryRun || l.skips(r) {
		return nil, nil
	}
	parts, hasKey := l.findKey(r, e)
	if !hasKey {
		return nil, nil
	}
	limiter, err := l.view(r)
	if err != nil {
		return nil, nil
	}
	// A ban stops preflights too. A client that is locked out must still be able to read its 429.
	if !internal.HasLockout(limiter) {
		own := l.options.Key.of(limiter, parts)
		if ban, err := l.peek(own); err == nil && ban.Blocked() {
			return &charge{limit: l, limiter: limiter, key: own, decision: ban, shown: ban}, nil
		}
	}
	cost := l.cost(r)
	if cost == 0 && !l.estimatesZero.Load() {
		return nil, &freePass{limit: l, limiter: limiter, parts: parts, isPreflight: true}
	}
	key := preflightKey(limiter, parts)
	var decision ratelimit.Decision
	if cost == 0 {
		decision, err = l.peek(key)
	} else {
		decision, err = checkWithoutLockout(key, cost)
	}
	if err != nil {
		return nil, nil
	}
	if cost == 0 && decision.Allowed() {
		return nil, &freePass{limit: l, limiter: limiter, parts: parts, isPreflight: true}
	}
	// The request that follows may have a row already, or a user with a larger plan.
	if decision.Kind == ratelimit.Saturated || decision.Kind == ratelimit.ExceedsLimit && l.options.View != nil {
		return nil, nil
	}
	return &charge{limit: l, limiter: limiter, key: key, decision: decision, shown: decision, isPreflight: true}, nil
}

func preflightKey(limiter *ratelimit.Limiter, parts []string) ratelimit.Key {
	return limiter.Parts(append([]string{"preflight"}, parts...)...)
}

// checkWithoutLockout checks a preflight's key. A lockout would let one burst stop a browser for long.
func checkWithoutLockout(key ratelimit.Key, cost uint64) (ratelimit.Decision, error) {
	decision, err := internal.CheckWithoutLockout(key, cost)
	return decision.(ratelimit.Decision), err
}

func (l *Limit) peek(key ratelimit.Key) (ratelimit.Decision, error) {
	l.threads <- struct{}{}
	defer func() { <-l.threads }()
	return key.Peek(1)
}

// forgetIfIdle frees the place of a refunded preflight's key, which would otherwise count against the store's cap until
// the next sweep.
func (c *charge) forgetIfIdle() {
	if !c.limiter.CapsKeys() {
		return
	}
	c.limit.threads <- struct{}{}
	defer func() { <-c.limit.threads }()
	usage, err := c.key.Usage()
	if err != nil {
		return
	}
	for _, policy := range usage {
		if policy.Used > 0 || policy.Blocked {
			return
		}
	}
	c.key.Reset()
}

// corsHeaders is a set of the headers that answer a preflight. A browser needs one of them to go on.
type corsHeaders uint8

const (
	allowMethods corsHeaders = 1 << iota
	allowHeaders
)

func corsHeadersOf(header http.Header) corsHeaders {
	var found corsHeaders
	if len(header["Access-Control-Allow-Methods"]) > 0 {
		found |= allowMethods
	}
	if len(header["Access-Control-Allow-Headers"]) > 0 {
		found |= allowHeaders
	}
	return found
}

// isPreflight returns whether an OPTIONS request is a preflight as browsers send it: without a body or credentials.
func isPreflight(r *http.Request) bool {
	return hasHeader(r, "Origin") && hasHeader(r, "Access-Control-Request-Method") &&
		!hasHeader(r, "Cookie") && !hasHeader(r, "Authorization") && !announcesBody(r)
}

func announcesBody(r *http.Request) bool {
	// The server moves Transfer-Encoding out of the headers, but an adapter that builds requests may leave it there.
	if len(r.TransferEncoding) > 0 || hasHeader(r, "Transfer-Encoding") || hasHeader(r, "Content-Type") {
		return true
	}
	for _, length := range r.Header.Values("Content-Length") {
		if strings.Trim(length, "0") != "" {
			return true
		}
	}
	// In HTTP/2, an unknown length means that the stream stays open after the headers.
	return r.ContentLength > 0 || r.ContentLength < 0 && r.ProtoMajor == 2
}

// hasHeader returns whether any line of a header has a value.
func hasHeader(r *http.Request, name string) bool {
	for _, value := range r.Header.Values(name) {
		if value != "" {
			return true
		}
	}
	return false
}
