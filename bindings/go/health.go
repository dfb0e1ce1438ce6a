package ratelimit

// #include "calls.h"
import "C"

import (
	"context"
	"errors"
	"time"
)

// readySliceMS bounds how long the library keeps retrying after Ready was cancelled.
const readySliceMS = 10_000

// Ready waits until a write to the store succeeds. Use it at startup and in health checks. At the context's deadline it
// returns [ErrNotReady], with the store and the cause in the message.
func (l *Limiter) Ready(ctx context.Context) error {
	result := make(chan error, 1)
	go func() { result <- l.ready(ctx) }()
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		if errors.Is(ctx.Err(), context.DeadlineExceeded) {
			// The library gives up at the same time, and knows the cause.
			return <-result
		}
		return ctx.Err()
	}
}

func (l *Limiter) ready(ctx context.Context) error {
	for {
		timeout := timeoutOf(ctx)
		isLast := timeout <= readySliceMS
		if !isLast {
			timeout = readySliceMS
		}
		_, err := l.count(func(limiter C.go_limiter) C.go_counted {
			return C.go_counted{error: C.go_ready(limiter, timeout)}
		})
		if isLast || ctx.Err() != nil || !errors.Is(err, ErrNotReady) {
			return err
		}
	}
}

// DegradedStats counts the decisions that a limiter made without its store. [Stats] includes them too.
type DegradedStats struct {
	// Busy counts the decisions made while the store or this process was overloaded.
	Busy uint64
	// Failed counts the decisions made while the store had failed.
	Failed uint64
}

// DegradedStats returns how many decisions the limiter has made without its store.
func (l *Limiter) DegradedStats() DegradedStats {
	var busy, failed C.uint64_t
	must(l.count(func(limiter C.go_limiter) C.go_counted {
		return C.go_counted{error: C.go_degraded_stats(limiter, &busy, &failed)}
	}))
	return DegradedStats{uint64(busy), uint64(failed)}
}

// LeaveClusters hands this process's counters over to its peers, in every cluster that [Store] has joined. Call it
// before the program exits. It returns whether the handover finished within the timeout.
func LeaveClusters(timeout time.Duration) bool {
	if timeout < 0 {
		timeout = 0
	}
	var inOrder C.bool
	C.ratelimit_cluster_leave_all(C.uint64_t(timeout.Milliseconds()), &inOrder)
	return bool(inOrder)
}
