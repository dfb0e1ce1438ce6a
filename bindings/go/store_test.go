package ratelimit

import (
	"context"
	"errors"
	"log"
	"math/rand"
	"net"
	"os"
	"os/exec"
	"runtime"
	"runtime/pprof"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

// longDeadline is for every test that needs a store's reply. A busy machine can miss the default deadline.
var longDeadline = Deadline(time.Minute)

func expectError(t *testing.T, err, kind error, text string) {
	t.Helper()
	if !errors.Is(err, kind) || !strings.Contains(err.Error(), text) {
		t.Errorf("got %v, want %v with %q", err, kind, text)
	}
}

// freeAddress reserves a port until the test ends. scripts/ports.py explains the rule.
func freeAddress(t *testing.T) string {
	random := rand.New(rand.NewSource(time.Now().UnixNano()))
	for _, offset := range random.Perm(10_000) {
		address := "127.0.0.1:" + strconv.Itoa(10_000+offset)
		reservation, err := net.ListenPacket("udp", address)
		if err != nil {
			continue
		}
		t.Cleanup(func() { reservation.Close() })
		if probe, err := net.Listen("tcp", address); err == nil {
			probe.Close()
			return address
		}
	}
	t.Fatal("found no free port")
	return ""
}

// fileStoreDir returns a directory for a file store, or skips the test on a system that has none.
func fileStoreDir(t *testing.T) string {
	if runtime.GOOS != "linux" {
		t.Skip("NOT RUN: the file store needs Linux")
	}
	return t.TempDir()
}

// eachStore returns a URL for each kind of store that this system has.
func eachStore(t *testing.T, redis string) []string {
	stores := []string{"memory://", redis, "cluster://?listen=" + freeAddress(t)}
	if runtime.GOOS == "linux" {
		stores = append(stores, "file://"+t.TempDir())
	}
	return stores
}

// StartServer is for the tests that import the package web.
var StartServer = startServer

// startServer starts a Redis server on a free port and returns its address and its process.
func startServer(t *testing.T) (string, *os.Process) {
	if _, err := exec.LookPath("redis-server"); err != nil {
		if os.Getenv("CI") != "" {
			t.Fatal(err)
		}
		t.Skip("NOT RUN: needs redis-server")
	}
	address := freeAddress(t)
	_, port, _ := net.SplitHostPort(address)
	server := exec.Command("redis-server", "--port", port, "--bind", "127.0.0.1", "--save", "", "--dir", t.TempDir())
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		server.Process.Kill()
		server.Wait()
	})
	for i := 0; i < 6000; i++ {
		if connection, err := net.Dial("tcp", address); err == nil {
			connection.Close()
			return "redis://" + address, server.Process
		}
		time.Sleep(10 * time.Millisecond)
	}
	t.Fatal("the server does not start")
	return "", nil
}

func TestLimitersWithTheSameAddressShareOneLimit(t *testing.T) {
	address, _ := startServer(t)
	for _, store := range eachStore(t, address) {
		first := MustNew("sliding 2/day", Store(store, address), RefusalMemory(0), longDeadline)
		second := MustNew("sliding 2/day", Set("store", store), Set("name", address), longDeadline)
		expect(t, first.Ready(context.Background()), nil)
		taken, err := second.CheckContext(context.Background(), "ada", 2)
		expect(t, err, nil)
		expect(t, taken.DecidedBy(), DecidedByStore)
		expect(t, first.Allow("ada"), false)
		expect(t, second.Refund("ada", taken), uint32(2))
		expect(t, first.Allow("ada"), true)
	}
	_, err := New("3/day", Set("deadline_ms", "soon"))
	expectError(t, err, ErrMalformed, "deadline_ms is soon")
	if _, err := New("3/day", Store("", "login")); !errors.Is(err, ErrMalformed) {
		t.Errorf("got %v", err)
	}
}

func TestOnlyServersHaveNoCapOnTheirKeys(t *testing.T) {
	expect(t, MustNew("1/day").CapsKeys(), true)
	unused := freeAddress(t)
	redis, socket, postgres := "redis://"+unused, "unix://"+t.TempDir()+"/missing", "postgres://ada@"+unused+"/db"
	for _, store := range append(eachStore(t, redis), socket, postgres) {
		hasCap := store != redis && store != socket && store != postgres
		limiter := MustNew("1/day", Set("store", store), Set("name", "capped"), OnWarning(func(string) {}))
		view := must(limiter.WithLimits("2/day"))
		if limiter.CapsKeys() != hasCap || view.CapsKeys() != hasCap {
			t.Errorf("CapsKeys must be %v for %s", hasCap, store)
		}
		limiter.Close()
	}
}

func TestLimitersShareOneLimitInPostgreSQL(t *testing.T) {
	url := os.Getenv("RATELIMIT_TEST_POSTGRES")
	if url == "" {
		t.Skip("NOT RUN: needs the PostgreSQL server that test_go.py starts")
	}
	for _, allowed := range []bool{true, true, false} {
		limiter := MustNew("sliding 2/day", Store(url, t.Name()), longDeadline)
		decision, err := limiter.CheckContext(context.Background(), "ada", 1)
		expect(t, err, nil)
		expect(t, decision.DecidedBy(), DecidedByStore)
		expect(t, decision.Allowed(), allowed)
	}
}

func TestTheLogHasAnOutagePerStoreAndACallbackPerLimiter(t *testing.T) {
	var logged strings.Builder
	previous := log.Writer()
	log.SetOutput(&logged)
	address, began, warnings := "unix:///missing/"+t.Name(), time.Now(), 0
	for i := 0; i < 50; i++ {
		store, deadline := Store(address, "tenant"+strconv.Itoa(i)), Set("deadline_ms", "60000")
		MustNew("9/day", store, deadline).Allow("ada")
		MustNew("8/day", store, deadline, OnWarning(func(string) { warnings++ })).Allow("ada")
	}
	log.SetOutput(previous)
	lines := strings.Count(logged.String(), address)
	expect(t, lines <= 1+int(time.Since(began).Seconds()), true)
	expect(t, strings.Contains(logged.String(), "stands for the store's other limits"), true)
	expect(t, warnings, 50)
}

func TestChecksWithAContextHoldNoThreadWhileTheServerIsPaused(t *testing.T) {
	address, server := startServer(t)
	limiter := MustNew("1000/day", Store(address, "paused"), OnWarning(nil))
	expect(t, limiter.Ready(context.Background()), nil)
	expect(t, server.Signal(syscall.SIGSTOP), nil)
	var status syscall.WaitStatus
	syscall.Wait4(server.Pid, &status, syscall.WUNTRACED, nil)

	threads := pprof.Lookup("threadcreate")
	before, degraded := threads.Count(), make(chan bool)
	for i := 0; i < 500; i++ {
		go func() {
			decision, err := limiter.CheckContext(context.Background(), "ada", 1)
			degraded <- err == nil && decision.Degraded()
		}()
	}
	for i := 0; i < 500; i++ {
		expect(t, <-degraded, true)
	}
	made := threads.Count() - before
	t.Log(made, "new threads")
	expect(t, made < 250, true)
	stats := limiter.DegradedStats()
	expect(t, stats.Busy+stats.Failed, uint64(500))
}

func TestAFailedStoreFailsOpenOnlyUnderAllowOnError(t *testing.T) {
	missing := "unix://" + t.TempDir() + "/missing"
	byDefault := MustNew("sliding 1/day", Store(missing, "default"), longDeadline)
	allows := MustNew("sliding 1/day", Store(missing, "allow"), OnStoreError(AllowOnError), longDeadline)
	for _, isFirst := range []bool{true, false} {
		expect(t, byDefault.Allow("ada"), isFirst)
		expect(t, allows.Allow("ada"), true)
	}
}

func TestAFailedStoreIsNotReadyAndARefundGoesToWhoDecided(t *testing.T) {
	missing := Store("unix://"+t.TempDir()+"/missing", "login")
	limiter := MustNew("sliding 1/day", missing, longDeadline)
	decision := limiter.Check("ada")
	expect(t, decision.DecidedBy(), DecidedByLocal)
	expect(t, limiter.Refund("ada", decision), uint32(1))
	expect(t, limiter.DegradedStats(), DegradedStats{Failed: 1})

	soon, cancel := context.WithTimeout(context.Background(), 100*time.Millisecond)
	defer cancel()
	expectError(t, limiter.Ready(soon), ErrNotReady, "No such file")
	cancelled, cancel := context.WithCancel(context.Background())
	cancel()
	expect(t, limiter.Ready(cancelled), context.Canceled)
}

func TestAClusterWarnsAndCanBeLeft(t *testing.T) {
	first := freeAddress(t)
	warned, stop := context.WithTimeout(context.Background(), time.Minute)
	defer stop()
	SetWarningHandler(func(message string) {
		if strings.Contains(message, "no connection with "+first) {
			stop()
		}
	})
	defer SetWarningHandler(nil)
	limiter := MustNew("5/day", Store("cluster://?name=one&listen="+first, "login"), longDeadline)
	MustNew("5/day", Store("cluster://"+first+"?name=two&listen=127.0.0.1:0", "login"))
	<-warned.Done()
	expect(t, warned.Err(), context.Canceled)
	expect(t, LeaveClusters(time.Minute), true)
	expect(t, limiter.Check("ada").DecidedBy(), DecidedByLocal)
	_, err := limiter.Usage("ada")
	expectError(t, err, ErrNotReady, "is not ready")
}
