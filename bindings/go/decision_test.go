package ratelimit

import (
	"bytes"
	"encoding/gob"
	"encoding/json"
	"testing"
)

// job embeds its decision, so a marshaling method of Decision would hide the other fields.
type job struct {
	Decision
	Key string
	All Decisions
}

func throughJSON(from, to any) error {
	message, err := json.Marshal(from)
	if err != nil {
		return err
	}
	return json.Unmarshal(message, to)
}

func throughGob(from, to any) error {
	var message bytes.Buffer
	if err := gob.NewEncoder(&message).Encode(from); err != nil {
		return err
	}
	return gob.NewDecoder(&message).Decode(to)
}

func TestASerializedDecisionCanBeSettledAndRefunded(t *testing.T) {
	for name, carry := range map[string]func(from, to any) error{"json": throughJSON, "gob": throughGob} {
		t.Run(name, func(t *testing.T) {
			store := Store("file://"+fileStoreDir(t), "tokens")
			producer := MustNew("sliding 9000/hour", store, longDeadline)
			worker := MustNew("sliding 9000/hour", store, longDeadline)
			missing := Store("unix://"+t.TempDir()+"/missing", "calls")
			alone := MustNew("sliding 9/hour", missing, OnStoreError(LocalOnError), longDeadline)
			sent := job{Decision: must(producer.CheckCost("ada", 4000)), Key: "ada"}
			sent.All = must(CheckAll(producer.Request("bob", 70), alone.Request("bob", 2)))

			var received job
			expect(t, carry(sent, &received), nil)
			expect(t, received.Decision, sent.Decision)
			expect(t, must(worker.Settle(received.Key, received.Decision, 500)), int64(-3500))
			expect(t, producer.Remaining("ada"), uint32(8500))
			expect(t, received.All.Allowed(), true)
			expect(t, worker.Refund("bob", received.All.Decisions[0]), uint32(70))
			expect(t, alone.Refund("bob", received.All.Decisions[1]), uint32(2))

			var denial Decisions
			expect(t, carry(must(CheckAll(producer.Request("ada", 9001))), &denial), nil)
			expect(t, denial.Allowed(), false)
			expect(t, denial.Refusal.RetryAfter(), Never)
		})
	}
}

func TestTheJSONOfADecisionKeepsItsMembers(t *testing.T) {
	const first = `{"Kind":1,"Policy":2,"Limit":9,"Remaining":3,"Cost":4`
	var decision Decision
	expect(t, json.Unmarshal([]byte(first+"}"), &decision), nil)
	expect(t, decision, Decision{Kind: Denied, Policy: 2, Limit: 9, Remaining: 3, Cost: 4})

	const whole = first + `,"Reserved":21,"ResetAfterMS":5,"RetryAfterMS":-1,"AtMS":6}`
	expect(t, json.Unmarshal([]byte(whole), &decision), nil)
	expect(t, decision.DecidedBy(), DecidedByLocal)
	expect(t, [3]bool{decision.Degraded(), decision.TimedOut(), decision.Blocked()}, [3]bool{true, false, true})
	expect(t, string(must(json.Marshal(decision))), whole)
}
