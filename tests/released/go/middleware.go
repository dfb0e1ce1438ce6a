// What middleware needs. Released lines stay as they are.

package main

import (
	"context"
	rl "ratelimit"
)

var (
	_ func(rl.Key, context.Context, rl.Decision) error = rl.Key.RefundContext
	_ func(rl.Key, context.Context, rl.Decision) error = rl.Key.UndoContext
	_ func(rl.Key, rl.Key) bool                        = rl.Key.SharesCounter
)
