package ratelimit

import (
	"encoding/json"
	"reflect"
	"testing"
)

// styles are the fields of a response. The vectors have other words too, which a typed language cannot be given.
var styles = map[string]FieldStyle{"standard": StandardFields, "legacy": LegacyFields, "off": NoFields}

type vectorQuestion struct {
	Type       string
	Text       vectorKey
	IPv6Prefix uint64 `json:"ipv6_prefix"`
	Options    struct {
		TrustedProxies  json.RawMessage `json:"trusted_proxies"`
		ForwardingField *string         `json:"forwarding_field"`
		IPv6Prefix      *uint64         `json:"ipv6_prefix"`
	}
	Peer   *vectorKey
	Lines  []vectorKey
	Parts  []*vectorKey
	Limits []struct {
		Policies        json.RawMessage
		Names           []string
		Fields          *string
		SaturatedStatus *uint32 `json:"saturated_status"`
		Decision        *struct {
			vectorDecision
			Degraded bool
		}
	}
	Accept   []vectorKey
	RefundIf [][2]uint32 `json:"refund_if"`
	Outcome  json.RawMessage
	Expect   json.RawMessage
}

func TestVectorsOverHTTP(t *testing.T) { replayHTTP(t, "http_files") }

func TestCalendarVectorsOverHTTP(t *testing.T) { replayHTTP(t, "calendar_http_files") }

func replayHTTP(t *testing.T, list string) {
	eachCase(t, list, func(t *testing.T, text json.RawMessage) {
		var asked vectorQuestion
		parse(t, text, &asked)
		switch asked.Type {
		case "address":
			readAddress(t, asked)
		case "client":
			findClient(t, asked)
		case "header":
			var expected struct{ Key *vectorKey }
			parse(t, asked.Expect, &expected)
			if got, key := HeaderKey(linesOf(t, asked.Lines)), optional(t, expected.Key); got != key {
				t.Errorf("got %q, expected %q", got, key)
			}
		case "parts":
			joinParts(t, asked)
		case "answer":
			respondTo(t, asked)
		case "missing_key":
			var expected struct{ Refusal vectorRefusal }
			parse(t, asked.Expect, &expected)
			if got := refusalOf(RespondMissingKey(linesOf(t, asked.Accept))); got != expected.Refusal {
				t.Errorf("got %+v, expected %+v", got, expected.Refusal)
			}
		case "refund":
			refund(t, asked)
		default:
			t.Errorf("unknown type %q", asked.Type)
		}
	})
}

func (k vectorKey) bytes(t *testing.T) string {
	if k.Text != nil {
		return *k.Text
	}
	return bytesOf(t, k.Hex)
}

func optional(t *testing.T, key *vectorKey) string {
	if key == nil {
		return ""
	}
	return key.bytes(t)
}

func linesOf(t *testing.T, given []vectorKey) []string {
	lines := make([]string, len(given))
	for i, line := range given {
		lines[i] = line.bytes(t)
	}
	return lines
}

// readAddress finds the key of an address: without proxies it is that of the peer.
func readAddress(t *testing.T, asked vectorQuestion) {
	options := DefaultClientOptions()
	options.IPv6Prefix = asked.IPv6Prefix
	got, _, err := options.Client(asked.Text.bytes(t), nil)
	if isExpectedError(t, asked.Expect, err) {
		return
	}
	var expected struct{ Key *string }
	parse(t, asked.Expect, &expected)
	key := "unknown"
	if expected.Key != nil {
		key = *expected.Key
	}
	if got != key {
		t.Errorf("got %q, expected %q", got, key)
	}
}

func findClient(t *testing.T, asked vectorQuestion) {
	options := DefaultClientOptions()
	if proxies := asked.Options.TrustedProxies; len(proxies) > 0 && proxies[0] == '[' {
		parse(t, proxies, &options.TrustedNetworks)
	} else if len(proxies) > 0 {
		parse(t, proxies, &options.TrustedHops)
	}
	if asked.Options.ForwardingField != nil {
		options.ForwardingField = *asked.Options.ForwardingField
	}
	if asked.Options.IPv6Prefix != nil {
		options.IPv6Prefix = *asked.Options.IPv6Prefix
	}
	key, isUntrusted, err := options.Client(optional(t, asked.Peer), linesOf(t, asked.Lines))
	if isExpectedError(t, asked.Expect, err) {
		return
	}
	var expected struct {
		Key            string
		UntrustedField bool `json:"untrusted_field"`
	}
	parse(t, asked.Expect, &expected)
	if key != expected.Key || isUntrusted != expected.UntrustedField {
		t.Errorf("got %q %v, expected %s", key, isUntrusted, asked.Expect)
	}
}

func joinParts(t *testing.T, asked vectorQuestion) {
	var expected struct{ Joined *vectorKey }
	parse(t, asked.Expect, &expected)
	list := make([]string, len(asked.Parts))
	for i, part := range asked.Parts {
		if part == nil {
			// A list with a missing part is no key. The package web decides that.
			if expected.Joined != nil {
				t.Error("a list with a missing part is a key")
			}
			return
		}
		list[i] = part.bytes(t)
	}
	if got, joined := new(Limiter).Parts(list...).text, optional(t, expected.Joined); got != joined {
		t.Errorf("got %q, expected %q", got, joined)
	}
}

type vectorRefusal struct {
	Status      int
	ContentType string `json:"content_type"`
	Body        string
}

func refusalOf(response Response) vectorRefusal {
	return vectorRefusal{response.Status, response.ContentType, response.Body}
}

// listOrString reads policies that are given as a list or as a policy string.
func listOrString(t *testing.T, given json.RawMessage) []Policy {
	var limits string
	if json.Unmarshal(given, &limits) == nil {
		return must(ParsePolicies(limits))
	}
	var list []vectorPolicy
	parse(t, given, &list)
	return policiesOf(t, list)
}

func respondTo(t *testing.T, asked vectorQuestion) {
	limits := make([]AttachedLimit, len(asked.Limits))
	for i, given := range asked.Limits {
		limits[i] = AttachedLimit{Policies: listOrString(t, given.Policies), Names: given.Names, SaturatedStatus: 429}
		if given.SaturatedStatus != nil {
			limits[i].SaturatedStatus = *given.SaturatedStatus
		}
		if given.Fields != nil {
			style, isKnown := styles[*given.Fields]
			if !isKnown {
				style = 3
				asked.Expect = []byte(`{"error": {"code": 101, "field": "limit.fields"}}`)
			}
			limits[i].Fields = style
		}
		if given.Decision != nil {
			decision := given.Decision.decision()
			if given.Decision.Degraded {
				decision.Reserved |= 1
			}
			limits[i].Decision = &decision
		}
	}
	response, err := Respond(limits, linesOf(t, asked.Accept))
	if isExpectedError(t, asked.Expect, err) {
		return
	}
	var expected struct {
		Fields  [][2]string
		Refusal vectorRefusal
		Warning string
	}
	parse(t, asked.Expect, &expected)
	fields := [][2]string{}
	for _, field := range response.Fields {
		fields = append(fields, [2]string{field.Name, field.Value})
	}
	if !reflect.DeepEqual(fields, expected.Fields) || refusalOf(response) != expected.Refusal ||
		response.Warning != expected.Warning {
		t.Errorf("got %+v, expected %s", response, asked.Expect)
	}
}

func refund(t *testing.T, asked vectorQuestion) {
	words := map[string]uint32{`"refused_within"`: RefusedWithin, `"none"`: 0}
	status, isWord := words[string(asked.Outcome)]
	if !isWord {
		parse(t, asked.Outcome, &status)
	}
	ranges := make([]StatusRange, len(asked.RefundIf))
	for i, pair := range asked.RefundIf {
		ranges[i] = StatusRange{pair[0], pair[1]}
	}
	got, err := Refunds(ranges, status)
	if isExpectedError(t, asked.Expect, err) {
		return
	}
	var expected struct{ Refund bool }
	parse(t, asked.Expect, &expected)
	if got != expected.Refund {
		t.Errorf("got %v, expected %v", got, expected.Refund)
	}
}
