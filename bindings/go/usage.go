package ratelimit

// #include "quotas.h"
import "C"

import (
	"runtime"
	"time"
)

// Usage is what a key has used of one policy. A blocked key shows its state at the end of the block.
type Usage struct {
	// Policy is the index of the policy.
	Policy uint32
	// Limit is the limit or capacity of that policy.
	Limit uint32
	// Used is the number of permits that count against the key. Charges and views can put it above the limit. For a
	// token bucket it is the missing permits, rounded up.
	Used uint32
	// Remaining is Limit minus Used, or 0 if that is negative.
	Remaining uint32
	// ResetAfter is the time until a fixed window ends, even if it is unused. For other algorithms it is the time until
	// Remaining increases, or 0 if it cannot.
	ResetAfter time.Duration
	// Blocked is true if the key is blocked, by [Limiter.Block] or a lockout.
	Blocked bool
}

// Usage returns what a key has used of each policy, in order. It takes no permits and stores nothing. If the store is
// busy or has failed, the error is [ErrNotReady], whatever [OnStoreError] says. It holds an OS thread until the store
// replies.
func (l *Limiter) Usage(key string) ([]Usage, error) { return l.Key(key).Usage() }

// Usage returns what this key has used of each policy, in order. It takes no permits and stores nothing. If the store
// is busy or has failed, the error is [ErrNotReady], whatever [OnStoreError] says.
func (k Key) Usage() ([]Usage, error) {
	h := k.limiter.handle()
	if h == nil {
		return nil, newError(ErrClosed)
	}
	result := C.go_usage(h.limiter, text(k.text), C.size_t(len(k.text)), k.kind, k.limiter.now())
	runtime.KeepAlive(h)
	if result.error != nil {
		return nil, takeError(result.error)
	}
	usage := make([]Usage, result.count)
	for i, item := range result.items[:result.count] {
		usage[i] = Usage{
			Policy:     uint32(item.policy),
			Limit:      uint32(item.limit),
			Used:       uint32(item.used),
			Remaining:  uint32(item.remaining),
			ResetAfter: duration(uint64(item.reset_after_ms)),
			Blocked:    bool(item.blocked),
		}
	}
	return usage, nil
}
