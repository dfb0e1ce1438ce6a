// Usage, and calendar and stepped windows. Released lines stay as they are.

package main

import (
	rl "ratelimit"
	"time"
)

var (
	_ func(*rl.Limiter, string) ([]rl.Usage, error) = (*rl.Limiter).Usage
	_ func(rl.Key) ([]rl.Usage, error)              = rl.Key.Usage
	_ func(rl.Policy) time.Duration                 = rl.Policy.Window
	_ func(rl.Policy) string                        = rl.Policy.Period
	_ func(rl.Policy) string                        = rl.Policy.Step

	_ = rl.Usage{Policy: uint32(0), Limit: uint32(1), Used: uint32(1), Remaining: uint32(0), ResetAfter: time.Second, Blocked: true}
)
