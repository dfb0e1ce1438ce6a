package web_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"ratelimit"
	"ratelimit/web"
	"runtime"
	"strconv"
	"strings"
	"testing"
)

func TestAnHTTP2PreflightIsFreeOnlyWithoutABody(t *testing.T) {
	limit, _ := limited(t, "0/hour", web.Options{})
	server := httptest.NewUnstartedServer(limit.Handler(hello))
	server.EnableHTTP2 = true
	server.StartTLS()
	defer server.Close()

	// The client cannot tell the length of this reader, so no header announces it.
	unannounced := io.MultiReader(strings.NewReader("guess"))
	for status, body := range map[int]io.Reader{200: nil, 429: unannounced} {
		request, err := http.NewRequest(http.MethodOptions, server.URL, body)
		if err != nil {
			t.Fatal(err)
		}
		request.Header.Set("Origin", "https://example.com")
		request.Header.Set("Access-Control-Request-Method", "POST")
		response, err := server.Client().Do(request)
		if err != nil {
			t.Fatal(err)
		}
		response.Body.Close()
		expect(t, response.ProtoMajor, 2)
		expect(t, response.StatusCode, status)
	}
}

var preflight = []string{"Origin", "https://example.com", "Access-Control-Request-Method", "POST"}

// announcingCORS sets the header of a CORS answer, and leaves the response to next.
func announcingCORS(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Access-Control-Allow-Methods", "POST")
		next.ServeHTTP(w, r)
	})
}

func TestCORSHeadersFromOutsideTheLimitEarnNoRefund(t *testing.T) {
	limit, limiter := limited(t, "1/hour", web.Options{Key: web.All(ada, ada)})
	server := serve(t, announcingCORS(limit.Handler(hello)))
	for _, expected := range []string{"hello", ""} {
		response, body := ask(t, server, http.MethodOptions, "/", preflight...)
		expect(t, []any{response.StatusCode, body}, []any{200, expected})
		expect(t, response.Header.Get("Access-Control-Allow-Methods"), "POST")
	}
	expect(t, limiter.Parts("preflight", "ada", "ada").Remaining(), uint32(0))
}

func TestALateErrorRevokesTheRefundOfAPreflight(t *testing.T) {
	limit, limiter := limited(t, "1/hour", web.Options{Key: ada})
	var inner http.ResponseWriter
	silent := limit.Handler(announcingCORS(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { inner = w })))
	server := serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		silent.ServeHTTP(w, r)
		inner.WriteHeader(http.StatusUnauthorized)
	}))
	expectStatuses(t, server, http.MethodOptions, "/", preflight, 401)
	expect(t, limiter.Parts("preflight", "ada").Remaining(), uint32(0))
}

func TestRefundedPreflightsHoldNoPlaceUnderTheCap(t *testing.T) {
	urls := []string{"memory://"}
	if runtime.GOOS == "linux" {
		urls = append(urls, "file://"+t.TempDir()+"/limits")
	}
	for _, url := range urls {
		limiter := ratelimit.MustNew("sliding 5/hour", ratelimit.Store(url, "capped"), ratelimit.MaxIdentities(10))
		limit, err := web.New(limiter, web.Options{Key: web.ByHeader("X-User")})
		if err != nil {
			t.Fatal(err)
		}
		server := serve(t, limit.Handler(announcingCORS(hello)))
		for user := 0; user < 10; user++ {
			headers := append([]string{"X-User", strconv.Itoa(user)}, preflight...)
			expectStatuses(t, server, http.MethodOptions, "/", headers, 200)
			expectStatuses(t, server, http.MethodPost, "/", headers, 200)
		}
	}
}
