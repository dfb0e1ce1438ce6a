package ratelimit

// #include "quotas.h"
import "C"

import (
	"fmt"
	"runtime"
	"time"
)

// WithLimits returns a view: a limiter with the counts, options, waiting calls and statistics of this one, but other
// limits, such as those of a customer's plan. It asks no store, so a program can make one for each request.
//
// The text has the same algorithms and windows in the same order. The limit of a window can be any, also 0. A bucket
// must be the same.
func (l *Limiter) WithLimits(limits string) (*Limiter, error) {
	policies, err := ParsePolicies(limits)
	if err != nil {
		return nil, err
	}
	return l.WithPolicies(policies)
}

// WithPolicies does the same as [Limiter.WithLimits].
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
	view := &Limiter{clock: l.clock, policies: append([]Policy(nil), policies...), mayBeRemote: l.mayBeRemote, original: l}
	view.open.Store(owner)
	return view, nil
}

// Charge takes permits even if the key then has used more than its limit. It is for a cost that is known only
// afterwards. The decision is allowed unless there is no room for the key or the limit is 0.
func (l *Limiter) Charge(key string, cost uint64) (Decision, error) { return l.Key(key).Charge(cost) }

// Settle corrects the estimate that a decision took to the true cost, which can be 0. Call it once for a decision. It
// returns how many permits were taken, or below 0 given back. A window that has ended gets nothing back.
func (l *Limiter) Settle(key string, decision Decision, cost uint64) (int64, error) {
	return l.Key(key).Settle(decision, cost)
}

// Block denies all requests of a key for 1 ms to 366 days, rounded up to milliseconds. Its counts stay. Of several
// blocks the latest end holds, and [Limiter.Reset] ends them. It returns the decision of a [Limiter.Peek] afterwards.
func (l *Limiter) Block(key string, duration time.Duration) (Decision, error) {
	return l.Key(key).Block(duration)
}

// Charge does the same as [Limiter.Charge].
func (k Key) Charge(cost uint64) (Decision, error) {
	return k.limiter.decide(func(limiter C.go_limiter) C.go_decided {
		return C.go_charge(limiter, text(k.text), C.size_t(len(k.text)), k.kind, C.uint64_t(cost), k.limiter.now())
	})
}

// Settle does the same as [Limiter.Settle].
func (k Key) Settle(decision Decision, cost uint64) (int64, error) {
	change, err := k.limiter.count(func(limiter C.go_limiter) C.go_counted {
		return C.go_settle(limiter, text(k.text), C.size_t(len(k.text)), k.kind, *decision.c(), C.uint64_t(cost),
			k.limiter.now())
	})
	return int64(change), err
}

// Undo gives back the permits of a request that a later limit has refused, and returns how many. It settles to 0, or
// refunds if the store cannot settle. It is for middlewares of other frameworks.
func (k Key) Undo(decision Decision) uint32 {
	return uint32(must(k.limiter.count(func(limiter C.go_limiter) C.go_counted {
		return C.go_undo(limiter, text(k.text), C.size_t(len(k.text)), k.kind, *decision.c(), k.limiter.now())
	})))
}

// Block does the same as [Limiter.Block].
func (k Key) Block(duration time.Duration) (Decision, error) {
	if duration < 0 {
		return errorDecision, &Error{ErrMalformed, "ms", -1, fmt.Sprintf("ms is %s, must be from 1 ms to 366 days", duration)}
	}
	ms := (uint64(duration) + uint64(time.Millisecond-1)) / uint64(time.Millisecond)
	return k.limiter.decide(func(limiter C.go_limiter) C.go_decided {
		return C.go_block(limiter, text(k.text), C.size_t(len(k.text)), k.kind, C.uint64_t(ms), k.limiter.now())
	})
}
