package web_test

import (
	"net/http"
	"net/http/httptest"
	"ratelimit/web"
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

func TestABatchAfterALimitDoesNotGrowTheHeaders(t *testing.T) {
	site, _ := limited(t, "99/day", web.Options{Key: ada, Names: []string{"site"}})
	items, _ := limited(t, "999/day", web.Options{Key: ada})
	response := post(after(site, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for i := 0; i < 300; i++ {
			items.Handler(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})).ServeHTTP(w, r)
		}
	})))
	expect(t, len(response.Header().Get("RateLimit")) < 100, true)
}

func TestALimitAfterAnotherDoesNotRefundBeforeTheHandlerHasRun(t *testing.T) {
	site, _ := limited(t, "99/day", web.Options{Key: ada, Names: []string{"site"}})
	logins, limiter := limited(t, "9/day", web.Options{Key: ada, RefundIf: isOK})
	post(after(site, after(logins, batch())))
	expect(t, limiter.Remaining("ada"), uint32(8))
}

// Handlers assert the type of their router's writer, such as gin.ResponseWriter.
func TestAnInnerLimitPassesOnTheApplicationsWriter(t *testing.T) {
	site, _ := limited(t, "99/day", web.Options{Key: ada, Names: []string{"site"}})
	logins, _ := limited(t, "9/day", web.Options{Key: ada, RefundIf: isOK})
	isRecorder := false
	login := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, isRecorder = w.(*httptest.ResponseRecorder)
	})
	post(site.Handler(batch(logins.Handler(login))))
	expect(t, isRecorder, true)
}
