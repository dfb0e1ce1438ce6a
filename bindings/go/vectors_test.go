package ratelimit

import (
	"encoding/hex"
	"encoding/json"
	"errors"
	"math"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"
)

// folder has the expected results, which every language uses. The types in tests/testkit describe them.
const folder = "../../tests/vectors/"

type vectorKey struct {
	Text  *string
	Hex   string
	Parts []string
}

type vectorPolicy struct {
	Algorithm      string
	Limit          uint64
	Capacity       uint64
	Refill         uint64
	WindowMS       uint64 `json:"window_ms"`
	RefillPeriodMS uint64 `json:"refill_period_ms"`
}

type vectorDecision struct {
	Kind         string
	Policy       uint32
	Limit        uint32
	Remaining    uint32
	Cost         uint32
	ResetAfterMS uint64  `json:"reset_after_ms"`
	RetryAfterMS *uint64 `json:"retry_after_ms"`
	AtMS         uint64  `json:"at_ms"`
	Blocked      bool
}

type vectorError struct {
	Code   Code
	Field  string
	Offset *int
}

type vectorStep struct {
	Op       string
	Key      vectorKey
	Cost     uint64
	NowMS    uint64 `json:"now_ms"`
	Of       *int
	Decision *vectorDecision
	Bytes    string
	Limiter  int
	View     *string
	MS       time.Duration
	Parts    []vectorStep
	Expect   json.RawMessage
}

type vectorCase struct {
	Type, Name, Why string
	Policies        []vectorPolicy
	MaxIdentities   *uint64 `json:"max_identities"`
	Steps           []vectorStep
	Text            json.RawMessage
	Expect          json.RawMessage
}

func read(t *testing.T, name string, into any) {
	t.Helper()
	text, err := os.ReadFile(folder + name)
	if err == nil {
		err = json.Unmarshal(text, into)
	}
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
}

// eachCase calls a function for each case of the files that the index lists. It leaves out cases with numbers that no
// uint64 can hold.
func eachCase(t *testing.T, list string, run func(t *testing.T, text json.RawMessage)) {
	var index map[string]json.RawMessage
	var files []struct {
		File  string
		Cases int
	}
	read(t, "index.json", &index)
	if err := json.Unmarshal(index[list], &files); err != nil || len(files) == 0 {
		t.Fatalf("the index has no %s: %v", list, err)
	}
	for _, file := range files {
		var written struct{ Cases []json.RawMessage }
		read(t, file.File, &written)
		if len(written.Cases) != file.Cases {
			t.Errorf("%s has %d cases, the index has %d", file.File, len(written.Cases), file.Cases)
		}
		for _, text := range written.Cases {
			var about struct {
				Name, Why string
				BeyondU64 bool `json:"beyond_u64"`
			}
			parse(t, text, &about)
			if about.BeyondU64 {
				continue
			}
			t.Run(strings.TrimSuffix(file.File, ".json")+"/"+about.Name, func(t *testing.T) {
				run(t, text)
				if t.Failed() {
					t.Log(about.Why)
				}
			})
		}
	}
}

func parse(t *testing.T, text json.RawMessage, into any) {
	t.Helper()
	if err := json.Unmarshal(text, into); err != nil {
		t.Fatalf("%s: %v", text, err)
	}
}

func TestVectors(t *testing.T) {
	for _, list := range []string{"files", "saved_files"} {
		eachCase(t, list, func(t *testing.T, text json.RawMessage) {
			var given vectorCase
			parse(t, text, &given)
			switch given.Type {
			case "world":
				replay(t, given.Steps, must(limiterOf(t, given)))
			case "config":
				limiter, err := limiterOf(t, given)
				if !isExpectedError(t, given.Expect, err) && limiter == nil {
					t.Errorf("got %v", err)
				}
			case "text":
				readText(t, given)
			default:
				t.Errorf("unknown type %q", given.Type)
			}
		})
	}
}

func limiterOf(t *testing.T, given vectorCase) (*Limiter, error) {
	var options []Option
	if given.MaxIdentities != nil {
		options = append(options, MaxIdentities(*given.MaxIdentities))
	}
	return NewFromPolicies(policiesOf(t, given.Policies), options...)
}

// policiesOf makes policies with the public functions. Only periods that are too long for a Duration are set directly.
func policiesOf(t *testing.T, given []vectorPolicy) []Policy {
	made := make([]Policy, len(given))
	for i, p := range given {
		ms := p.WindowMS + p.RefillPeriodMS
		period := time.Duration(0)
		if ms <= uint64(math.MaxInt64/time.Millisecond) {
			period = time.Duration(ms) * time.Millisecond
		}
		switch p.Algorithm {
		case "fixed_window":
			made[i] = FixedWindow(p.Limit, period)
		case "sliding_window":
			made[i] = SlidingWindow(p.Limit, period)
		case "token_bucket":
			made[i] = TokenBucket(p.Capacity, p.Refill, period)
		default:
			t.Fatalf("unknown algorithm %q", p.Algorithm)
		}
		if period == 0 {
			made[i].windowMS = ms
		}
	}
	return made
}

// isExpectedError returns whether an error is expected, and compares it.
func isExpectedError(t *testing.T, expect json.RawMessage, err error) bool {
	t.Helper()
	var expected struct{ Error *vectorError }
	parse(t, expect, &expected)
	if expected.Error == nil {
		if err != nil {
			t.Errorf("got error %v, expected %s", err, expect)
		}
		return false
	}
	var got *Error
	offset := -1
	if expected.Error.Offset != nil {
		offset = *expected.Error.Offset
	}
	if !errors.As(err, &got) || !errors.Is(err, expected.Error.Code) || got.Field != expected.Error.Field ||
		got.Offset != offset || got.Message == "" {
		t.Errorf("got %#v, expected %s", err, expect)
	}
	return true
}

func (d vectorDecision) decision() Decision {
	retry := uint64(math.MaxUint64)
	if d.RetryAfterMS != nil {
		retry = *d.RetryAfterMS
	}
	kinds := map[string]Kind{"allowed": Allowed, "denied": Denied, "saturated": Saturated, "exceeds_limit": ExceedsLimit}
	flags := map[bool]uint32{true: 16}[d.Blocked]
	return Decision{kinds[d.Kind], d.Policy, d.Limit, d.Remaining, d.Cost, flags, d.ResetAfterMS, int64(retry), d.AtMS}
}

func bytesOf(t *testing.T, digits string) string {
	decoded, err := hex.DecodeString(digits)
	if err != nil {
		t.Fatal(err)
	}
	return string(decoded)
}

func keyOf(t *testing.T, l *Limiter, key vectorKey) Key {
	if key.Parts == nil {
		return l.Key(key.bytes(t))
	}
	list := make([]string, len(key.Parts))
	for i, part := range key.Parts {
		list[i] = bytesOf(t, part)
	}
	return l.Parts(list...)
}

func replay(t *testing.T, steps []vectorStep, limiters ...*Limiter) {
	var now uint64
	for _, limiter := range limiters {
		limiter.clock = func() uint64 { return now }
	}
	decisions := make([]Decision, len(steps))
	for i, step := range steps {
		// The largest number means the limiter's own clock. The one below it is out of range too.
		if now = step.NowMS; now == math.MaxUint64 {
			now--
		}
		limiter, err := viewOf(limiters, step)
		key := keyOf(t, limiter, step.Key)
		var got any
		switch step.Op {
		case "with_limits":
		case "charge":
			got, err = key.Charge(step.Cost)
		case "block":
			got, err = key.Block(step.MS * time.Millisecond)
		case "settle":
			got, err = key.Settle(decisions[*step.Of], step.Cost)
		case "usage":
			got, err = key.Usage()
		case "check_all":
			got, err = CheckAll(requestsOf(t, limiters, step)...)
		case "check":
			got, err = key.CheckCost(step.Cost)
		case "peek":
			got, err = key.Peek(step.Cost)
		case "remaining":
			got, err = key.remaining()
		case "refund":
			var of Decision
			if step.Of != nil {
				of = decisions[*step.Of]
			} else {
				of = step.Decision.decision()
			}
			got, err = key.refund(of)
		case "reset":
			got = key.Reset()
		case "sweep":
			got, err = limiter.sweep()
		case "len":
			got = limiter.Len()
		case "stats":
			got = limiter.Stats()
		case "clear":
			limiter.Clear()
		case "save":
			got, err = limiter.Save()
		case "restore":
			got, err = limiter.Restore([]byte(bytesOf(t, step.Bytes)))
		default:
			t.Fatalf("unknown step %q", step.Op)
		}
		decisions[i], _ = got.(Decision)
		if !isExpectedError(t, step.Expect, err) {
			if expected := expectedOf(t, step); !reflect.DeepEqual(got, expected) {
				t.Errorf("step %d: got %+v, expected %+v", i, got, expected)
			}
		}
		if t.Failed() {
			t.Fatalf("in step %d, %s", i, step.Op)
		}
	}
}

// expectedOf returns the expected result with the type that the function returns.
func expectedOf(t *testing.T, step vectorStep) any {
	var e struct {
		Remaining uint32
		Refunded  uint32
		HadRow    bool `json:"had_row"`
		Change    int64
		Removed   uint64
		Len       int
		Stats     struct {
			Allowed, Denied, Saturated uint64
			ExceedsLimit               uint64 `json:"exceeds_limit"`
		}
		Bytes           string
		Keys            int
		ChangedPolicies int `json:"changed_policies"`
	}
	parse(t, step.Expect, &e)
	switch step.Op {
	case "settle":
		return e.Change
	case "usage":
		return expectedUsage(t, step)
	case "check_all":
		return expectedOfAll(t, step)
	case "check", "peek", "charge", "block":
		var decision vectorDecision
		parse(t, step.Expect, &decision)
		return decision.decision()
	case "remaining":
		return e.Remaining
	case "refund":
		return e.Refunded
	case "reset":
		return e.HadRow
	case "sweep":
		return e.Removed
	case "len":
		return e.Len
	case "stats":
		return Stats{e.Stats.Allowed, e.Stats.Denied, e.Stats.Saturated, e.Stats.ExceedsLimit}
	case "save":
		return []byte(bytesOf(t, e.Bytes))
	case "restore":
		return Restored{e.Keys, e.ChangedPolicies}
	}
	return nil
}

func readText(t *testing.T, given vectorCase) {
	var limits string
	parse(t, given.Text, &limits)
	limiter, err := New(limits)
	if isExpectedError(t, given.Expect, err) || err != nil {
		return
	}
	var expected struct {
		Policies  []vectorPolicy
		Canonical string
	}
	parse(t, given.Expect, &expected)
	policies := policiesOf(t, expected.Policies)
	written := make([]string, len(policies))
	for i, policy := range limiter.Policies() {
		written[i] = policy.String()
	}
	if !reflect.DeepEqual(limiter.Policies(), policies) || strings.Join(written, "; ") != expected.Canonical {
		t.Errorf("got %v, expected %s", limiter.Policies(), given.Expect)
	}
}

func TestEachFileOfVectorsIsListed(t *testing.T) {
	index, err := os.ReadFile(folder + "index.json")
	if err != nil {
		t.Fatal(err)
	}
	files, _ := filepath.Glob(folder + "*[0-9]-*.json")
	for _, file := range files {
		if !strings.Contains(string(index), `"`+filepath.Base(file)+`"`) {
			t.Errorf("%s is not in the index", file)
		}
	}
}
