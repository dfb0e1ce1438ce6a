// Package internal tells package web what package ratelimit does not export.
package internal

// Package ratelimit sets these functions. Each "any" is one of its types, which this package cannot import.
var (
	// HasLockout returns whether a denied check blocks its key.
	HasLockout func(limiter any) bool
	// CheckWithoutLockout checks a Key and returns its Decision. A denial starts no lockout.
	CheckWithoutLockout func(key any, cost uint64) (decision any, err error)
)
