package web

import (
	"context"
	"fmt"
	"net/http"
	"ratelimit"
)

// state says what can still happen to the permits of a request.
type state uint8

const (
	// held permits can be refunded, rolled back or settled.
	held state = iota
	// refunded means that the response's status has released the permits. The handler can still settle the request.
	refunded
	// final follows the handler's first Settle, Refund or Reset, and a denial by this limit or an inner one.
	final
)

// charge is one limit's decision, with what is needed to refund or settle it.
type charge struct {
	limit    *Limit
	limiter  *ratelimit.Limiter
	key      ratelimit.Key
	decision ratelimit.Decision
	// shown is the decision as the headers report it.
	shown ratelimit.Decision
	state state
	// isPreflight is whether the key is that of the client's preflights.
	isPreflight bool
	// awaitedCORS are the headers that outer code had not set for a preflight, and isAnswered is true once inner code
	// has set one.
	awaitedCORS corsHeaders
	isAnswered  bool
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
	if c.state != held || !c.decision.Allowed() {
		return
	}
	defer c.recoverRefund()
	if test(status) {
		c.state = refunded
		// The response waits for the store, or the client's next request could reach another process first.
		if err := release(context.Background(), c.decision); err != nil {
			panic(err)
		}
		if c.isPreflight {
			c.forgetIfIdle()
		}
	}
}

// anyStatus is the test of a refund that does not depend on the status.
func anyStatus(int) bool { return true }

// recoverRefund, when deferred, turns a panic into a warning.
func (c *charge) recoverRefund() {
	if cause := recover(); cause != nil {
		c.limit.warn(fmt.Sprint("refund_failed: the request was not refunded: ", cause,
			"; RefundIf must not panic, and the limiter must stay open until the server has shut down"))
	}
}

// deservesRefund returns whether the status is that of a CORS answer, or RefundIf accepts it without a panic.
func (c *charge) deservesRefund(status int) bool {
	if c.isAnswered && status < http.StatusMultipleChoices {
		return true
	}
	defer c.recoverRefund()
	return c.limit.options.RefundIf != nil && c.limit.options.RefundIf(status)
}

// unknownStatus stands for a status that has bypassed our writer.
const unknownStatus = -1

// revokeRefund charges refunded permits again, unless the final status is known and deserves the refund too.
func (c *charge) revokeRefund(status int) {
	// A limit that failed open took nothing.
	if c.state != refunded || c.decision.DecidedBy() == ratelimit.DecidedByNobody {
		return
	}
	if status != unknownStatus && c.deservesRefund(status) {
		return
	}
	c.state = held
	// Unlike a check, a charge counts even if other requests have taken the permits since the refund.
	if err := c.key.ChargeContext(context.Background(), uint64(c.decision.Cost)); err != nil {
		c.limit.warn("failed: a request is not limited: " + err.Error())
	}
}
