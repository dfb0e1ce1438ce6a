package web_test

import (
	"net/http"
	"net/http/httptest"
	"ratelimit/web"
	"strings"
	"testing"
)

func record(handler http.Handler, r *http.Request) *httptest.ResponseRecorder {
	response := httptest.NewRecorder()
	handler.ServeHTTP(response, r)
	return response
}

func post(handler http.Handler) *httptest.ResponseRecorder {
	return record(handler, httptest.NewRequest("POST", "/", nil))
}

func withStatus(status int) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) })
}

// batch passes its request to each item, and responds with 200.
func batch(items ...http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for _, item := range items {
			record(item, r)
		}
		w.WriteHeader(http.StatusOK)
	})
}

// after calls next when the limit has returned, with the writer and the request that it has passed on.
func after(limit *web.Limit, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		keep := func(inner http.ResponseWriter, passed *http.Request) { w, r = inner, passed }
		limit.Handler(http.HandlerFunc(keep)).ServeHTTP(w, r)
		next.ServeHTTP(w, r)
	})
}

func TestABatchPaysForTheItemsThatHaveRun(t *testing.T) {
	for _, within := range []func(*web.Limit, http.Handler) http.Handler{(*web.Limit).Handler, after} {
		site, sites := limited(t, "99/day", web.Options{Key: ada, Names: []string{"site"}})
		limit, _ := limited(t, "5/day", web.Options{Key: ada, OnWarning: func(string) {}})
		ran := 0
		item := limit.Handler(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { ran++ }))
		for i := 0; i < 10; i++ {
			post(within(site, batch(item, item, item, item, item, item)))
		}
		expect(t, ran, 5)
		// Only the first batch has run anything.
		expect(t, sites.Remaining("ada"), uint32(98))
	}
}

func TestALimitAfterAnotherHasItsOwnRefundsAndHeaders(t *testing.T) {
	site, sites := limited(t, "99/day", web.Options{Key: ada, Names: []string{"site"}})
	logins, _ := limited(t, "1/day", web.Options{Key: ada, Names: []string{"login"}, RefundIf: isOK})
	for _, status := range []int{200, 200, 401} {
		expect(t, post(after(site, logins.Handler(withStatus(status)))).Code, status)
	}
	denial := post(after(site, logins.Handler(hello)))
	expect(t, denial.Code, 429)
	expect(t, denial.Header().Get("Retry-After"), "86400")
	expect(t, strings.Count(denial.Header().Get("RateLimit"), "login"), 1)
	expect(t, sites.Remaining("ada"), uint32(96))
}

func TestALimitAfterAnotherRefundsOnlyAStatusThatItHasSeen(t *testing.T) {
	site, _ := limited(t, "99/day", web.Options{Key: ada, Names: []string{"site"}})
	logins, limiter := limited(t, "9/day", web.Options{Key: ada, RefundIf: isOK})
	post(after(site, after(logins, batch())))
	expect(t, limiter.Remaining("ada"), uint32(8))
}

func TestAnErrorThatOuterCodeReplacesIsRefundedOnlyIfItQualifiesToo(t *testing.T) {
	for status, remaining := range map[int]uint32{200: 9, 303: 9, 400: 8, 401: 8, 503: 9} {
		site, _ := limited(t, "99/day", web.Options{Key: ada, Names: []string{"site"}})
		isFree := func(status int) bool { return status == 200 || status == 503 }
		logins, limiter := limited(t, "9/day", web.Options{Key: ada, RefundIf: isFree})
		post(site.Handler(batch(logins.Handler(withStatus(status)))))
		expect(t, []any{status, limiter.Remaining("ada")}, []any{status, remaining})
	}
}
