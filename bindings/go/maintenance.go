package ratelimit

// #include "calls.h"
import "C"

import (
	"errors"
	"runtime"
)

// Stats counts a limiter's decisions in this process, by kind. Peeks are not counted.
type Stats struct {
	Allowed, Denied, Saturated, ExceedsLimit uint64
}

// Stats returns how many decisions of each kind the limiter has made.
func (l *Limiter) Stats() Stats {
	h := l.handle()
	if h == nil {
		panic(newError(ErrClosed))
	}
	result := C.go_get_stats(h.limiter)
	runtime.KeepAlive(h)
	must(0, takeError(result.error))
	s := result.stats
	return Stats{uint64(s.allowed), uint64(s.denied), uint64(s.saturated), uint64(s.exceeds_limit)}
}

// Len returns the number of stored keys. It panics if the store is a server or a cluster, which cannot report it.
func (l *Limiter) Len() int {
	return int(must(l.count(func(limiter C.go_limiter) C.go_counted { return C.go_len(limiter) })))
}

// Sweep removes all idle keys, whose limits are full again, and returns how many. Calling it is optional: checks sweep
// incrementally.
func (l *Limiter) Sweep() int { return int(must(l.sweep())) }

func (l *Limiter) sweep() (uint64, error) {
	return l.count(func(limiter C.go_limiter) C.go_counted { return C.go_sweep(limiter, l.now()) })
}

// Clear forgets all keys.
func (l *Limiter) Clear() {
	must(l.count(func(limiter C.go_limiter) C.go_counted {
		return C.go_counted{error: C.go_clear(limiter)}
	}))
}

// CheckMany checks each key in order, at the same cost. It calls into C only once, so it is faster than a loop of
// [Limiter.CheckCost].
func (l *Limiter) CheckMany(keys []string, cost uint64) ([]Decision, error) {
	h := l.handle()
	if h == nil {
		return nil, newError(ErrClosed)
	}
	all := flatten(keys)
	decisions := make([]Decision, len(keys))
	failed := C.go_check_many(h.limiter, all.start(), first(all.lengths), C.size_t(len(keys)), C.uint64_t(cost),
		l.now(), first(decisions).c())
	runtime.KeepAlive(h)
	if failed != nil {
		return nil, takeError(failed)
	}
	return decisions, nil
}

// Save serializes the state of all keys, for [Limiter.Restore] after a restart. Every later version can restore it, in
// any language. The bytes contain the keys, so protect them. A limiter with a store needs no Save: the store keeps its
// state.
func (l *Limiter) Save() ([]byte, error) {
	var saved []byte
	for {
		// The state can grow between the two calls, and the library writes nothing into a buffer that is too small.
		length, err := l.saveTo(nil)
		if err != nil {
			return nil, err
		}
		saved = make([]byte, length+length/8)
		length, err = l.saveTo(saved)
		if !errors.Is(err, errBufferTooSmall) {
			return saved[:length], err
		}
	}
}

func (l *Limiter) saveTo(buffer []byte) (uint64, error) {
	return l.count(func(limiter C.go_limiter) C.go_counted {
		return C.go_save(limiter, pointer(first(buffer)), C.size_t(len(buffer)))
	})
}

// Restored is the result of [Limiter.Restore].
type Restored struct {
	// Keys is how many keys the limiter stores now. Keys that have their full limit again are left out.
	Keys int
	// ChangedPolicies is the number of policies that match no saved policy. Their counters start from zero.
	ChangedPolicies int
}

// Restore replaces all keys with those that [Limiter.Save] wrote, in Go or in another language. If it fails, the
// limiter is unchanged.
func (l *Limiter) Restore(saved []byte) (Restored, error) {
	h := l.handle()
	if h == nil {
		return Restored{}, newError(ErrClosed)
	}
	result := C.go_restore(h.limiter, pointer(first(saved)), C.size_t(len(saved)), l.now())
	runtime.KeepAlive(h)
	return Restored{int(result.restored.keys), int(result.restored.changed_policies)}, takeError(result.error)
}
