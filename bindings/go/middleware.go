package ratelimit

// #include "quotas.h"
import "C"

import (
	"context"
	"ratelimit/internal"
	"runtime"
	"runtime/cgo"
)

// traits are what a limiter's options imply. Its views have the same.
type traits struct {
	// mayBeRemote is false if the counters are known to be on this machine.
	mayBeRemote bool
	capsKeys    bool
	hasLockout  bool
}

func traitsOf(set *settings, limiter C.go_limiter) traits {
	return traits{
		mayBeRemote: set.storeURL != "",
		capsKeys:    bool(C.go_caps_keys(limiter)),
		hasLockout:  set.hasLockout,
	}
}

func init() {
	internal.HasLockout = func(limiter any) bool { return limiter.(*Limiter).hasLockout }
	internal.CheckWithoutLockout = func(key any, cost uint64) (any, error) {
		return key.(Key).consume(context.Background(), cost, 0, false)
	}
}

// CapsKeys returns whether [MaxIdentities] applies to the limiter's store, as it does in memory, in a file store and in
// a cluster.
func (l *Limiter) CapsKeys() bool { return l.capsKeys }

// RefundContext releases the permits of an allowed decision, as [Key.Refund] does. A round trip to the store blocks only
// the goroutine, not an OS thread. If the context is done first, it returns the context's error, and the refund goes on.
func (k Key) RefundContext(ctx context.Context, decision Decision) error {
	return k.release(ctx, decision, false)
}

// UndoContext rolls back an allowed decision, as [Key.Undo] does. A round trip to the store blocks only the goroutine,
// not an OS thread. If the context is done first, it returns the context's error, and the rollback goes on.
func (k Key) UndoContext(ctx context.Context, decision Decision) error {
	return k.release(ctx, decision, true)
}

func (k Key) release(ctx context.Context, decision Decision, isUndo bool) error {
	h := k.limiter.handle()
	if h == nil {
		return newError(ErrClosed)
	}
	defer runtime.KeepAlive(h)
	if !k.limiter.mayBeRemote {
		call := Key.refund
		if isUndo {
			call = Key.undo
		}
		_, err := call(k, decision)
		return err
	}
	results := make(chan waitResult[Decision], 1)
	receiver := cgo.NewHandle(results)
	defer receiver.Delete()
	started := C.go_release(h.limiter, text(k.text), C.size_t(len(k.text)), k.kind, *decision.c(), C.bool(isUndo),
		C.uintptr_t(receiver))
	if started.ticket == 0 {
		return takeError(started.error)
	}
	_, err := await(ctx, started.ticket, results, errorDecision)
	return err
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
