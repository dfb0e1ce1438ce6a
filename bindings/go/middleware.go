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

// SettleContext corrects the estimated cost of a decision to the true cost, as [Key.Settle] does. A round trip to the
// store blocks only the goroutine, not an OS thread. If the context is done first, it returns the context's error, and
// the settlement goes on, so do not repeat it.
func (k Key) SettleContext(ctx context.Context, decision Decision, cost uint64) error {
	if !k.limiter.mayBeRemote {
		_, err := k.Settle(decision, cost)
		return err
	}
	return k.settleInStore(ctx, decision.c(), cost)
}

// ChargeContext records a cost that is known only afterwards, as [Key.Charge] does. A round trip to the store blocks
// only the goroutine, not an OS thread. If the context is done first, it returns the context's error, and the charge
// goes on, so do not repeat it.
func (k Key) ChargeContext(ctx context.Context, cost uint64) error {
	if !k.limiter.mayBeRemote {
		_, err := k.Charge(cost)
		return err
	}
	return k.settleInStore(ctx, nil, cost)
}

// settleInStore settles a decision, or charges the whole cost if that is nil.
func (k Key) settleInStore(ctx context.Context, decision *C.ratelimit_decision, cost uint64) error {
	return k.limiter.write(ctx, func(limiter C.go_limiter, receiver C.uintptr_t) C.go_started {
		return C.go_start_settle(limiter, text(k.text), C.size_t(len(k.text)), k.kind, decision, C.uint64_t(cost), receiver)
	})
}

func (k Key) release(ctx context.Context, decision Decision, isUndo bool) error {
	if !k.limiter.mayBeRemote {
		call := Key.refund
		if isUndo {
			call = Key.undo
		}
		_, err := call(k, decision)
		return err
	}
	return k.limiter.write(ctx, func(limiter C.go_limiter, receiver C.uintptr_t) C.go_started {
		return C.go_release(limiter, text(k.text), C.size_t(len(k.text)), k.kind, *decision.c(), C.bool(isUndo), receiver)
	})
}

// write starts an asynchronous call whose only result is an error, and waits for it without an OS thread.
func (l *Limiter) write(ctx context.Context, start func(C.go_limiter, C.uintptr_t) C.go_started) error {
	h := l.handle()
	if h == nil {
		return newError(ErrClosed)
	}
	defer runtime.KeepAlive(h)
	results := make(chan waitResult[Decision], 1)
	receiver := cgo.NewHandle(results)
	defer receiver.Delete()
	started := start(h.limiter, C.uintptr_t(receiver))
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
