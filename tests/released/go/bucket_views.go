// Views that give a token bucket another capacity and rate. Released lines stay as they are.

package main

import rl "ratelimit"

func init() {
	slow := rl.MustNew("bucket 1 + 1/day")
	fast, err := slow.WithLimits("bucket 2 + 1/hour")
	if err != nil {
		panic(err)
	}
	if !slow.Allow("ada") || !fast.Allow("ada") || fast.Allow("ada") {
		panic("the view must add exactly one permit")
	}
}
