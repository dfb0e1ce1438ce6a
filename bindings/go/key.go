package ratelimit

// #include "calls.h"
import "C"

import "runtime"

// Key is a key bound to its limiter. Create it with [Limiter.Key], or with [Limiter.Parts] for a composite key.
type Key struct {
	limiter *Limiter
	text    string
	kind    C.int32_t
}

// Key binds a key to the limiter. The string can hold any bytes.
func (l *Limiter) Key(text string) Key { return Key{l, text, C.RATELIMIT_KEY_PLAIN} }

// Parts builds a composite key, such as a user and a route. Different lists never collide: ("a", "bc") differs from
// ("ab", "c"), and from every plain string key.
func (l *Limiter) Parts(parts ...string) Key {
	all := flatten(parts)
	// The capacity that ratelimit.h guarantees to be enough, plus 1 so that the buffer is never empty.
	buffer := make([]byte, len(all.bytes)+21*len(parts)+1)
	joined := C.go_key_join(all.start(), first(all.lengths), C.size_t(len(parts)), pointer(first(buffer)),
		C.size_t(len(buffer)))
	must(0, takeError(joined.error))
	return Key{l, string(buffer[:joined.number]), C.RATELIMIT_KEY_PARTS}
}

// Check takes one permit of this key if one is available. It panics if the limiter is closed.
func (k Key) Check() Decision {
	// Without `must`, which would copy the decision once more.
	decision, err := k.CheckCost(1)
	if err != nil {
		panic(err)
	}
	return decision
}

// CheckCost takes cost permits of this key, or none if there are not enough.
func (k Key) CheckCost(cost uint64) (Decision, error) {
	h := k.limiter.handle()
	if h == nil {
		return errorDecision, newError(ErrClosed)
	}
	made := C.go_check(h.limiter, text(k.text), C.size_t(len(k.text)), k.kind, C.uint64_t(cost), k.limiter.now())
	runtime.KeepAlive(h)
	if made.error != nil {
		return errorDecision, takeError(made.error)
	}
	return *decisionOf(&made.decision), nil
}

// Allow takes one permit of this key if one is available, and returns whether it did. It panics if the limiter is
// closed.
func (k Key) Allow() bool { return k.Check().Allowed() }

// Peek returns the decision that a check of this key would make for cost permits, without taking any.
func (k Key) Peek(cost uint64) (Decision, error) {
	return k.limiter.decide(func(limiter C.go_limiter) C.go_decided {
		return C.go_peek(limiter, text(k.text), C.size_t(len(k.text)), k.kind, C.uint64_t(cost), k.limiter.now())
	})
}

// Remaining returns the largest cost that a check of this key would allow now.
func (k Key) Remaining() uint32 { return must(k.remaining()) }

func (k Key) remaining() (uint32, error) {
	number, err := k.limiter.count(func(limiter C.go_limiter) C.go_counted {
		return C.go_remaining(limiter, text(k.text), C.size_t(len(k.text)), k.kind, k.limiter.now())
	})
	return uint32(number), err
}

// Refund releases the permits of an allowed decision for this key, unless its window has ended. It returns the number
// released.
func (k Key) Refund(decision Decision) uint32 { return must(k.refund(decision)) }

func (k Key) refund(decision Decision) (uint32, error) {
	number, err := k.limiter.count(func(limiter C.go_limiter) C.go_counted {
		return C.go_refund(limiter, text(k.text), C.size_t(len(k.text)), k.kind, *decision.c(), k.limiter.now())
	})
	return uint32(number), err
}

// Reset forgets this key, so that its next request starts with the full limit. It returns whether the key was stored.
func (k Key) Reset() bool {
	return 1 == must(k.limiter.count(func(limiter C.go_limiter) C.go_counted {
		return C.go_reset(limiter, text(k.text), C.size_t(len(k.text)), k.kind)
	}))
}
