package web_test

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"ratelimit"
	"ratelimit/web"
	"strings"
	"testing"
	"time"
)

func isOK(status int) bool { return status == http.StatusOK }

// writerAfterReturn serves a request whose handler writes nothing, and returns the handler's writer. By then the
// request's context is cancelled, as under a router's timeout middleware.
func writerAfterReturn(limit *web.Limit) (late http.ResponseWriter) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	handler := limit.Handler(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { late = w }))
	handler.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("POST", "/", nil).WithContext(ctx))
	return late
}

func TestALateStatusThatIsNotRefundedIsChargedOnce(t *testing.T) {
	const body = 0
	for _, each := range []struct {
		writes    []int
		remaining uint32
	}{
		{nil, 9},
		{[]int{200}, 9},
		{[]int{204}, 9},
		{[]int{body, 401}, 9},
		{[]int{200, 401}, 9},
		{[]int{401}, 7},
		{[]int{103, 401}, 7},
		{[]int{401, body, 401, 500}, 7},
	} {
		limit, limiter := limited(t, "9/day", web.Options{
			Key:      ada,
			Cost:     func(*http.Request) uint64 { return 2 },
			RefundIf: func(status int) bool { return status < 400 },
		})
		late := writerAfterReturn(limit)
		expect(t, limiter.Remaining("ada"), uint32(9))
		for _, status := range each.writes {
			if status == body {
				io.WriteString(late, "hello")
			} else {
				late.WriteHeader(status)
			}
		}
		expect(t, []any{each.writes, limiter.Remaining("ada")}, []any{each.writes, each.remaining})
		expect(t, strings.Count(late.Header().Get("RateLimit"), "default"), 1)
	}
}

func TestALateStatusIsChargedEvenIfAnotherRequestHasTakenThePermit(t *testing.T) {
	limit, limiter := limited(t, "sliding 1/day", web.Options{Key: ada, RefundIf: isOK})
	late := writerAfterReturn(limit)
	other := limiter.Check("ada")
	late.WriteHeader(http.StatusUnauthorized)
	expect(t, limiter.Refund("ada", other), uint32(1))
	expect(t, limiter.Remaining("ada"), uint32(0))
}

func TestARequestThatWasNotRefundedIsNotChargedAgain(t *testing.T) {
	isRedirect := func(status int) bool { return status == http.StatusSeeOther }
	limit, limiter := limited(t, "9/day", web.Options{Key: ada, RefundIf: isRedirect})
	writerAfterReturn(limit).WriteHeader(http.StatusUnauthorized)
	expect(t, limiter.Remaining("ada"), uint32(8))
}

func TestARequestThatFailedOpenHasNoRefundToRevoke(t *testing.T) {
	store, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	go func() {
		for {
			connection, err := store.Accept()
			if err != nil {
				return
			}
			connection.Close()
		}
	}()
	url := "redis://" + store.Addr().String()
	allow := ratelimit.OnStoreError(ratelimit.AllowOnError)
	limiter := ratelimit.MustNew("9/day", ratelimit.Store(url, "late"), allow, ratelimit.Deadline(time.Minute))
	defer limiter.Close()
	var seen []int
	limit, err := web.New(limiter, web.Options{Key: ada, RefundIf: func(status int) bool {
		seen = append(seen, status)
		return isOK(status)
	}})
	if err != nil {
		t.Fatal(err)
	}
	writerAfterReturn(limit).WriteHeader(http.StatusUnauthorized)
	expect(t, seen, []int{http.StatusOK})
}

func TestAPanicOfRefundIfAtALateStatusLeavesNoRefund(t *testing.T) {
	var warnings []string
	limit, limiter := limited(t, "9/day", web.Options{
		Key: ada,
		RefundIf: func(status int) bool {
			if status != http.StatusOK {
				panic("broken")
			}
			return true
		},
		OnWarning: func(message string) { warnings = append(warnings, message) },
	})
	writerAfterReturn(limit).WriteHeader(http.StatusUnauthorized)
	expect(t, limiter.Remaining("ada"), uint32(8))
	expect(t, len(warnings) == 1 && strings.HasPrefix(warnings[0], "refund_failed: "), true)
}

func TestALimiterCanBeClosedBeforeALateStatus(t *testing.T) {
	var warnings []string
	onWarning := func(message string) { warnings = append(warnings, message) }
	limit, limiter := limited(t, "9/day", web.Options{Key: ada, RefundIf: isOK, OnWarning: onWarning})
	late := writerAfterReturn(limit)
	limiter.Close()
	late.WriteHeader(http.StatusUnauthorized)
	expect(t, len(warnings), 1)
}
