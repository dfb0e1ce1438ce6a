// Package ratelimit is a rate limiter for any number of keys, such as IP addresses, users or API tokens. It counts in
// memory, or in a [Store] such as Redis for distributed rate limiting.
//
//	limiter, err := ratelimit.New("5/second; 1000/day")
//	if err != nil {
//		log.Fatal(err)
//	}
//	if decision := limiter.Check("203.0.113.7"); !decision.Allowed() {
//		fmt.Println("try again in", decision.RetryAfter())
//	}
//
// Create a limiter once, at startup, and share it: everything in this package is safe for concurrent use. Package web
// provides middleware for net/http.
package ratelimit

// #cgo pkg-config: ratelimit
// #include "calls.h"
import "C"

import (
	"runtime"
	"runtime/cgo"
	"sync/atomic"
)

// Limiter grants each key a limited number of permits. It is safe for concurrent use.
type Limiter struct {
	// open is nil after Close.
	open     atomic.Pointer[handle]
	clock    func() uint64
	policies []Policy
	traits
	// original is nil unless this is a view.
	original *Limiter
}

// handle returns nil if the limiter is closed.
func (l *Limiter) handle() *handle {
	if l.original != nil && l.original.open.Load() == nil {
		return nil
	}
	return l.open.Load()
}

// handle owns a C limiter. A finalizer frees it, so that it cannot be freed during a call.
type handle struct {
	limiter C.go_limiter
	// functions are the Go callbacks, which the library can call until the limiter is freed.
	functions []cgo.Handle
	// original keeps the callbacks of a view alive.
	original *handle
}

func (h *handle) free() {
	C.go_free(h.limiter)
	for _, function := range h.functions {
		function.Delete()
	}
}

// New creates a limiter from a policy string, such as "100/minute", "sliding 30/10s" or "5/second; 1000/day".
func New(limits string, options ...Option) (*Limiter, error) {
	policies, err := ParsePolicies(limits)
	if err != nil {
		return nil, err
	}
	return NewFromPolicies(policies, options...)
}

// MustNew creates a limiter from a policy string such as "100/minute", and panics on an error. Use it to initialize
// package variables.
func MustNew(limits string, options ...Option) *Limiter {
	limiter, err := New(limits, options...)
	if err != nil {
		panic(err)
	}
	return limiter
}

// NewFromPolicies creates a limiter from one to four policies. A request is allowed only if all of them allow it.
func NewFromPolicies(policies []Policy, options ...Option) (*Limiter, error) {
	set := settings{config: C.go_config(), onWarning: warn}
	for _, option := range options {
		if err := option(&set); err != nil {
			return nil, err
		}
	}
	converted, err := convert(policies)
	if err != nil {
		return nil, err
	}
	set.config.policies, set.config.policy_count = first(converted), C.size_t(len(converted))
	warning := cgo.NewHandle(set.onWarning)
	functions := []cgo.Handle{warning}
	clock := cgo.Handle(0)
	if set.clock != nil {
		clock = cgo.NewHandle(set.clock)
		functions = append(functions, clock)
	}
	made := C.go_new(set.config, set.named.start(), first(set.named.lengths), C.uintptr_t(warning), C.uintptr_t(clock))
	owner := &handle{limiter: made.limiter, functions: functions}
	if made.error != nil {
		// This releases the callbacks. Freeing the NULL limiter is a no-op.
		owner.free()
		return nil, takeError(made.error)
	}
	runtime.SetFinalizer(owner, (*handle).free)
	limiter := &Limiter{clock: set.clock, policies: append([]Policy(nil), policies...)}
	limiter.traits = traitsOf(&set, made.limiter)
	limiter.open.Store(owner)
	return limiter, nil
}

//export ratelimitGoClock
func ratelimitGoClock(clock C.uintptr_t) C.uint64_t {
	return C.uint64_t(cgo.Handle(clock).Value().(func() uint64)())
}

// Policies returns the limiter's policies.
func (l *Limiter) Policies() []Policy { return append([]Policy(nil), l.policies...) }

// Close shuts the limiter down. Waiting calls such as [Limiter.Consume] return [ErrClosed], and other calls in flight
// complete. The garbage collector frees the memory later, so an unreferenced limiter needs no Close.
//
// Closing a limiter closes its views. Close on a view does nothing.
//
// If middleware uses the limiter, close it only after http.Server.Shutdown, or the remaining requests get a 503.
func (l *Limiter) Close() error {
	if l.original != nil {
		return nil
	}
	if h := l.open.Swap(nil); h != nil {
		C.go_close(h.limiter)
		runtime.KeepAlive(h)
	}
	return nil
}

// Check takes one permit of the key if one is available. It panics if the limiter is closed.
func (l *Limiter) Check(key string) Decision { return l.Key(key).Check() }

// CheckCost takes cost permits of the key, or none if there are not enough.
func (l *Limiter) CheckCost(key string, cost uint64) (Decision, error) {
	return l.Key(key).CheckCost(cost)
}

// Allow takes one permit of the key if one is available, and returns whether it did. It panics if the limiter is
// closed.
func (l *Limiter) Allow(key string) bool { return l.Key(key).Allow() }

// Peek returns the decision that a check would make for cost permits, without taking any.
func (l *Limiter) Peek(key string, cost uint64) (Decision, error) { return l.Key(key).Peek(cost) }

// Remaining returns the largest cost that a check of the key would allow now.
func (l *Limiter) Remaining(key string) uint32 { return l.Key(key).Remaining() }

// Refund releases the permits of an allowed decision, unless its window has ended. It returns the number released.
func (l *Limiter) Refund(key string, decision Decision) uint32 { return l.Key(key).Refund(decision) }

// Reset forgets a key: its next request starts with the full limit. It returns whether the key was stored.
func (l *Limiter) Reset(key string) bool { return l.Key(key).Reset() }

// count calls a function that returns a number.
func (l *Limiter) count(call func(C.go_limiter) C.go_counted) (uint64, error) {
	h := l.handle()
	if h == nil {
		return 0, newError(ErrClosed)
	}
	result := call(h.limiter)
	runtime.KeepAlive(h)
	return uint64(result.number), takeError(result.error)
}

// decide calls a function that returns a decision.
func (l *Limiter) decide(call func(C.go_limiter) C.go_decided) (Decision, error) {
	h := l.handle()
	if h == nil {
		return errorDecision, newError(ErrClosed)
	}
	result := call(h.limiter)
	runtime.KeepAlive(h)
	return decisionOrError(&result.decision, result.error)
}

func (l *Limiter) now() C.uint64_t {
	if l.clock == nil {
		return C.RATELIMIT_NOW
	}
	return C.uint64_t(l.clock())
}

// must returns the result of a call whose arguments cannot be wrong. It fails only after Close, or after a bug in the
// library.
func must[T any](result T, err error) T {
	if err != nil {
		panic(err)
	}
	return result
}
