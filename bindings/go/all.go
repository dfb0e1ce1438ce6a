package ratelimit

// #include "quotas.h"
import "C"

import (
	"context"
	"fmt"
	"runtime"
	"runtime/cgo"
	"unsafe"
)

// Request is the permits that [CheckAll] or [ConsumeAll] asks of one limiter. Make it with [Limiter.Request].
type Request struct {
	key  Key
	cost uint64
}

// Request returns a request for permits of a key. It takes nothing yet.
func (l *Limiter) Request(key string, cost uint64) Request { return l.Key(key).Request(cost) }

// Request does the same as [Limiter.Request].
func (k Key) Request(cost uint64) Request { return Request{k, cost} }

// Decisions is the answer to several requests: all are allowed, or none has taken permits.
type Decisions struct {
	// Decisions has the decision of each request. It is empty after a refusal.
	Decisions []Decision
	// Refusal is the refusal with the longest wait. It means nothing if all are allowed.
	Refusal Decision
	// Index is the index of the request with that refusal, or -1 if all are allowed.
	Index int
}

// allUndecided is returned beside an error.
var errorDecisions = Decisions{Refusal: errorDecision}

// Allowed returns whether the permits of all requests were taken.
func (d Decisions) Allowed() bool { return d.Index < 0 }

// CheckAll takes the permits of all requests, or of none. Two requests must not have the same counts and key.
//
//	got, err := ratelimit.CheckAll(calls.Request("ada", 1), tokens.Request("ada", 4000))
//
// It checks them in order, and gives back the earlier ones after a refusal. Until then other calls can be refused for
// those, so put the narrowest limit first. Warnings go to the first limiter that has a store.
func CheckAll(requests ...Request) (Decisions, error) {
	return decideAll(context.Background(), requests, 0)
}

// ConsumeAll waits until [CheckAll] allows the requests. It holds no permits while it waits, and promises no order among
// such calls. The context ends it as it ends [Limiter.Consume].
func ConsumeAll(ctx context.Context, requests ...Request) (Decisions, error) {
	return decideAll(ctx, requests, timeoutOf(ctx))
}

func decideAll(ctx context.Context, requests []Request, timeout C.uint64_t) (Decisions, error) {
	var keys packedStrings
	given, handles := make([]C.go_request, len(requests)), make([]*handle, len(requests))
	defer runtime.KeepAlive(handles)
	for i, request := range requests {
		key := request.key
		if key.limiter == nil {
			message := fmt.Sprintf("request %d has no limiter, must come from Limiter.Request", i)
			return errorDecisions, &Error{ErrMalformed, "requests", -1, message}
		}
		if handles[i] = key.limiter.handle(); handles[i] == nil {
			return errorDecisions, newError(ErrClosed)
		}
		keys.add(key.text)
		given[i] = C.go_request{
			limiter: handles[i].limiter, length: keys.lengths[i], kind: key.kind, cost: C.uint64_t(request.cost),
		}
	}
	if err := ctx.Err(); err != nil {
		return errorDecisions, err
	}
	results := make(chan waitResult[Decisions], 1)
	receiver := cgo.NewHandle(results)
	defer receiver.Delete()
	decisions := make([]Decision, len(requests))
	started := C.go_all(first(given), C.size_t(len(given)), keys.start(), timeout, timeOf(requests), C.uintptr_t(receiver),
		first(decisions).c())
	if started.ticket == 0 {
		return decisionsOf(decisions, int(started.index), started.error)
	}
	return await(ctx, started.ticket, results, errorDecisions)
}

// timeOf returns the time on which all limiters agree. Otherwise the library reads the clock of each.
func timeOf(requests []Request) C.uint64_t {
	common := C.uint64_t(C.RATELIMIT_NOW)
	for i, request := range requests {
		now := request.key.limiter.now()
		if i > 0 && now != common {
			return C.RATELIMIT_NOW
		}
		common = now
	}
	return common
}

func decisionsOf(decisions []Decision, index int, failed *C.go_error) (Decisions, error) {
	switch {
	case failed != nil:
		return errorDecisions, takeError(failed)
	case index < len(decisions):
		return Decisions{Refusal: decisions[index], Index: index}, nil
	}
	return Decisions{Decisions: decisions, Index: -1}, nil
}

//export ratelimitGoAllDone
func ratelimitGoAllDone(receiver C.uintptr_t, failed *C.go_error, decided *C.ratelimit_decision, count, index C.size_t) {
	copied := append([]Decision(nil), unsafe.Slice(decisionOf(decided), count)...)
	decisions, err := decisionsOf(copied, int(index), failed)
	cgo.Handle(receiver).Value().(chan waitResult[Decisions]) <- waitResult[Decisions]{decisions, err}
}
