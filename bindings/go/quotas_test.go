package ratelimit

import (
	"context"
	"encoding/json"
	"runtime"
	"testing"
	"time"
)

func TestVectorsOfQuotas(t *testing.T) {
	eachCase(t, "quota_files", func(t *testing.T, text json.RawMessage) {
		var given struct {
			Limiters []struct {
				Limits        string
				MaxIdentities uint64        `json:"max_identities"`
				LockoutMS     time.Duration `json:"lockout_ms"`
			}
			Steps []vectorStep
		}
		parse(t, text, &given)
		var limiters []*Limiter
		for _, one := range given.Limiters {
			var options []Option
			if one.MaxIdentities != 0 {
				options = append(options, MaxIdentities(one.MaxIdentities))
			}
			if one.LockoutMS != 0 {
				options = append(options, Lockout(one.LockoutMS*time.Millisecond))
			}
			limiters = append(limiters, MustNew(one.Limits, options...))
		}
		replay(t, given.Steps, limiters...)
	})
}

func viewOf(limiters []*Limiter, step vectorStep) (*Limiter, error) {
	if step.View == nil {
		return limiters[step.Limiter], nil
	}
	return limiters[step.Limiter].WithLimits(*step.View)
}

func requestsOf(t *testing.T, limiters []*Limiter, step vectorStep) (requests []Request) {
	for _, part := range step.Parts {
		requests = append(requests, keyOf(t, must(viewOf(limiters, part)), part.Key).Request(part.Cost))
	}
	return requests
}

func expectedOfAll(t *testing.T, step vectorStep) Decisions {
	var given struct {
		Decisions []vectorDecision
		Refusal   *vectorDecision
		Index     int
	}
	parse(t, step.Expect, &given)
	if given.Refusal != nil {
		return Decisions{Refusal: given.Refusal.decision(), Index: given.Index}
	}
	decisions := []Decision{}
	for _, one := range given.Decisions {
		decisions = append(decisions, one.decision())
	}
	return Decisions{Decisions: decisions, Index: -1}
}

func TestPlansCostsAndLockoutsHoldInEachStore(t *testing.T) {
	address, _ := startServer(t)
	for _, store := range eachStore(t, address) {
		t.Run(store[:4], func(t *testing.T) {
			ctx, calls := context.Background(), MustNew("sliding 5/day")
			api := MustNew("sliding 10/day", Store(store, address), Lockout(time.Hour), longDeadline)
			expect(t, api.Ready(ctx), nil)
			paid := must(api.WithLimits("sliding 100/day"))
			requests := []Request{calls.Parts("a", "b").Request(1), paid.Request("ada", 60)}
			held := must(ConsumeAll(ctx, requests...)).Decisions[1]
			expect(t, must(paid.Settle("ada", held, 20)), int64(-40))
			expect(t, must(paid.Charge("ada", 5)).Remaining, uint32(75))
			expect(t, must(api.CheckContext(ctx, "ada", 1)).Blocked(), true)
			refused := must(CheckAll(requests...))
			expect(t, refused.Index == 1 && refused.Refusal.Blocked() && !refused.Allowed(), true)
			expect(t, calls.Parts("a", "b").Remaining(), uint32(4))
		})
	}
}

func TestConsumeAllEndsWithItsContextOrItsPermits(t *testing.T) {
	calls, tokens := MustNew("sliding 5/day"), MustNew("sliding 100/day")
	requests := []Request{calls.Request("ada", 1), tokens.Request("ada", 60)}
	must(CheckAll(requests...))
	soon, stop := context.WithTimeout(context.Background(), time.Hour)
	defer stop()
	late := must(ConsumeAll(soon, requests...))
	expect(t, late.Index == 1 && late.Refusal.TimedOut(), true)

	ctx, cancel := context.WithCancel(context.Background())
	time.AfterFunc(20*time.Millisecond, cancel)
	cancelled, err := ConsumeAll(ctx, requests...)
	expect(t, err, context.Canceled)
	expect(t, cancelled.Allowed(), false)

	time.AfterFunc(20*time.Millisecond, func() { tokens.Reset("ada") })
	got := must(ConsumeAll(context.Background(), requests...)).Decisions
	expect(t, [2]uint32{got[0].Remaining, got[1].Remaining}, [2]uint32{3, 40})

	time.AfterFunc(20*time.Millisecond, func() { tokens.Close() })
	_, err = ConsumeAll(context.Background(), requests...)
	expectError(t, err, ErrClosed, "closed")
	expect(t, calls.Remaining("ada"), uint32(3))
}

func TestAViewEndsWithItsOriginalAndNotTheOtherWay(t *testing.T) {
	api := MustNew("sliding 1/day", Clock(time.Now))
	view := must(must(api.WithLimits("sliding 2/day")).WithLimits("sliding 3/day"))
	view.Close()
	runtime.GC()
	expect(t, api.Wait(context.Background(), "ada"), nil)
	expect(t, must(view.Consume(context.Background(), "ada", 1)).Remaining, uint32(1))
	api.Close()
	_, err := view.CheckCost("ada", 1)
	expectError(t, err, ErrClosed, "closed")
}

func TestDurationsAndRequestsAreJudged(t *testing.T) {
	limiter := MustNew("5/day", Clock(func() time.Time { return time.UnixMilli(0) }))
	expect(t, must(limiter.Block("ada", 1001*time.Microsecond)).RetryAfter(), 2*time.Millisecond)
	_, err := limiter.Block("ada", -time.Second)
	expectError(t, err, ErrMalformed, "ms is -1s")
	_, err = limiter.Block("ada", Never)
	expectError(t, err, ErrMalformed, "ms is")
	_, err = New("5/day", Lockout(0))
	expectError(t, err, ErrMalformed, "ms is")
	_, err = CheckAll(Request{})
	expectError(t, err, ErrMalformed, "request 0")
}
