package web

import (
	"context"
	"fmt"
	"math"
	"net/http"
	"ratelimit"
)

// Settle corrects the cost of a request to its true cost, from 0 to 2^32 - 1, by charging or releasing the difference.
// Only an invalid cost is an error. The headers show the decision before settling.
//
// Pass the handler's request, or one that has its context. The call works while the response is streaming, after the
// client has disconnected, and from another goroutine after the handler has returned. It waits for the store without
// holding an OS thread.
//
// Only the first Settle, [Limit.Refund] or [Limit.Reset] of a request decides what it pays, and it overrides RefundIf.
// If RefundIf has already refunded the request, Settle charges the whole cost. If the request has passed this limit
// twice, each pass gets the cost. Nothing happens if the request was skipped, has no key, has not passed this limit,
// or was denied by an inner one.
//
// Give the limit a Cost of at least 1. A request that costs 0 passes a used-up limit, until this process has settled
// such a request at a higher cost.
func (l *Limit) Settle(r *http.Request, cost uint64) error {
	if cost > math.MaxUint32 {
		message := fmt.Sprintf(`cost is "%d", must be from 0 to %d`, cost, uint32(math.MaxUint32))
		return &ratelimit.Error{Code: ratelimit.ErrMalformed, Field: "cost", Offset: -1, Message: message}
	}
	// With the request's context, the call would return before the store has the cost if the client has disconnected.
	ctx := context.Background()
	charges, free := l.finalize(r)
	for _, charge := range charges {
		if charge.state == held && (cost > 0 || charge.decision.Allowed()) {
			l.warnIfUnsettled(charge.key.SettleContext(ctx, charge.decision, cost))
		} else if charge.state == refunded && cost > 0 {
			l.warnIfUnsettled(charge.key.ChargeContext(ctx, cost))
		}
	}
	for _, pass := range free {
		if pass.state == held && cost > 0 {
			l.estimatesZero.Store(true)
			l.warnIfUnsettled(pass.key().ChargeContext(ctx, cost))
		}
	}
	return nil
}

// Refund releases the permits of a request, unless their window has ended. The rules of [Limit.Settle] apply.
func (l *Limit) Refund(r *http.Request) {
	charges, _ := l.finalize(r)
	for i := range charges {
		charges[i].refundIf(anyStatus, 0, charges[i].key.RefundContext)
	}
}

// Reset forgets the key that this limit has found for a request, and lifts its block. After a login, reset only a key
// that identifies exactly the authenticated account, never an address alone.
//
// It also works after [Limit.Settle] or [Limit.Refund]. Afterwards they, RefundIf and rollbacks do nothing for this
// request and limit. Nothing happens if the request was skipped, has no key, or has not passed this limit.
//
// It holds an OS thread until the store replies. A limit uses at most 64 such threads, and further calls wait for one.
func (l *Limit) Reset(r *http.Request) {
	charges, free := l.finalize(r)
	for _, charge := range charges {
		l.reset(charge.key)
	}
	for _, pass := range free {
		l.reset(pass.key())
	}
}

// finalize returns a request's passes through this limit. Its caller corrects them without the exchange's mutex, so
// that a slow store does not hold up a response that another goroutine writes.
func (l *Limit) finalize(r *http.Request) ([]charge, []freePass) {
	e, isLimited := r.Context().Value(exchangeKey{}).(*exchange)
	if !isLimited {
		return nil, nil
	}
	return e.finalize(l)
}

func (l *Limit) warnIfUnsettled(err error) {
	if err != nil {
		l.warn("refund_failed: the request was not settled: " + err.Error())
	}
}

func (l *Limit) reset(key ratelimit.Key) {
	// Key.Reset panics if the limiter is closed.
	defer func() {
		if cause := recover(); cause != nil {
			l.warn(fmt.Sprint("reset_failed: the key was not reset: ", cause))
		}
	}()
	l.threads <- struct{}{}
	defer func() { <-l.threads }()
	key.Reset()
}

// freePass is a request that has passed a limit at a cost of 0. It has no decision, but its handler can charge it.
type freePass struct {
	limit *Limit
	// limiter is nil if View has not been called. It then gets the request, if a handler needs the key.
	limiter     *ratelimit.Limiter
	request     *http.Request
	parts       []string
	isPreflight bool
	state       state
}

func (p freePass) key() ratelimit.Key {
	if p.isPreflight {
		return preflightKey(p.limiter, p.parts)
	}
	if p.limiter == nil {
		p.limiter = p.limit.viewOrOwn(p.request)
	}
	return p.limit.options.Key.of(p.limiter, p.parts)
}

// viewOrOwn returns the view of a request, or if View fails the limit's own limiter, which has the same counters. A
// View that uses the request's context fails after a disconnect, and that must not make the request free.
func (l *Limit) viewOrOwn(r *http.Request) (limiter *ratelimit.Limiter) {
	limiter = l.limiter
	defer func() { _ = recover() }()
	if view, err := l.view(r); err == nil {
		limiter = view
	}
	return limiter
}
