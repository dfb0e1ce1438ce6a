package ratelimit

// #include "calls.h"
import "C"

import (
	"context"
	"fmt"
	"runtime"
	"runtime/cgo"
	"time"
)

// Consume waits until the permits are taken. Calls for the same key get their permits in the order in which they came.
//
// If they cannot be had before the context's deadline, it returns at once, with a decision that is not allowed:
// [Decision.TimedOut] is true. It returns an error if the context is cancelled or the limiter is closed.
func (l *Limiter) Consume(ctx context.Context, key string, cost uint64) (Decision, error) {
	return l.Key(key).Consume(ctx, cost)
}

// Wait waits for one permit like [Limiter.Consume], and returns nil only if it was taken. If the permit cannot be had
// before the context's deadline, it returns at once, with an error that wraps [context.DeadlineExceeded].
func (l *Limiter) Wait(ctx context.Context, key string) error { return l.Key(key).Wait(ctx) }

// CheckContext does the same as [Limiter.CheckCost], but holds no thread while it waits for a server or a cluster. If
// the context ends first, it returns the context's error and takes nothing.
func (l *Limiter) CheckContext(ctx context.Context, key string, cost uint64) (Decision, error) {
	return l.Key(key).CheckContext(ctx, cost)
}

// Consume does the same as [Limiter.Consume].
func (k Key) Consume(ctx context.Context, cost uint64) (Decision, error) {
	return k.consume(ctx, cost, timeoutOf(ctx))
}

// Wait does the same as [Limiter.Wait].
func (k Key) Wait(ctx context.Context) error {
	decision, err := k.Consume(ctx, 1)
	switch {
	case err != nil || decision.Allowed():
		return err
	case decision.TimedOut():
		return fmt.Errorf("no permit is free in time: %w", context.DeadlineExceeded)
	}
	return &Error{ErrOutOfRange, "limit", -1, "limit is 0, must be at least 1 to wait for a permit"}
}

// CheckContext does the same as [Limiter.CheckContext].
func (k Key) CheckContext(ctx context.Context, cost uint64) (Decision, error) {
	if !k.limiter.mayBeRemote && ctx.Err() == nil {
		return k.CheckCost(cost)
	}
	// A wait of 0 ms is a check.
	return k.consume(ctx, cost, 0)
}

// timeoutOf returns the milliseconds until the context's deadline. It is never 0, which would pass the queue.
func timeoutOf(ctx context.Context) C.uint64_t {
	deadline, hasDeadline := ctx.Deadline()
	if !hasDeadline {
		return C.RATELIMIT_FOREVER
	}
	if left := time.Until(deadline).Milliseconds(); left > 0 {
		return C.uint64_t(left)
	}
	return 1
}

// answer is how a wait has ended.
type waitResult[T any] struct {
	result T
	err    error
}

func decisionOrError(decision *C.ratelimit_decision, failed *C.go_error) (Decision, error) {
	if failed != nil {
		return errorDecision, takeError(failed)
	}
	return *decisionOf(decision), nil
}

func (k Key) consume(ctx context.Context, cost uint64, timeout C.uint64_t) (Decision, error) {
	h := k.limiter.handle()
	if h == nil {
		return errorDecision, newError(ErrClosed)
	}
	defer runtime.KeepAlive(h)
	if err := ctx.Err(); err != nil {
		return errorDecision, err
	}
	results := make(chan waitResult[Decision], 1)
	receiver := cgo.NewHandle(results)
	defer receiver.Delete()
	started := C.go_consume(h.limiter, text(k.text), C.size_t(len(k.text)), k.kind, C.uint64_t(cost), timeout,
		C.uintptr_t(receiver))
	if started.ticket == 0 {
		return decisionOrError(&started.decision, started.error)
	}
	return await(ctx, started.ticket, results, errorDecision)
}

// await returns the answer of a started call. If the context ends first, it cancels the call.
func await[T any](ctx context.Context, ticket C.uint64_t, results <-chan waitResult[T], ifCancelled T) (T, error) {
	select {
	case got := <-results:
		return got.result, got.err
	case <-ctx.Done():
		if C.go_consume_cancel(ticket) {
			return ifCancelled, ctx.Err()
		}
		// The answer came first.
		got := <-results
		return got.result, got.err
	}
}

//export ratelimitGoDone
func ratelimitGoDone(receiver C.uintptr_t, failed *C.go_error, decided *C.ratelimit_decision) {
	decision, err := decisionOrError(decided, failed)
	cgo.Handle(receiver).Value().(chan waitResult[Decision]) <- waitResult[Decision]{decision, err}
}
