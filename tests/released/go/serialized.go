// The fields with which a decision is serialized. Released lines stay as they are.

package main

import rl "ratelimit"

var _ = rl.Decision{Reserved: uint32(0), ResetAfterMS: uint64(0), RetryAfterMS: int64(-1), AtMS: uint64(0)}
