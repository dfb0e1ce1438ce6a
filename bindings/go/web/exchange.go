package web

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"ratelimit"
	"strings"
	"sync"
)

// exchange collects the decisions for one request. The outermost middleware creates it, and the inner ones find it in
// the request's context.
type exchange struct {
	// request is cancelled when the client disconnects, and can have a deadline of the server.
	request context.Context
	// A handler can keep running after its response was sent, as under http.TimeoutHandler.
	mutex     sync.Mutex
	limits    []ratelimit.AttachedLimit
	charges   []*charge
	innermost *Limit
	denial    *ratelimit.Response
	stage     stage
}

// stage says how much is known of a request's response.
type stage int

const (
	// handling means that the handler is running and has written nothing.
	handling stage = iota
	// returned means that the handler has returned without writing. That sends 200, unless outer code writes another
	// status, as Echo does for an error.
	returned
	// finished means that the status is final, or that there is no response.
	finished
)

// charge is one limit's decision, with what is needed to refund it.
type charge struct {
	limit    *Limit
	limiter  *ratelimit.Limiter
	key      ratelimit.Key
	decision ratelimit.Decision
	// shown is the decision as the headers report it.
	shown      ratelimit.Decision
	isRefunded bool
}

// rollBack releases the permits because an inner limit denied the request, and shows them as remaining.
func (c *charge) rollBack(ctx context.Context, decision ratelimit.Decision) error {
	if err := c.key.UndoContext(ctx, decision); err != nil {
		return err
	}
	// A limit that failed open took nothing, and its remaining permits are unknown.
	if decision.DecidedBy() != ratelimit.DecidedByNobody {
		c.shown.Remaining = decision.Limit
		if sum := uint64(decision.Remaining) + uint64(decision.Cost); sum < uint64(decision.Limit) {
			c.shown.Remaining = uint32(sum)
		}
	}
	return nil
}

// refundIf releases the request's permits if the test passes. It recovers from a panic in the test, or from a limiter
// that has since been closed, so that neither breaks the response.
func (c *charge) refundIf(test func(status int) bool, status int, release func(context.Context, ratelimit.Decision) error) {
	if c.isRefunded || !c.decision.Allowed() {
		return
	}
	defer c.recoverRefund()
	if test(status) {
		c.isRefunded = true
		// The response waits for the store, or the client's next request could reach another process first.
		if err := release(context.Background(), c.decision); err != nil {
			panic(err)
		}
	}
}

// recoverRefund, when deferred, turns a panic into a warning.
func (c *charge) recoverRefund() {
	if cause := recover(); cause != nil {
		c.limit.warn(fmt.Sprint("refund_failed: permits were not given back: ", cause,
			"; RefundIf must not panic, and the limiter must stay open until the server has shut down"))
	}
}

// deservesRefund returns whether RefundIf accepts the status, and false if it panics.
func (c *charge) deservesRefund(status int) bool {
	defer c.recoverRefund()
	return c.limit.options.RefundIf(status)
}

// unknownStatus stands for a status that has bypassed our writer.
const unknownStatus = -1

// revokeRefund charges refunded permits again, unless the final status is known and RefundIf accepts it too.
func (c *charge) revokeRefund(status int) {
	// A limit that failed open took nothing.
	if !c.isRefunded || c.decision.DecidedBy() == ratelimit.DecidedByNobody {
		return
	}
	if status != unknownStatus && c.deservesRefund(status) {
		return
	}
	c.isRefunded = false
	// Unlike a check, a charge counts even if other requests have taken the permits since the refund.
	if _, err := c.key.Charge(uint64(c.decision.Cost)); err != nil {
		c.limit.warn("failed: a request is not limited: " + err.Error())
	}
}

type exchangeKey struct{}

func withExchange(outer context.Context, e *exchange) context.Context {
	return context.WithValue(outer, exchangeKey{}, e)
}

// Decisions returns the decisions of the middleware around a handler, outermost first, also in a dry run. A limit that
// did not check the request has no entry: the request was skipped, cost 0, or had no key.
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

// add records a limit. The charge is nil if the limit did not check the request.
func (e *exchange) add(l *Limit, decided *charge) {
	e.mutex.Lock()
	defer e.mutex.Unlock()
	if decided != nil {
		for _, outer := range e.charges {
			warnOfSharedCounter(outer, decided)
		}
		e.charges = append(e.charges, decided)
	}
	// A dry run is absent from the headers, so it takes no name there.
	if l.options.DryRun {
		return
	}
	attached := l.attached
	if decided != nil {
		attached.Decision = &decided.shown
		if decided.limiter != l.limiter {
			attached.Policies = decided.limiter.Policies()
		}
	}
	e.limits = append(e.limits, attached)
	e.innermost = l
}

// deny rolls back the permits of the outer limits, and returns the denial response.
func (e *exchange) deny(header http.Header, accept []string) ratelimit.Response {
	e.mutex.Lock()
	defer e.mutex.Unlock()
	for _, charge := range e.charges {
		if !charge.limit.options.NoRollBack {
			charge.refundIf(func(int) bool { return true }, 0, charge.rollBack)
		}
	}
	response := e.respond(accept)
	e.denial = &response
	for _, field := range response.Fields {
		if field.Name == retryAfter {
			// Only OnDenied may replace the denial's wait, not a middleware that ran earlier.
			header.Del(retryAfter)
		}
	}
	return response
}

// finish is called with each status that is written, and with 0 when the handler has returned. The first call adds the
// rate limit headers and applies RefundIf. If that was for the return, the next status can still revoke the refunds.
func (e *exchange) finish(header http.Header, status int) {
	e.mutex.Lock()
	defer e.mutex.Unlock()
	switch e.stage {
	case handling:
		e.stage = finished
		if status == 0 {
			e.stage = returned
		}
		e.applyResponse(header, status)
	case returned:
		e.applyLateStatus(status)
	}
}

// finishUnseen is called before the framework writes a status. If that came through our writer, finish has seen it.
func (e *exchange) finishUnseen() {
	e.mutex.Lock()
	defer e.mutex.Unlock()
	if e.stage == returned {
		e.applyLateStatus(unknownStatus)
	}
}

// applyLateStatus corrects the refunds of a handler that has returned without writing.
func (e *exchange) applyLateStatus(status int) {
	e.stage = finished
	// RefundIf has seen 200 already, and never sees a denial. The request's context says nothing here: a timeout
	// middleware cancels it as it returns.
	if status != http.StatusOK && e.denial == nil {
		for _, charge := range e.charges {
			charge.revokeRefund(status)
		}
	}
}

// applyResponse adds the rate limit headers to a response, and applies RefundIf. The status is 0 if none is written.
func (e *exchange) applyResponse(header http.Header, status int) {
	if e.denial != nil {
		merge(header, e.denial.Fields, true)
		return
	}
	for _, charge := range e.charges {
		if test := charge.limit.options.RefundIf; test != nil {
			if status, hasResponse := e.response(status); hasResponse {
				charge.refundIf(test, status, charge.key.RefundContext)
			}
		}
	}
	merge(header, e.respond(nil).Fields, false)
}

// response returns the status that the handler has given to a connected client, if any.
func (e *exchange) response(status int) (int, bool) {
	err := e.request.Err()
	if status == 0 {
		// A handler that aborts because its context is done writes nothing, which would look like a success.
		return http.StatusOK, err == nil
	}
	return status, !errors.Is(err, context.Canceled)
}

// hijack notes that the handler took over the connection: there is no response, and no refund.
func (e *exchange) hijack() {
	e.mutex.Lock()
	defer e.mutex.Unlock()
	e.stage = finished
}

func (e *exchange) respond(accept []string) ratelimit.Response {
	if len(e.limits) == 0 {
		return ratelimit.Response{}
	}
	// New has validated each limit, so only a bug in the library can fail here. A denial must still be a denial.
	response, err := ratelimit.Respond(e.limits, accept)
	if err != nil {
		response = ratelimit.Response{Status: http.StatusTooManyRequests, Warning: "failed: " + err.Error()}
	}
	e.innermost.warn(response.Warning)
	return response
}

const retryAfter = "retry-after"

// legacyHeaders describe one limit together, so ours and an upstream server's must not be mixed.
var legacyHeaders = []string{"X-Ratelimit-Limit", "X-Ratelimit-Remaining", "X-Ratelimit-Reset"}

// merge adds our headers to the application's, which may have been proxied from an upstream server. Upstream RateLimit
// items are kept after ours. Upstream legacy headers take precedence over ours, except in a denial. A Retry-After
// from OnDenied is kept.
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
		case field.Name == retryAfter && header.Get(retryAfter) != "":
		case isDenial || !hasLegacy || !strings.HasPrefix(field.Name, "x-ratelimit"):
			header.Set(field.Name, field.Value)
		}
	}
}
