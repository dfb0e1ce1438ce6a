package ratelimit

import (
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// stopped is a clock that stands still.
func stopped(ms int64) Option { return Clock(func() time.Time { return time.UnixMilli(ms) }) }

func expect(t *testing.T, got, expected any) {
	t.Helper()
	if got != expected {
		t.Errorf("got %v, expected %v", got, expected)
	}
}

func TestGoroutinesShareOneLimitToTheExactTotal(t *testing.T) {
	limiter := MustNew("sliding 1000/hour")
	var allowed atomic.Int64
	var wait sync.WaitGroup
	for i := 0; i < 8; i++ {
		wait.Add(1)
		go func() {
			defer wait.Done()
			for i := 0; i < 500; i++ {
				if limiter.Allow("ada") {
					allowed.Add(1)
				}
			}
		}()
	}
	wait.Wait()
	expect(t, allowed.Load(), int64(1000))
	expect(t, limiter.Stats(), Stats{Allowed: 1000, Denied: 3000})
}

func TestErrorsBelongToTheirOwnCall(t *testing.T) {
	limiter := MustNew("1/day")
	var wait sync.WaitGroup
	for i := 0; i < 8; i++ {
		wait.Add(1)
		go func(i int) {
			defer wait.Done()
			for n := 0; n < 200; n++ {
				cost := uint64(1)<<32 + uint64(i)
				if _, err := limiter.CheckCost("ada", cost); err == nil || !strings.Contains(err.Error(), fmt.Sprint(cost)) {
					t.Errorf("got %v for a cost of %d", err, cost)
				}
			}
		}(i)
	}
	wait.Wait()
}

func TestACheckAllocatesNoMemory(t *testing.T) {
	limiter := MustNew("100/minute")
	expect(t, testing.AllocsPerRun(1000, func() { limiter.Check("203.0.113.7") }), 0.0)
}

func TestALimiterCanBeClosedWhileOthersUseIt(t *testing.T) {
	for i := 0; i < 50; i++ {
		limiter := MustNew("1000/hour")
		var wait sync.WaitGroup
		for i := 0; i < 4; i++ {
			wait.Add(1)
			go func() {
				defer wait.Done()
				for {
					if _, err := limiter.CheckCost("ada", 1); err != nil {
						if !errors.Is(err, ErrClosed) {
							t.Error(err)
						}
						return
					}
				}
			}()
		}
		limiter.Close()
		runtime.GC()
		wait.Wait()
	}
}

func TestAllFunctionsFailAfterClose(t *testing.T) {
	limiter := MustNew("1/day")
	expect(t, limiter.Close(), nil)
	expect(t, limiter.Close(), nil)
	for _, call := range []func(){
		func() { limiter.Check("a") }, func() { limiter.Remaining("a") }, func() { limiter.Stats() },
		func() { limiter.Len() }, func() { limiter.Clear() }, func() { limiter.Sweep() }, func() { limiter.Reset("a") },
	} {
		func() {
			defer func() {
				if err, _ := recover().(error); !errors.Is(err, ErrClosed) {
					t.Errorf("got %v", err)
				}
			}()
			call()
		}()
	}
	for _, call := range []func() error{
		func() error { _, err := limiter.Peek("a", 1); return err },
		func() error { _, err := limiter.CheckMany([]string{"a"}, 1); return err },
		func() error { _, err := limiter.Save(); return err },
		func() error { _, err := limiter.Restore(nil); return err },
	} {
		if err := call(); !errors.Is(err, ErrClosed) {
			t.Errorf("got %v", err)
		}
	}
}

func TestDurationsAreExact(t *testing.T) {
	limiter := MustNew("bucket 10/minute", stopped(0))
	if _, err := limiter.CheckCost("ada", 10); err != nil {
		t.Fatal(err)
	}
	decision := limiter.Check("ada")
	expect(t, decision.RetryAfter(), 6*time.Second)
	expect(t, decision.Allowed(), false)
	tooMany, _ := limiter.Peek("ada", 11)
	expect(t, tooMany.RetryAfter(), Never)
	expect(t, tooMany.Kind.String(), "exceeds_limit")
	expect(t, tooMany.Degraded(), false)
}

func TestWrongDurationsAreErrors(t *testing.T) {
	parts := "window_ms is 1500000 ns, must be whole milliseconds"
	for _, wrong := range []struct {
		policy  Policy
		code    Code
		message string
	}{
		{FixedWindow(1, 1500*time.Microsecond), ErrNotWholeMilliseconds, parts},
		{TokenBucket(1, 1, -time.Second), ErrOutOfRange, "refill_period_ms is -1s, must not be negative"},
		{Policy{}, ErrUnknownValue, ""},
	} {
		_, err := NewFromPolicies([]Policy{wrong.policy})
		if !errors.Is(err, wrong.code) || !strings.Contains(err.Error(), wrong.message) {
			t.Errorf("got %v", err)
		}
	}
	_, err := New("1/day", stopped(-1), Deadline(-1))
	if !errors.Is(err, ErrOutOfRange) {
		t.Errorf("got %v", err)
	}
	// The time -1 has the bits of the number for the limiter's own clock.
	if _, err := MustNew("1/day", stopped(-1)).CheckCost("ada", 1); !errors.Is(err, ErrOutOfRange) {
		t.Errorf("got %v", err)
	}
}

func TestManyKeysAreCheckedInOneCall(t *testing.T) {
	limiter := MustNew("sliding 1/day")
	decisions, err := limiter.CheckMany([]string{"ada", "", "bob", "ada"}, 1)
	if err != nil {
		t.Fatal(err)
	}
	var kinds []Kind
	for _, decision := range decisions {
		kinds = append(kinds, decision.Kind)
	}
	expect(t, fmt.Sprint(kinds), "[allowed allowed allowed denied]")
	expect(t, limiter.Allow("bob"), false)
	none, err := limiter.CheckMany(nil, 1)
	expect(t, len(none) == 0 && err == nil, true)
}

func TestAStateIsSavedWhileOthersChangeIt(t *testing.T) {
	limiter := MustNew("5/day", stopped(0))
	done := make(chan bool)
	go func() {
		defer close(done)
		for i := 0; i < 20000; i++ {
			limiter.Check(fmt.Sprint("key ", i))
		}
	}()
	for isDone := false; !isDone; {
		select {
		case <-done:
			isDone = true
		default:
		}
		saved, err := limiter.Save()
		if err != nil {
			t.Fatal(err)
		}
		if _, err := MustNew("5/day", stopped(0)).Restore(saved); err != nil {
			t.Fatal(err)
		}
	}
	saved, _ := limiter.Save()
	restored, err := MustNew("5/day", stopped(0)).Restore(saved)
	expect(t, fmt.Sprint(restored, err), "{20000 0} <nil>")
	saved[len(saved)/2]++
	if _, err := limiter.Restore(saved); !errors.Is(err, ErrDamaged) {
		t.Errorf("got %v", err)
	}
}

func TestLimitersWithTheSameFolderShareOneLimit(t *testing.T) {
	folder := fileStoreDir(t)
	limiters := make([]*Limiter, 2)
	for i := range limiters {
		limiters[i] = MustNew("sliding 3/day", Store("file://"+folder, "login"), OnStoreError(DenyOnError), longDeadline)
	}
	var allowed int
	for i := 0; i < 6; i++ {
		if limiters[i%2].Allow("ada") {
			allowed++
		}
	}
	expect(t, allowed, 3)
	if _, err := limiters[0].Save(); !errors.Is(err, ErrUnsupported) {
		t.Errorf("got %v", err)
	}
	_, err := New("3/day", Store("file://", "login"))
	if !errors.Is(err, ErrMalformed) || !strings.Contains(err.Error(), "path") {
		t.Errorf("got %v", err)
	}
	if _, err := New("3/day", Store("file://"+folder+"/missing/folder", "login")); !errors.Is(err, ErrFile) {
		t.Errorf("got %v", err)
	}
}

func TestADecisionWithoutTheFileIsDegradedAndCausesAWarning(t *testing.T) {
	folder := fileStoreDir(t)
	var limiter *Limiter
	var warnings []string
	onWarning := OnWarning(func(message string) {
		// The function can use the limiter.
		warnings = append(warnings, fmt.Sprint(limiter.Remaining("ada"), " left: ", message))
	})
	limiter = MustNew("sliding 10/day", Store("file://"+folder, "login"), OnStoreError(LocalOnError), longDeadline, onWarning)
	expect(t, limiter.Check("ada").Degraded(), false)

	// The file says that it has more slots than it has, so no call can use it.
	files, err := filepath.Glob(folder + "/*.limits")
	if err != nil || len(files) != 1 {
		t.Fatal(files, err)
	}
	file, err := os.OpenFile(files[0], os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	if _, err := file.WriteAt([]byte{255, 255, 255, 255}, 324); err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	decision := limiter.Check("ada")
	expect(t, decision.Degraded(), true)
	expect(t, decision.Remaining, uint32(9))
	expect(t, limiter.Refund("ada", decision), uint32(1))
	// The warning can be repeated once a second.
	most := 1 + int(time.Since(began).Seconds())
	if len(warnings) == 0 || len(warnings) > most || !strings.Contains(warnings[0], "this process counts alone") {
		t.Errorf("got %q", warnings)
	}
}

func TestAPanicOfTheWarningHandlerIsLoggedWithItsWarning(t *testing.T) {
	var logged strings.Builder
	defer log.SetOutput(log.Writer())
	log.SetOutput(&logged)
	limiter := MustNew("sliding 1/day", MaxIdentities(1), OnWarning(func(string) { panic("no logger") }))
	limiter.Check("ada")
	expect(t, limiter.Check("bob").Allowed(), false)
	expect(t, strings.Contains(logged.String(), "is full"), true)
	expect(t, strings.Contains(logged.String(), "no logger"), true)
}

func TestAFullLimiterWarnsOnce(t *testing.T) {
	var warnings []string
	limiter := MustNew("sliding 1/day", MaxIdentities(1), OnWarning(func(text string) { warnings = append(warnings, text) }))
	for _, key := range []string{"ada", "bob", "eve"} {
		expect(t, limiter.Check(key).Allowed(), key == "ada")
	}
	expect(t, len(warnings), 1)
	expect(t, strings.Contains(warnings[0], "is full"), true)
}
