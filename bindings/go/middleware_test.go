package ratelimit_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"ratelimit"
	"ratelimit/web"
	"runtime/pprof"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

func TestRefundsAndRollbacksHoldNoThreadAndPrecedeTheResponse(t *testing.T) {
	const requests = 300
	address, server := ratelimit.StartServer(t)
	limiter := ratelimit.MustNew("sliding 1000/day", ratelimit.Store(address, "paused"), ratelimit.Deadline(time.Hour))
	if err := limiter.Ready(context.Background()); err != nil {
		t.Fatal(err)
	}
	var entered, releasing, responded sync.WaitGroup
	releases := func(int) bool { releasing.Done(); return true }
	ada := web.By(func(*http.Request) string { return "ada" })
	outer, _ := web.New(limiter, web.Options{Key: ada, RefundIf: releases})
	denying, _ := web.New(ratelimit.MustNew("0/day"), web.Options{Key: ada, Skip: func(*http.Request) bool { return !releases(0) }})
	paused := make(chan struct{})
	var responses atomic.Int32
	threads := pprof.Lookup("threadcreate")
	for i := 0; i < requests; i++ {
		next := []http.Handler{http.NotFoundHandler(), denying.Handler(http.NotFoundHandler())}[i%2]
		entered.Add(1)
		releasing.Add(1)
		responded.Add(1)
		go func() {
			outer.Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				entered.Done()
				<-paused
				next.ServeHTTP(w, r)
			})).ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("GET", "/", nil))
			responses.Add(1)
			responded.Done()
		}()
	}
	entered.Wait()
	server.Signal(syscall.SIGSTOP)
	syscall.Wait4(server.Pid, new(syscall.WaitStatus), syscall.WUNTRACED, nil)
	before := threads.Count()
	close(paused)
	releasing.Wait()
	early := responses.Load()
	server.Signal(syscall.SIGCONT)
	responded.Wait()
	if made, left := threads.Count()-before, limiter.Remaining("ada"); early > 0 || made > requests/3 || left != 1000 {
		t.Errorf("%d responses before their refund, %d new threads, %d permits left of 1000", early, made, left)
	}
}
