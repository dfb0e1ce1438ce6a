package ratelimit

// #include "quotas.h"
import "C"

import (
	"fmt"
	"runtime"
	"time"
)

// WithLimits returns a view: a limiter that applies other limits, such as those of a customer's plan, to the same
// counters. It shares this limiter's options, waiting calls and statistics. Creating a view does not query the store,
// so you can create one per request.
//
// The policy string must have the same algorithms and windows, in the same order. The limit of a window can be higher,
// lower or 0.
//
// A token bucket can have another capacity, and any rate that is at least the limiter's and a whole number of permits
// per the limiter's period. Used permits stay used, and refill at the rate of the view that you call. Use one rate per
// key at a time: a call through a faster view refills the key for all views. In a cluster, a bucket cannot change.
//
// To change a bucket's rate, create the limiter from a policy string, not from a period such as time.Second/3, in which
// few rates add a whole number of permits.
func (l *Limiter) WithLimits(limits string) (*Limiter, error) {
	policies, err := ParsePolicies(limits)
	if err != nil {
		return nil, err
	}
	return l.WithPolicies(policies)
}

// WithPolicies returns a view: a limiter that applies these policies to the same counters. They must have the same
// algorithms and windows, in the same order. See [Limiter.WithLimits].
func (l *Limiter) WithPolicies(policies []Policy) (*Limiter, error) {
	if l.original != nil {
		return l.original.WithPolicies(policies)
	}
	converted, err := convert(policies)
	if err != nil {
		return nil, err
	}
	h := l.handle()
	if h == nil {
		return nil, newError(ErrClosed)
	}
	made := C.go_with_policies(h.limiter, first(converted), C.size_t(len(converted)))
	if made.error != nil {
		return nil, takeError(made.error)
	}
	owner := &handle{limiter: made.limiter, original: h}
	runtime.SetFinalizer(owner, (*handle).free)
	view := &Limiter{clock: l.clock, policies: append([]Policy(nil), policies...), traits: l.traits, original: l}
	view.open.Store(owner)
	return view, nil
}

// Charge records a cost that is known only afterwards, even if it takes the key over its limit. The decision is allowed
// unless the limiter has no room for the key or the limit is 0.
func (l *Limiter) Charge(key string, cost uint64) (Decision, error) { return l.Key(key).Charge(cost) }

// Settle corrects the estimated cost of a decision to the true cost, which can be 0. Call it once per decision. It
// returns the adjustment, which is negative if permits were released. Nothing is released into a window that has ended.
//
// For a decision of the middleware, call Settle on the web.Limit instead, or RefundIf can release the permits again.
func (l *Limiter) Settle(key string, decision Decision, cost uint64) (int64, error) {
	return l.Key(key).Settle(decision, cost)
}

// Block denies every check of a key for a duration of 1 ms to 366 days, rounded up to milliseconds. The key's counters
// are kept. If blocks overlap, the latest end applies, and [Limiter.Reset] lifts them. It returns what [Limiter.Peek]
// would return afterwards.
func (l *Limiter) Block(key string, duration time.Duration) (Decision, error) {
	return l.Key(key).Block(duration)
}

// Charge records a cost that is known only afterwards, even if it takes this key over its limit. The decision is
// allowed unless the limiter has no room for the key or the limit is 0. With a network store, prefer
// [Key.ChargeContext], which holds no OS thread.
func (k Key) Charge(cost uint64) (Decision, error) {
	return k.limiter.decide(func(limiter C.go_limiter) C.go_decided {
		return C.go_charge(limiter, text(k.text), C.size_t(len(k.text)), k.kind, C.uint64_t(cost), k.limiter.now())
	})
}

// Settle corrects the estimated cost of a decision for this key to the true cost, which can be 0. Call it once per
// decision. It returns the adjustment, which is negative if permits were released. With a network store, prefer
// [Key.SettleContext], which holds no OS thread.
func (k Key) Settle(decision Decision, cost uint64) (int64, error) {
	change, err := k.limiter.count(func(limiter C.go_limiter) C.go_counted {
		return C.go_settle(limiter, text(k.text), C.size_t(len(k.text)), k.kind, *decision.c(), C.uint64_t(cost),
			k.limiter.now())
	})
	return int64(change), err
}

// Undo rolls back an allowed decision after a later limit denied the request, and returns the number of permits
// released. It settles to 0, or refunds if the store cannot settle. Use it to write middleware for another framework.
func (k Key) Undo(decision Decision) uint32 { return must(k.undo(decision)) }

func (k Key) undo(decision Decision) (uint32, error) {
	number, err := k.limiter.count(func(limiter C.go_limiter) C.go_counted {
		return C.go_undo(limiter, text(k.text), C.size_t(len(k.text)), k.kind, *decision.c(), k.limiter.now())
	})
	return uint32(number), err
}

// Block denies every check of this key for a duration of 1 ms to 366 days, rounded up to milliseconds. [Key.Reset]
// lifts the block. It returns what [Key.Peek] would return afterwards.
func (k Key) Block(duration time.Duration) (Decision, error) {
	if duration < 0 {
		return errorDecision, &Error{ErrMalformed, "ms", -1, fmt.Sprintf("ms is %s, must be from 1 ms to 366 days", duration)}
	}
	ms := (uint64(duration) + uint64(time.Millisecond-1)) / uint64(time.Millisecond)
	return k.limiter.decide(func(limiter C.go_limiter) C.go_decided {
		return C.go_block(limiter, text(k.text), C.size_t(len(k.text)), k.kind, C.uint64_t(ms), k.limiter.now())
	})
}
