// Every exported item of the module, with its type.

package main

import (
	"context"
	"net/http"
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
	Blocked() bool
	DecidedBy() rl.Decider
	Degraded() bool
	ResetAfter() time.Duration
	RetryAfter() time.Duration
	TimedOut() bool
} = rl.Decision{}

var _ interface {
	Allowed() bool
} = rl.Decisions{}

var _ interface {
	Error() string
	Unwrap() error
} = (*rl.Error)(nil)

var _ interface {
	Allow() bool
	Block(time.Duration) (rl.Decision, error)
	Charge(uint64) (rl.Decision, error)
	ChargeContext(context.Context, uint64) error
	Check() rl.Decision
	CheckContext(context.Context, uint64) (rl.Decision, error)
	CheckCost(cost uint64) (rl.Decision, error)
	Consume(ctx context.Context, cost uint64) (rl.Decision, error)
	Peek(cost uint64) (rl.Decision, error)
	Refund(decision rl.Decision) uint32
	RefundContext(context.Context, rl.Decision) error
	Remaining() uint32
	Request(uint64) rl.Request
	Reset() bool
	Settle(rl.Decision, uint64) (int64, error)
	SettleContext(context.Context, rl.Decision, uint64) error
	SharesCounter(rl.Key) bool
	Undo(rl.Decision) uint32
	UndoContext(context.Context, rl.Decision) error
	Usage() ([]rl.Usage, error)
	Wait(context.Context) error
	WaitN(context.Context, uint64) error
} = rl.Key{}

var _ interface {
	String() string
} = rl.Kind(0)

var _ interface {
	Allow(key string) bool
	Block(string, time.Duration) (rl.Decision, error)
	CapsKeys() bool
	Charge(string, uint64) (rl.Decision, error)
	Check(key string) rl.Decision
	CheckContext(context.Context, string, uint64) (rl.Decision, error)
	CheckCost(key string, cost uint64) (rl.Decision, error)
	CheckMany(keys []string, cost uint64) ([]rl.Decision, error)
	Clear()
	Close() error
	Consume(ctx context.Context, key string, cost uint64) (rl.Decision, error)
	DegradedStats() rl.DegradedStats
	Key(text string) rl.Key
	Len() int
	Parts(parts ...string) rl.Key
	Peek(key string, cost uint64) (rl.Decision, error)
	Policies() []rl.Policy
	Ready(context.Context) error
	Refund(key string, decision rl.Decision) uint32
	Remaining(key string) uint32
	Request(string, uint64) rl.Request
	Reset(key string) bool
	Restore(saved []byte) (rl.Restored, error)
	Save() ([]byte, error)
	Settle(string, rl.Decision, uint64) (int64, error)
	Stats() rl.Stats
	Sweep() int
	Usage(string) ([]rl.Usage, error)
	Wait(context.Context, string) error
	WaitN(context.Context, string, uint64) error
	WithLimits(string) (*rl.Limiter, error)
	WithPolicies([]rl.Policy) (*rl.Limiter, error)
} = (*rl.Limiter)(nil)

var _ interface {
	Period() string
	Step() string
	String() string
	Window() time.Duration
} = rl.Policy{}

var _ interface {
	Handler(next http.Handler) http.Handler
	Refund(*http.Request)
	Reset(*http.Request)
	Settle(*http.Request, uint64) error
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
var _ func(time.Duration) bool = rl.LeaveClusters
var _ func(func(string)) = rl.SetWarningHandler
var _ func(uint64) rl.Option = rl.MaxWaiters
var _ func(time.Duration) rl.Option = rl.RefusalMemory
var _ func(string, string) rl.Option = rl.Set
var _ func(string, string) rl.Option = rl.Store
var _ func(*http.Request) []rl.Decision = web.Decisions
var _ func(time.Duration) rl.Option = rl.Lockout
var _ func(...rl.Request) (rl.Decisions, error) = rl.CheckAll
var _ func(context.Context, ...rl.Request) (rl.Decisions, error) = rl.ConsumeAll
var _ func(*http.Request) (*rl.Limiter, error) = web.Options{}.View

var _ = []any{
	rl.AttachedLimit{Policies: []rl.Policy{}, Names: []string{}, Fields: rl.NoFields, SaturatedStatus: uint32(429), Decision: &rl.Decision{}},
	rl.ClientOptions{TrustedHops: uint64(1), TrustedNetworks: []string{}, ForwardingField: "", IPv6Prefix: uint64(64)},
	rl.Decision{Kind: rl.Denied, Policy: uint32(0), Limit: uint32(1), Remaining: uint32(0), Cost: uint32(1)},
	rl.Error{Code: rl.ErrClosed, Field: "", Offset: int(0), Message: ""},
	rl.Response{Fields: []rl.Field{{Name: "", Value: ""}}, Status: int(0), ContentType: "", Body: "", Warning: ""},
	rl.Restored{Keys: int(0), ChangedPolicies: int(0)},
	rl.Stats{Allowed: uint64(0), Denied: uint64(0), Saturated: uint64(0), ExceedsLimit: uint64(0)},
	rl.StatusRange{First: uint32(200), Last: rl.RefusedWithin},
	rl.DegradedStats{Busy: uint64(0), Failed: uint64(0)},
	web.Options{AllowMissingKey: true, Disabled: true},
	rl.Decisions{Decisions: []rl.Decision{}, Refusal: rl.Decision{}, Index: int(0)},
	rl.Decision{Reserved: uint32(0), ResetAfterMS: uint64(0), RetryAfterMS: int64(-1), AtMS: uint64(0)},
	rl.Usage{Policy: uint32(0), Limit: uint32(1), Used: uint32(1), Remaining: uint32(0), ResetAfter: time.Second, Blocked: true},
}
