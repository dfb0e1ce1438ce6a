package ratelimit

// #include "calls.h"
import "C"

import "runtime"

// Key is one key of a limiter. It has the same functions as the limiter.
type Key struct {
	limiter *Limiter
	text    string
	kind    C.int32_t
}

// Key returns a key. Its text can be any bytes.
func (l *Limiter) Key(text string) Key { return Key{l, text, C.RATELIMIT_KEY_PLAIN} }

// Parts joins several parts to one key, such as a user and a route. Different lists are always different keys:
// ("a", "bc") is not ("ab", "c"), and none is the same as a single text.
func (l *Limiter) Parts(parts ...string) Key {
	all := flatten(parts)
	// As much as the header recommends. It is never empty.
	buffer := make([]byte, len(all.bytes)+21*len(parts)+1)
	joined := C.go_key_join(all.start(), first(all.lengths), C.size_t(len(parts)), pointer(first(buffer)),
		C.size_t(len(buffer)))
	must(0, takeError(joined.error))
	return Key{l, string(buffer[:joined.number]), C.RATELIMIT_KEY_PARTS}
}

// Check does the same as [Limiter.Check].
func (k Key) Check() Decision {
	// Without `must`, which would copy the decision once more.
	decision, err := k.CheckCost(1)
	if err != nil {
		panic(err)
	}
	return decision
}

// CheckCost does the same as [Limiter.CheckCost].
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

// Allow does the same as [Limiter.Allow].
func (k Key) Allow() bool { return k.Check().Allowed() }

// Peek does the same as [Limiter.Peek].
func (k Key) Peek(cost uint64) (Decision, error) {
	return k.limiter.decide(func(limiter C.go_limiter) C.go_decided {
		return C.go_peek(limiter, text(k.text), C.size_t(len(k.text)), k.kind, C.uint64_t(cost), k.limiter.now())
	})
}

// Remaining does the same as [Limiter.Remaining].
func (k Key) Remaining() uint32 { return must(k.remaining()) }

func (k Key) remaining() (uint32, error) {
	number, err := k.limiter.count(func(limiter C.go_limiter) C.go_counted {
		return C.go_remaining(limiter, text(k.text), C.size_t(len(k.text)), k.kind, k.limiter.now())
	})
	return uint32(number), err
}

// Refund does the same as [Limiter.Refund].
func (k Key) Refund(decision Decision) uint32 { return must(k.refund(decision)) }

func (k Key) refund(decision Decision) (uint32, error) {
	number, err := k.limiter.count(func(limiter C.go_limiter) C.go_counted {
		return C.go_refund(limiter, text(k.text), C.size_t(len(k.text)), k.kind, *decision.c(), k.limiter.now())
	})
	return uint32(number), err
}

// Reset does the same as [Limiter.Reset].
func (k Key) Reset() bool {
	return 1 == must(k.limiter.count(func(limiter C.go_limiter) C.go_counted {
		return C.go_reset(limiter, text(k.text), C.size_t(len(k.text)), k.kind)
	}))
}
