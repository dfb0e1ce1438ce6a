// Store health, calls with a context, and further options. Released lines stay as they are.

package main

import (
	"context"
	"net/http"
	rl "ratelimit"
	"ratelimit/web"
	"time"
)

var (
	_ func(*rl.Limiter, context.Context, string, uint64) (rl.Decision, error) = (*rl.Limiter).CheckContext
	_ func(*rl.Limiter, context.Context, string) error                        = (*rl.Limiter).Wait
	_ func(*rl.Limiter, context.Context) error                                = (*rl.Limiter).Ready
	_ func(*rl.Limiter) rl.DegradedStats                                      = (*rl.Limiter).DegradedStats
	_ func(rl.Key, context.Context, uint64) (rl.Decision, error)              = rl.Key.CheckContext
	_ func(rl.Key, context.Context) error                                     = rl.Key.Wait
	_ func(rl.Decision) rl.Decider                                            = rl.Decision.DecidedBy
	_ func(time.Duration) bool                                                = rl.LeaveClusters
	_ func(func(string))                                                      = rl.SetWarningHandler
	_ func(uint64) rl.Option                                                  = rl.MaxWaiters
	_ func(time.Duration) rl.Option                                           = rl.RefusalMemory
	_ func(string, string) rl.Option                                          = rl.Set
	_ func(string, string) rl.Option                                          = rl.Store
	_ func(*http.Request) []rl.Decision                                       = web.Decisions

	_ = rl.DegradedStats{Busy: uint64(0), Failed: uint64(0)}
	_ = web.Options{AllowMissingKey: true, Disabled: true}
)

func init() {
	expect([]rl.Code{rl.ErrNotReady}, "[112]")
	expect([]rl.Decider{rl.DecidedByStore, rl.DecidedByLocal, rl.DecidedByNobody}, "[0 1 2]")
}
