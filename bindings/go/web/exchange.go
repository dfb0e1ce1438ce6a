package web

import (
	"context"
	"fmt"
	"net/http"
	"ratelimit"
	"strings"
	"sync"
)

// exchange collects what the limits of one request decided. The outermost limit makes it, and the inner ones find it in
// the request's context.
type exchange struct {
	// request is the context that ends when the client leaves.
	request context.Context
	// A handler can go on after its response was sent, as in http.TimeoutHandler.
	mutex      sync.Mutex
	limits     []ratelimit.AttachedLimit
	charges    []*charge
	innermost  *Limit
	denial     *ratelimit.Response
	isFinished bool
}

// charge is what a limit decided about the request.
type charge struct {
	limit      *Limit
	limiter    *ratelimit.Limiter
	key        ratelimit.Key
	decision   ratelimit.Decision
	isRefunded bool
}

// refundIf gives back what the request took if a test passes. Neither a panic of the test nor a limiter that was closed
// meanwhile harms the response.
func (c *charge) refundIf(test func(status int) bool, status int, release func(ratelimit.Decision) uint32) {
	if c.isRefunded || !c.decision.Allowed() {
		return
	}
	defer func() {
		if cause := recover(); cause != nil {
			c.limit.warn(fmt.Sprint("refund_failed: permits were not given back: ", cause,
				"; RefundIf must not panic, and the limiter must stay open until the server has shut down"))
		}
	}()
	if test(status) {
		c.isRefunded = true
		release(c.decision)
	}
}

type exchangeKey struct{}

func withExchange(outer context.Context, e *exchange) context.Context {
	return context.WithValue(outer, exchangeKey{}, e)
}

// Decisions returns what the limits around a handler decided about its request, outermost first, also in a dry run. A
// limit that was not asked has no decision: the request was skipped, was free, or had no key.
func Decisions(r *http.Request) []ratelimit.Decision {
	e, isLimited := r.Context().Value(exchangeKey{}).(*exchange)
	if !isLimited {
		return nil
	}
	e.mutex.Lock()
	defer e.mutex.Unlock()
	var decisions []ratelimit.Decision
	for _, charge := range e.charges {
		decisions = append(decisions, charge.decision)
	}
	return decisions
}

// add adds a limit. Its charge is nil if it was not asked.
func (e *exchange) add(l *Limit, decided *charge) {
	e.mutex.Lock()
	defer e.mutex.Unlock()
	attached := l.attached
	if decided != nil {
		e.charges = append(e.charges, decided)
		if decided.limiter != l.limiter {
			attached.Policies = decided.limiter.Policies()
		}
		if !l.options.DryRun {
			attached.Decision = &decided.decision
		}
	}
	e.limits = append(e.limits, attached)
	e.innermost = l
}

// refuse refunds what the outer limits took, and returns the response.
func (e *exchange) deny(accept []string) ratelimit.Response {
	e.mutex.Lock()
	defer e.mutex.Unlock()
	for _, charge := range e.charges {
		charge.refundIf(func(int) bool { return true }, 0, charge.key.Undo)
	}
	response := e.respond(accept)
	e.denial = &response
	return response
}

// answer adds the fields to a response with this status, and refunds what the request does not cost.
func (e *exchange) finish(header http.Header, status int) {
	e.mutex.Lock()
	defer e.mutex.Unlock()
	if e.isFinished {
		return
	}
	e.isFinished = true
	if e.denial != nil {
		merge(header, e.denial.Fields, true)
		return
	}
	for _, charge := range e.charges {
		// A handler that gives up because the client left writes nothing, which would look like a success.
		if test := charge.limit.options.RefundIf; test != nil && e.request.Err() == nil {
			charge.refundIf(test, status, charge.key.Refund)
		}
	}
	merge(header, e.respond(nil).Fields, false)
}

// hijack notes that the handler took over the connection: there is no response, and no refund.
func (e *exchange) hijack() {
	e.mutex.Lock()
	defer e.mutex.Unlock()
	e.isFinished = true
}

func (e *exchange) respond(accept []string) ratelimit.Response {
	if len(e.limits) == 0 {
		return ratelimit.Response{}
	}
	// New has checked each limit, so this fails only after a bug in the library. A refusal is one all the same.
	response, err := ratelimit.Respond(e.limits, accept)
	if err != nil {
		response = ratelimit.Response{Status: http.StatusTooManyRequests, Warning: "failed: " + err.Error()}
	}
	e.innermost.warn(response.Warning)
	return response
}

// older are fields that belong together.
var legacyHeaders = []string{"X-Ratelimit-Limit", "X-Ratelimit-Remaining", "X-Ratelimit-Reset"}

// merge adds the fields to those of the application, which can have passed on the response of another server. Items of
// that server stay, after ours. Its older fields replace ours, except in a refusal.
func merge(header http.Header, fields []ratelimit.Field, isDenial bool) {
	hasLegacy := false
	for _, name := range legacyHeaders {
		hasLegacy = hasLegacy || header[name] != nil
	}
	for _, field := range fields {
		switch {
		case strings.HasPrefix(field.Name, "ratelimit"):
			value := field.Value
			for _, theirs := range header.Values(field.Name) {
				if strings.TrimSpace(theirs) != "" {
					value += ", " + theirs
				}
			}
			header.Set(field.Name, value)
		case isDenial || !hasLegacy || !strings.HasPrefix(field.Name, "x-ratelimit"):
			header.Set(field.Name, field.Value)
		}
	}
}
