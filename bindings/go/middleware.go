package ratelimit

// #include "quotas.h"
import "C"

import "runtime"

// RefundNoWait starts a [Key.Refund] and returns without waiting for the store, so it blocks no OS thread. Use it to
// write middleware for another framework. It panics if the limiter is closed.
func (k Key) RefundNoWait(decision Decision) { k.releaseNoWait(decision, false) }

// UndoNoWait starts a [Key.Undo] and returns without waiting for the store, so it blocks no OS thread. It panics if the
// limiter is closed.
func (k Key) UndoNoWait(decision Decision) { k.releaseNoWait(decision, true) }

func (k Key) releaseNoWait(decision Decision, isUndo bool) {
	must(k.limiter.count(func(limiter C.go_limiter) C.go_counted {
		return C.go_release_nowait(limiter, text(k.text), C.size_t(len(k.text)), k.kind, *decision.c(),
			k.limiter.now(), C.bool(isUndo))
	}))
}

// SharesCounter returns whether both keys take their permits from one counter: they are equal, and their limiters are
// views of one limiter, or have the same store URL, name and policies. It returns false if a limiter is closed.
func (k Key) SharesCounter(other Key) bool {
	own, its := k.limiter.handle(), other.limiter.handle()
	defer runtime.KeepAlive(own)
	defer runtime.KeepAlive(its)
	return k.text == other.text && k.kind == other.kind && own != nil && its != nil &&
		bool(C.go_shares_counters(own.limiter, its.limiter))
}
