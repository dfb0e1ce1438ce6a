package ratelimit

// #include "calls.h"
import "C"

import (
	"fmt"
	"math"
	"time"
	"unsafe"
)

// Kind is the kind of a decision. Only Allowed takes permits.
type Kind int32

// The kinds of decisions.
const (
	// Allowed means that the request may pass.
	Allowed Kind = C.RATELIMIT_ALLOWED
	// Denied means that there are not enough permits now.
	Denied Kind = C.RATELIMIT_DENIED
	// Saturated means that the key is new and the limiter has reached its cap on keys, [MaxIdentities].
	Saturated Kind = C.RATELIMIT_SATURATED
	// ExceedsLimit means that the cost is above the limit, so waiting never helps.
	ExceedsLimit Kind = C.RATELIMIT_EXCEEDS_LIMIT
)

// String returns the kind's name, the same in every language.
func (k Kind) String() string {
	switch k {
	case Allowed:
		return "allowed"
	case Denied:
		return "denied"
	case Saturated:
		return "saturated"
	case ExceedsLimit:
		return "exceeds_limit"
	}
	return fmt.Sprintf("Kind(%d)", int32(k))
}

// Never is what [Decision.RetryAfter] returns if waiting never helps.
const Never time.Duration = math.MaxInt64

// Decision is the result of a check: whether the request is allowed, how many permits remain, and when to retry.
//
// All its state is in exported fields, so a copy that went through encoding/json or encoding/gob, as in a job queue,
// can still be settled or refunded.
type Decision struct {
	// Kind is the kind of the decision.
	Kind Kind
	// Policy is the index of the policy that this decision refers to.
	Policy uint32
	// Limit is the limit of that policy.
	Limit uint32
	// Remaining is the number of permits still available: the minimum over all policies.
	Remaining uint32
	// Cost is how many permits the request asked for.
	Cost uint32
	// Reserved holds opaque flags, which methods such as DecidedBy read. Preserve it when you copy a decision.
	Reserved uint32
	// ResetAfterMS is [Decision.ResetAfter] in milliseconds.
	ResetAfterMS uint64
	// RetryAfterMS is [Decision.RetryAfter] in milliseconds, or -1 if waiting never helps.
	RetryAfterMS int64
	// AtMS is [Decision.At] in milliseconds since the Unix epoch.
	AtMS uint64
}

// errorDecision accompanies an error. The zero Decision would read as allowed.
var errorDecision = Decision{Kind: Denied}

// Decider identifies what made a decision: the store, the local fallback, or neither.
type Decider int32

// The values of Decider.
const (
	// DecidedByStore means that the limiter's own counters decided: in memory, in a file, on a server or in a cluster.
	DecidedByStore Decider = C.RATELIMIT_DECIDED_BY_STORE
	// DecidedByLocal means that the local fallback decided, because the store was busy or had failed.
	DecidedByLocal Decider = C.RATELIMIT_DECIDED_BY_LOCAL
	// DecidedByNobody means that the limiter failed open or closed, as set by [OnStoreError]. Nothing was counted.
	DecidedByNobody Decider = C.RATELIMIT_DECIDED_BY_NOBODY
)

// DecidedBy returns what made the decision. A refund is sent to the same place.
func (d Decision) DecidedBy() Decider { return Decider(C.go_decided_by(*d.c())) }

// Allowed returns whether the request may pass.
func (d Decision) Allowed() bool { return d.Kind == Allowed }

// RetryAfter returns the shortest wait after which the same request passes if no other request takes permits. It is 0
// if the request is allowed, and [Never] if waiting does not help.
func (d Decision) RetryAfter() time.Duration { return duration(uint64(d.RetryAfterMS)) }

// ResetAfter returns the time until Remaining increases.
func (d Decision) ResetAfter() time.Duration { return duration(d.ResetAfterMS) }

// At returns the time of the decision.
func (d Decision) At() time.Time { return time.UnixMilli(int64(d.AtMS)) }

// Blocked returns whether the key is blocked, by [Limiter.Block] or [Lockout].
func (d Decision) Blocked() bool { return bool(C.go_is_blocked(*d.c())) }

// Degraded returns whether the decision may not be exact: the store was busy or had failed, or a cluster has lost a
// process.
func (d Decision) Degraded() bool {
	return bool(C.go_is_degraded(*d.c()))
}

// TimedOut returns whether a wait such as [Limiter.Consume] gave up because of its deadline.
func (d Decision) TimedOut() bool {
	return bool(C.go_is_timed_out(*d.c()))
}

// duration converts milliseconds. Those that a Duration cannot hold (292 years) become the longest one.
func duration(ms uint64) time.Duration {
	if ms > uint64(math.MaxInt64/time.Millisecond) {
		return math.MaxInt64
	}
	return time.Duration(ms) * time.Millisecond
}

// decisionOf and c cast between the two types, which have the same layout. The test vectors compare every field, and
// the declaration below fails to compile if the sizes differ.
func decisionOf(c *C.ratelimit_decision) *Decision { return (*Decision)(pointer(c)) }

func (d *Decision) c() *C.ratelimit_decision { return (*C.ratelimit_decision)(pointer(d)) }

var _ [C.sizeof_ratelimit_decision]byte = [unsafe.Sizeof(Decision{})]byte{}
