package ratelimit_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"ratelimit"
	"ratelimit/web"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

// pausable is a limiter in a Redis server that a test can pause.
type pausable struct {
	*ratelimit.Limiter
	t      *testing.T
	server *os.Process
}

func newPausable(t *testing.T) pausable {
	address, server := ratelimit.StartServer(t)
	limiter := ratelimit.MustNew("sliding 1000/day", ratelimit.Store(address, "paused"), ratelimit.Deadline(time.Hour))
	if err := limiter.Ready(context.Background()); err != nil {
		t.Fatal(err)
	}
	return pausable{limiter, t, server}
}

func (p pausable) pause() {
	p.server.Signal(syscall.SIGSTOP)
	syscall.Wait4(p.server.Pid, new(syscall.WaitStatus), syscall.WUNTRACED, nil)
}

func (p pausable) resume() { p.server.Signal(syscall.SIGCONT) }

// callDuringPause makes calls while the server is paused, and resumes it once so many of them are parked by Go's
// scheduler. A goroutine that holds a thread has the state "syscall" instead.
func (p pausable) callDuringPause(calls, parked int, call func()) {
	p.pause()
	var group sync.WaitGroup
	defer group.Wait()
	defer p.resume()
	for i := 0; i < calls; i++ {
		group.Add(1)
		go func() {
			defer group.Done()
			call()
		}()
	}
	stacks := make([]byte, 1<<22)
	p.eventually("the calls wait without a thread", func() bool {
		found := 0
		for _, stack := range strings.Split(string(stacks[:runtime.Stack(stacks, true)]), "\n\n") {
			isParked := strings.Contains(stack, "[select") || strings.Contains(stack, "[chan send")
			if isParked && strings.Contains(stack, "callDuringPause.func") {
				found++
			}
		}
		return found == parked
	})
}

func (p pausable) eventually(what string, condition func() bool) {
	for start := time.Now(); !condition(); time.Sleep(time.Millisecond) {
		if time.Since(start) > time.Minute {
			p.t.Fatal("it never happens that ", what)
		}
	}
}

func (p pausable) used(key string) uint32 { return 1000 - p.Remaining(key) }

// served returns a limit, and what its handler has got for a request. That handler has written nothing.
func (p pausable) served(key string, cost uint64, isRefunded bool) (limit *web.Limit, w http.ResponseWriter, r *http.Request) {
	limit, _ = web.New(p.Limiter, web.Options{
		Key:      web.By(func(*http.Request) string { return key }),
		Cost:     func(*http.Request) uint64 { return cost },
		RefundIf: func(status int) bool { return isRefunded && status == http.StatusOK },
	})
	ctx, disconnect := context.WithCancel(context.Background())
	defer disconnect()
	handler := limit.Handler(http.HandlerFunc(func(its http.ResponseWriter, request *http.Request) { w, r = its, request }))
	handler.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("GET", "/", nil).WithContext(ctx))
	return limit, w, r
}

func TestCorrectionsWaitForTheStoreWithoutAThread(t *testing.T) {
	store, ctx := newPausable(t), context.Background()
	expectUsed := func(key string, used uint32, call func()) {
		t.Helper()
		store.callDuringPause(1, 1, call)
		if got := store.used(key); got != used {
			t.Errorf("%s: %d permits are used, expected %d", key, got, used)
		}
	}
	estimate, _ := store.CheckCost("SettleContext", 10)
	expectUsed("SettleContext", 13, func() { store.Key("SettleContext").SettleContext(ctx, estimate, 13) })
	expectUsed("ChargeContext", 13, func() { store.Key("ChargeContext").ChargeContext(ctx, 13) })

	limit, _, r := store.served("settle", 10, false)
	expectUsed("settle", 3, func() { limit.Settle(r, 3) })
	limit, _, r = store.served("settle after a refund", 10, true)
	expectUsed("settle after a refund", 3, func() { limit.Settle(r, 3) })
	limit, _, r = store.served("settle after a cost of 0", 0, false)
	expectUsed("settle after a cost of 0", 3, func() { limit.Settle(r, 3) })
	limit, _, r = store.served("refund", 10, false)
	expectUsed("refund", 0, func() { limit.Refund(r) })
	_, w, _ := store.served("late status", 10, true)
	expectUsed("late status", 10, func() { w.WriteHeader(http.StatusUnauthorized) })
}

func TestResetsHoldAtMost64Threads(t *testing.T) {
	store := newPausable(t)
	limit, _, r := store.served("ada", 10, false)
	store.callDuringPause(70, 70-64, func() { limit.Reset(r) })
	if used := store.used("ada"); used != 0 {
		t.Errorf("%d permits are used", used)
	}
}

func TestASettlementAndAChargeOutliveTheirContext(t *testing.T) {
	store := newPausable(t)
	ada := store.Key("ada")
	low, _ := ada.CheckCost(10)
	high, _ := ada.CheckCost(10)
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	store.pause()
	for _, err := range []error{ada.SettleContext(ctx, low, 200), ada.SettleContext(ctx, high, 3), ada.ChargeContext(ctx, 40)} {
		if !errors.Is(err, context.Canceled) {
			t.Errorf("got %v", err)
		}
	}
	store.resume()
	store.eventually("the store has all costs", func() bool { return store.used("ada") == 243 })

	if err := ada.SettleContext(ctx, low, 1<<32); !errors.Is(err, ratelimit.ErrMalformed) {
		t.Errorf("a cost that is too high gets %v", err)
	}
	if err := ada.ChargeContext(ctx, 0); !errors.Is(err, ratelimit.ErrOutOfRange) {
		t.Errorf("a charge of 0 gets %v", err)
	}
}
