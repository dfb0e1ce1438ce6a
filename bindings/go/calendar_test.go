package ratelimit

import (
	"encoding/json"
	"strings"
	"testing"
	"time"
)

func TestVectorsOfPolicyStrings(t *testing.T) {
	eachCase(t, "string_files", func(t *testing.T, text json.RawMessage) {
		var given struct {
			Text   string
			Expect json.RawMessage
		}
		var expected struct {
			Canonical, Advice string
			Windows           []vectorPolicy
		}
		parse(t, text, &given)
		parse(t, given.Expect, &expected)
		limiter, err := New(given.Text)
		if isExpectedError(t, given.Expect, err) || err != nil {
			expectError(t, err, err, expected.Advice)
			return
		}
		var written []string
		for i, policy := range must(NewFromPolicies(limiter.Policies())).Policies() {
			expect(t, policy.Window(), time.Duration(expected.Windows[i].WindowMS)*time.Millisecond)
			written = append(written, policy.String())
		}
		expect(t, strings.Join(written, "; "), expected.Canonical)
	})
}

func TestAPolicyNamesItsPeriodOrStep(t *testing.T) {
	var names []string
	for _, policy := range must(ParsePolicies("5/day; 5/day in UTC+9; 9/month; sliding 9/day by hour")) {
		names = append(names, policy.Period()+"/"+policy.Step())
	}
	expect(t, strings.Join(names, " "), "/ day/ month/ /hour")
}

func expectedUsage(t *testing.T, step vectorStep) (usage []Usage) {
	var given struct {
		Usage []struct {
			Usage
			ResetAfterMS uint64 `json:"reset_after_ms"`
		}
	}
	parse(t, step.Expect, &given)
	for _, item := range given.Usage {
		item.ResetAfter = duration(item.ResetAfterMS)
		usage = append(usage, item.Usage)
	}
	return usage
}
