// A program written for the Go module as released. It names every exported item with its type.
// Released lines stay as they are.
package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	rl "ratelimit"
	"ratelimit/web"
	"time"
)

var _ interface {
	Client(peer string, lines []string) (key string, isUntrusted bool, err error)
} = rl.ClientOptions{}

var _ interface {
	Error() string
} = rl.Code(0)

var _ interface {
	Allowed() bool
	At() time.Time
	Degraded() bool
	ResetAfter() time.Duration
	RetryAfter() time.Duration
	TimedOut() bool
} = rl.Decision{}

var _ interface {
	Error() string
	Unwrap() error
} = (*rl.Error)(nil)

var _ interface {
	Allow() bool
	Check() rl.Decision
	CheckCost(cost uint64) (rl.Decision, error)
	Consume(ctx context.Context, cost uint64) (rl.Decision, error)
	Peek(cost uint64) (rl.Decision, error)
	Refund(decision rl.Decision) uint32
	Remaining() uint32
	Reset() bool
} = rl.Key{}

var _ interface {
	String() string
} = rl.Kind(0)

var _ interface {
	Allow(key string) bool
	Check(key string) rl.Decision
	CheckCost(key string, cost uint64) (rl.Decision, error)
	CheckMany(keys []string, cost uint64) ([]rl.Decision, error)
	Clear()
	Close() error
	Consume(ctx context.Context, key string, cost uint64) (rl.Decision, error)
	Key(text string) rl.Key
	Len() int
	Parts(parts ...string) rl.Key
	Peek(key string, cost uint64) (rl.Decision, error)
	Policies() []rl.Policy
	Refund(key string, decision rl.Decision) uint32
	Remaining(key string) uint32
	Reset(key string) bool
	Restore(saved []byte) (rl.Restored, error)
	Save() ([]byte, error)
	Stats() rl.Stats
	Sweep() int
} = (*rl.Limiter)(nil)

var _ interface {
	String() string
} = rl.Policy{}

var _ interface {
	Handler(next http.Handler) http.Handler
} = (*web.Limit)(nil)

var _ func(lines []string) string = rl.HeaderKey
var _ func(ranges []rl.StatusRange, status uint32) (bool, error) = rl.Refunds
var _ func() rl.ClientOptions = rl.DefaultClientOptions
var _ func(limits string, options ...rl.Option) *rl.Limiter = rl.MustNew
var _ func(limits string, options ...rl.Option) (*rl.Limiter, error) = rl.New
var _ func(policies []rl.Policy, options ...rl.Option) (*rl.Limiter, error) = rl.NewFromPolicies
var _ func(now func() time.Time) rl.Option = rl.Clock
var _ func(wait time.Duration) rl.Option = rl.Deadline
var _ func(count uint64) rl.Option = rl.MaxIdentities
var _ func(answer rl.StoreErrorAnswer) rl.Option = rl.OnStoreError
var _ func(function func(message string)) rl.Option = rl.OnWarning
var _ func(folder, name string) rl.Option = rl.Shared
var _ func(address, name string) rl.Option = rl.SharedByServer
var _ func(limit uint64, window time.Duration) rl.Policy = rl.FixedWindow
var _ func(limits string) ([]rl.Policy, error) = rl.ParsePolicies
var _ func(limit uint64, window time.Duration) rl.Policy = rl.SlidingWindow
var _ func(capacity, refill uint64, period time.Duration) rl.Policy = rl.TokenBucket
var _ func(limits []rl.AttachedLimit, accept []string) (rl.Response, error) = rl.Respond
var _ func(accept []string) rl.Response = rl.RespondMissingKey
var _ func(keys ...web.Key) web.Key = web.All
var _ func(function func(*http.Request) string) web.Key = web.By
var _ func(name string) web.Key = web.ByHeader
var _ func(options rl.ClientOptions) web.Key = web.ByIP
var _ func(limiter *rl.Limiter, options web.Options) (*web.Limit, error) = web.New

var _ = []any{
	rl.AttachedLimit{Policies: []rl.Policy{}, Names: []string{}, Fields: rl.NoFields, SaturatedStatus: uint32(429), Decision: &rl.Decision{}},
	rl.ClientOptions{TrustedHops: uint64(1), TrustedNetworks: []string{}, ForwardingField: "", IPv6Prefix: uint64(64)},
	rl.Decision{Kind: rl.Denied, Policy: uint32(0), Limit: uint32(1), Remaining: uint32(0), Cost: uint32(1)},
	rl.Error{Code: rl.ErrClosed, Field: "", Offset: int(0), Message: ""},
	rl.Response{Fields: []rl.Field{{Name: "", Value: ""}}, Status: int(0), ContentType: "", Body: "", Warning: ""},
	rl.Restored{Keys: int(0), ChangedPolicies: int(0)},
	rl.Stats{Allowed: uint64(0), Denied: uint64(0), Saturated: uint64(0), ExceedsLimit: uint64(0)},
	rl.StatusRange{First: uint32(200), Last: rl.RefusedWithin},
}

func expect(found any, expected string) {
	if text := fmt.Sprintf("%d", found); text != expected {
		panic(text + " is not " + expected)
	}
}

func main() {
	expect([]rl.Code{
		rl.ErrOutOfRange, rl.ErrNotWholeMilliseconds, rl.ErrBucketTooLarge, rl.ErrSlidingLogTooLong, rl.ErrPolicyCount,
		rl.ErrPolicySyntax, rl.ErrMalformed, rl.ErrDamaged, rl.ErrNewerVersion, rl.ErrTooManyKeys, rl.ErrClosed,
		rl.ErrTooManyWaiters, rl.ErrUnknownValue, rl.ErrPanicked, rl.ErrUnsupported, rl.ErrFile, rl.ErrForeignFile,
		rl.ErrFileInUse,
	}, "[1 2 3 4 5 6 8 9 10 11 12 13 101 107 108 109 110 111]")
	expect([]rl.Kind{rl.Allowed, rl.Denied, rl.Saturated, rl.ExceedsLimit}, "[0 1 2 3]")
	expect([]rl.FieldStyle{rl.StandardFields, rl.LegacyFields, rl.NoFields}, "[0 1 2]")
	expect([]rl.StoreErrorAnswer{rl.AllowOnError, rl.DenyOnError, rl.LocalOnError}, "[0 1 2]")
	expect([]time.Duration{rl.Never}, "[9223372036854775807]")
	if _, err := rl.New("5/0s"); !errors.Is(err, rl.ErrOutOfRange) {
		panic(err)
	}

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
	fmt.Println("ok")
}
