// What middleware needs. Released lines stay as they are.

package main

import rl "ratelimit"

var (
	_ func(rl.Key, rl.Decision) = rl.Key.RefundNoWait
	_ func(rl.Key, rl.Decision) = rl.Key.UndoNoWait
	_ func(rl.Key, rl.Key) bool = rl.Key.SharesCounter
)
