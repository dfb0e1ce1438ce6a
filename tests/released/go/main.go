// The values of the constants, views and the middleware.
package main

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	rl "ratelimit"
	"ratelimit/web"
	"time"
)

func expect(found any, expected string) {
	if text := fmt.Sprintf("%d", found); text != expected {
		panic(text + " is not " + expected)
	}
}

func constants() {
	expect([]rl.Code{
		rl.ErrOutOfRange, rl.ErrNotWholeMilliseconds, rl.ErrBucketTooLarge, rl.ErrSlidingLogTooLong, rl.ErrPolicyCount,
		rl.ErrPolicySyntax, rl.ErrMalformed, rl.ErrDamaged, rl.ErrNewerVersion, rl.ErrTooManyKeys, rl.ErrClosed,
		rl.ErrTooManyWaiters, rl.ErrUnknownValue, rl.ErrPanicked, rl.ErrUnsupported, rl.ErrFile, rl.ErrForeignFile,
		rl.ErrFileInUse, rl.ErrNotReady,
	}, "[1 2 3 4 5 6 8 9 10 11 12 13 101 107 108 109 110 111 112]")
	expect([]rl.Kind{rl.Allowed, rl.Denied, rl.Saturated, rl.ExceedsLimit}, "[0 1 2 3]")
	expect([]rl.FieldStyle{rl.StandardFields, rl.LegacyFields, rl.NoFields}, "[0 1 2]")
	expect([]rl.StoreErrorAnswer{rl.AllowOnError, rl.DenyOnError, rl.LocalOnError}, "[3 1 2]")
	expect([]rl.Decider{rl.DecidedByStore, rl.DecidedByLocal, rl.DecidedByNobody}, "[0 1 2]")
	expect([]time.Duration{rl.Never}, "[9223372036854775807]")
	if _, err := rl.New("5/0s"); !errors.Is(err, rl.ErrOutOfRange) {
		panic(err)
	}
}

func bucketViews() {
	slow := rl.MustNew("bucket 1 + 1/day")
	fast, err := slow.WithLimits("bucket 2 + 1/hour")
	if err != nil {
		panic(err)
	}
	if !slow.Allow("ada") || !fast.Allow("ada") || fast.Allow("ada") {
		panic("the view must add exactly one permit")
	}
}

func middleware() {
	limit, err := web.New(rl.MustNew("sliding 1/day"), web.Options{
		Key:             web.ByIP(rl.DefaultClientOptions()),
		Names:           []string{"site"},
		Fields:          rl.LegacyFields,
		SaturatedStatus: int(503),
		Cost:            func(*http.Request) uint64 { return 1 },
		Skip:            func(*http.Request) bool { return false },
		RefundIf:        func(status int) bool { return status >= 500 },
		OnDenied:        func(w http.ResponseWriter, _ *http.Request, _ rl.Decision) { w.WriteHeader(418) },
		DenyMissingKey:  true,
		CountPreflight:  true,
		NoRollBack:      false,
		DryRun:          false,
		OnWarning:       func(string) {},
	})
	if err != nil {
		panic(err)
	}
	for _, status := range []string{"404", "418"} {
		response := httptest.NewRecorder()
		limit.Handler(http.NotFoundHandler()).ServeHTTP(response, httptest.NewRequest("GET", "/", nil))
		expect(response.Code, status)
	}
}

func corrections() {
	limiter := rl.MustNew("sliding 9/day")
	limit, err := web.New(limiter, web.Options{Key: web.By(func(*http.Request) string { return "ada" })})
	if err != nil {
		panic(err)
	}
	var remaining []uint32
	for _, correct := range []func(*http.Request){func(r *http.Request) { limit.Settle(r, 4) }, limit.Refund, limit.Reset} {
		handler := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { correct(r) })
		limit.Handler(handler).ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("GET", "/", nil))
		remaining = append(remaining, limiter.Remaining("ada"))
	}
	expect(remaining, "[5 5 9]")
}

// A handler inside a limit keeps http.CloseNotifier, which gin's Stream needs.
func closeNotifier() {
	limit, err := web.New(rl.MustNew("9/day"), web.Options{RefundIf: func(status int) bool { return status >= 500 }})
	if err != nil {
		panic(err)
	}
	server := httptest.NewServer(limit.Handler(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if _, canNotify := w.(http.CloseNotifier); canNotify {
			w.WriteHeader(http.StatusNoContent)
		}
	})))
	defer server.Close()
	response, err := server.Client().Get(server.URL)
	if err != nil {
		panic(err)
	}
	defer response.Body.Close()
	expect([]int{response.StatusCode}, "[204]")
}

func main() {
	constants()
	bucketViews()
	middleware()
	corrections()
	closeNotifier()
	fmt.Println("ok")
}
