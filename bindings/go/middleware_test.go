package ratelimit_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"ratelimit"
	"ratelimit/web"
	"syscall"
	"testing"
	"time"
)

// The deadline outlasts the test, so a middleware that waits for the paused server never returns.
func TestARefundAndARollbackDoNotWaitForTheStore(t *testing.T) {
	address, server := ratelimit.StartServer(t)
	limiter := ratelimit.MustNew("sliding 9/day", ratelimit.Store(address, "paused"), ratelimit.Deadline(time.Hour))
	if err := limiter.Ready(context.Background()); err != nil {
		t.Fatal(err)
	}
	ada := web.By(func(*http.Request) string { return "ada" })
	outer, _ := web.New(limiter, web.Options{Key: ada, RefundIf: func(status int) bool { return status == 404 }})
	denying, _ := web.New(ratelimit.MustNew("0/day"), web.Options{Key: ada})
	for _, next := range []http.Handler{http.NotFoundHandler(), denying.Handler(http.NotFoundHandler())} {
		next := next
		outer.Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			server.Signal(syscall.SIGSTOP)
			syscall.Wait4(server.Pid, new(syscall.WaitStatus), syscall.WUNTRACED, nil)
			next.ServeHTTP(w, r)
		})).ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("GET", "/", nil))
		server.Signal(syscall.SIGCONT)
		if left := limiter.Remaining("ada"); left != 9 {
			t.Errorf("%d permits are left, want 9", left)
		}
	}
}
