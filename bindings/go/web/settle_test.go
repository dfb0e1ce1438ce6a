package web_test

// What the model in tests/web cannot express.

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"ratelimit"
	"ratelimit/web"
	"strings"
	"sync"
	"testing"
)

func costs(cost uint64) func(*http.Request) uint64 { return func(*http.Request) uint64 { return cost } }

func used(t *testing.T, limiter *ratelimit.Limiter) int {
	t.Helper()
	usage, err := limiter.Usage("ada")
	expect(t, err, nil)
	return int(usage[0].Used)
}

// handle serves one request through a limit, and returns its status.
func handle(limit *web.Limit, handler http.HandlerFunc) int {
	response := httptest.NewRecorder()
	limit.Handler(handler).ServeHTTP(response, httptest.NewRequest("POST", "/", nil))
	return response.Code
}

func TestARequestThatSettlesAndThenFailsIsNotRefundedAgain(t *testing.T) {
	for _, policy := range []string{"fixed 20000/day", "bucket 20000/day", "sliding 20000/day"} {
		isFailure := func(status int) bool { return status >= 500 }
		limit, limiter := limited(t, policy, web.Options{Key: ada, Cost: costs(1000), RefundIf: isFailure})
		for i := 0; i < 5; i++ {
			handle(limit, func(_ http.ResponseWriter, r *http.Request) { limit.Settle(r, 1000) })
		}
		for i := 0; i < 5; i++ {
			handle(limit, func(w http.ResponseWriter, r *http.Request) {
				limit.Settle(r, 0)
				w.WriteHeader(http.StatusInternalServerError)
			})
		}
		expect(t, used(t, limiter), 5000)
	}
}

func TestAnInvalidCostGetsTheLimitersErrorAndChangesNothing(t *testing.T) {
	limit, limiter := limited(t, "9/day", web.Options{Key: ada})
	_, expected := limiter.Settle("bob", limiter.Check("bob"), 1<<32)
	expect(t, limit.Settle(httptest.NewRequest("GET", "/", nil), 1<<32), expected)
	handle(limit, func(_ http.ResponseWriter, r *http.Request) {
		expect(t, limit.Settle(r, 1<<32), expected)
		expect(t, limit.Settle(r, 4), nil)
	})
	expect(t, used(t, limiter), 4)
}

func TestALimitCorrectsOnlyRequestsThatItHasChecked(t *testing.T) {
	other, its := limited(t, "9/day", web.Options{Key: ada})
	limit, limiter := limited(t, "9/day", web.Options{Key: ada})
	limiter.Check("ada")
	correct := func(_ http.ResponseWriter, r *http.Request) {
		expect(t, limit.Settle(r, 5), nil)
		limit.Refund(r)
		limit.Reset(r)
	}
	correct(nil, httptest.NewRequest("GET", "/", nil))
	handle(other, correct)
	expect(t, []int{used(t, limiter), used(t, its)}, []int{1, 1})
}

func TestEachPassThroughALimitIsCorrectedOnce(t *testing.T) {
	limit, limiter := limited(t, "99/day", web.Options{Key: ada})
	item := limit.Handler(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { limit.Settle(r, 5) }))
	handle(limit, func(w http.ResponseWriter, r *http.Request) {
		item.ServeHTTP(w, r)
		expect(t, used(t, limiter), 10)
		item.ServeHTTP(w, r)
	})
	expect(t, used(t, limiter), 15)
}

func TestABatchPaysForAnItemThatCostZero(t *testing.T) {
	outer, limiter := limited(t, "9/day", web.Options{Key: ada})
	limit, _ := limited(t, "5/day", web.Options{Key: ada, Cost: costs(0)})
	item := limit.Handler(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { limit.Settle(r, 5) }))
	status := handle(outer, func(w http.ResponseWriter, r *http.Request) {
		item.ServeHTTP(w, r)
		item.ServeHTTP(w, r)
	})
	expect(t, []int{status, used(t, limiter)}, []int{429, 1})
}

func TestADeniedRequestCannotBeSettled(t *testing.T) {
	var outer, inner *web.Limit
	outer, limiter := limited(t, "9/day", web.Options{Key: ada})
	inner, its := limited(t, "1/day", web.Options{Key: ada, OnDenied: func(_ http.ResponseWriter, r *http.Request, _ ratelimit.Decision) {
		outer.Settle(r, 5)
		inner.Settle(r, 5)
	}})
	its.Check("ada")
	status := handle(outer, inner.Handler(hello).ServeHTTP)
	expect(t, []int{status, used(t, limiter), used(t, its)}, []int{429, 0, 1})
}

func TestALateStatusDoesNotRevokeACorrection(t *testing.T) {
	limit, limiter := limited(t, "99/day", web.Options{Key: ada, Cost: costs(10), RefundIf: isOK})
	for _, correct := range []func(*http.Request){limit.Reset, limit.Refund, func(r *http.Request) { limit.Settle(r, 3) }} {
		var late http.ResponseWriter
		var request *http.Request
		handle(limit, func(w http.ResponseWriter, r *http.Request) { late, request = w, r })
		correct(request)
		late.WriteHeader(http.StatusUnauthorized)
	}
	expect(t, used(t, limiter), 3)
}

func TestGoroutinesThatRaceTheResponseSettleOnce(t *testing.T) {
	limit, limiter := limited(t, "9999/day", web.Options{Key: ada, Cost: costs(10), RefundIf: always})
	var group sync.WaitGroup
	for i := 0; i < 100; i++ {
		handle(limit, func(_ http.ResponseWriter, r *http.Request) {
			for j := 0; j < 3; j++ {
				group.Add(1)
				go func() {
					defer group.Done()
					limit.Settle(r, 3)
				}()
			}
		})
	}
	group.Wait()
	expect(t, used(t, limiter), 300)
}

func TestARequestThatCostZeroIsChargedThroughItsView(t *testing.T) {
	var limiter *ratelimit.Limiter
	views := 0
	// A limit of 0 records no charge.
	limit, limiter := limited(t, "0/day", web.Options{Key: ada, Cost: costs(0), View: func(*http.Request) (*ratelimit.Limiter, error) {
		views++
		return limiter.WithLimits("9/day")
	}})
	handle(limit, hello)
	expect(t, views, 0)
	for _, status := range []int{200, 200, 429} {
		expect(t, handle(limit, func(_ http.ResponseWriter, r *http.Request) { limit.Settle(r, 5) }), status)
	}
	expect(t, used(t, limiter), 10)
}

func TestARequestThatCostZeroIsChargedIfItsViewFails(t *testing.T) {
	for _, view := range []func(*http.Request) (*ratelimit.Limiter, error){
		func(*http.Request) (*ratelimit.Limiter, error) { return nil, context.Canceled },
		func(*http.Request) (*ratelimit.Limiter, error) { panic(errors.New("broken")) },
	} {
		limit, limiter := limited(t, "9/day", web.Options{Key: ada, Cost: costs(0), View: view})
		handle(limit, func(_ http.ResponseWriter, r *http.Request) { limit.Settle(r, 5) })
		expect(t, used(t, limiter), 5)
	}
}

func TestACorrectionAfterCloseIsAWarning(t *testing.T) {
	var codes []string
	note := func(message string) { codes = append(codes, strings.Split(message, ":")[0]) }
	limit, limiter := limited(t, "9/day", web.Options{Key: ada, OnWarning: note})
	handle(limit, func(_ http.ResponseWriter, r *http.Request) {
		limiter.Close()
		expect(t, limit.Settle(r, 5), nil)
		limit.Reset(r)
	})
	expect(t, codes, []string{"refund_failed", "reset_failed"})
}
