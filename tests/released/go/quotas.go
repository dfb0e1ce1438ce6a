// Views, true costs, blocks, and several limits at once. Released lines stay as they are.

package main

import (
	"context"
	"net/http"
	rl "ratelimit"
	"ratelimit/web"
	"time"
)

var (
	_ func(*rl.Limiter, string) (*rl.Limiter, error)                = (*rl.Limiter).WithLimits
	_ func(*rl.Limiter, []rl.Policy) (*rl.Limiter, error)           = (*rl.Limiter).WithPolicies
	_ func(*rl.Limiter, string, uint64) (rl.Decision, error)        = (*rl.Limiter).Charge
	_ func(*rl.Limiter, string, rl.Decision, uint64) (int64, error) = (*rl.Limiter).Settle
	_ func(*rl.Limiter, string, time.Duration) (rl.Decision, error) = (*rl.Limiter).Block
	_ func(*rl.Limiter, string, uint64) rl.Request                  = (*rl.Limiter).Request
	_ func(rl.Key, uint64) (rl.Decision, error)                     = rl.Key.Charge
	_ func(rl.Key, rl.Decision, uint64) (int64, error)              = rl.Key.Settle
	_ func(rl.Key, rl.Decision) uint32                              = rl.Key.Undo
	_ func(rl.Key, time.Duration) (rl.Decision, error)              = rl.Key.Block
	_ func(rl.Key, uint64) rl.Request                               = rl.Key.Request
	_ func(time.Duration) rl.Option                                 = rl.Lockout
	_ func(rl.Decision) bool                                        = rl.Decision.Blocked
	_ func(...rl.Request) (rl.Decisions, error)                     = rl.CheckAll
	_ func(context.Context, ...rl.Request) (rl.Decisions, error)    = rl.ConsumeAll
	_ func(rl.Decisions) bool                                       = rl.Decisions.Allowed
	_ func(*http.Request) (*rl.Limiter, error)                      = web.Options{}.View

	_ = rl.Decisions{Decisions: []rl.Decision{}, Refusal: rl.Decision{}, Index: int(0)}
)
