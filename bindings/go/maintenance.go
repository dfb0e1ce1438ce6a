package ratelimit

// #include "calls.h"
import "C"

import (
	"errors"
	"runtime"
)

// Stats is how many decisions of each kind a limiter has made in this process. Peeks are not counted.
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

// Len returns how many keys the limiter stores. With a server or a cluster that is not known, and Len panics.
func (l *Limiter) Len() int {
	return int(must(l.count(func(limiter C.go_limiter) C.go_counted { return C.go_len(limiter) })))
}

// Sweep removes all keys whose limits are full again, and returns how many. You need not call it: each check does a
// small part of the work.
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

// CheckMany checks several keys in order, like one CheckCost for each, with one call of the library. That takes less
// time for each key.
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

// Save returns the state of all keys as bytes, for Restore after a restart. Every later version can restore them, in
// any language. They contain keys, so protect them. A shared limiter needs no Save: its file or server has the state.
func (l *Limiter) Save() ([]byte, error) {
	var saved []byte
	for {
		// With too little memory the library writes nothing, and the state can grow between two calls.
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
	// ChangedPolicies is how many policies start afresh, because no saved policy is equal to them.
	ChangedPolicies int
}

// Restore forgets all keys and loads those that Save has written, here or in another language. If it fails, the limiter
// is unchanged.
func (l *Limiter) Restore(saved []byte) (Restored, error) {
	h := l.handle()
	if h == nil {
		return Restored{}, newError(ErrClosed)
	}
	result := C.go_restore(h.limiter, pointer(first(saved)), C.size_t(len(saved)), l.now())
	runtime.KeepAlive(h)
	return Restored{int(result.restored.keys), int(result.restored.changed_policies)}, takeError(result.error)
}
