// Tests examples/metrics/prometheus.go, which test_go.py copies beside this file. It is in testdata so that the module
// does not depend on client_golang.
package main

import (
	"net/http/httptest"
	"path/filepath"
	"ratelimit"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
)

// scrape returns the lines that Prometheus gets, without the help texts.
func scrape(registry *prometheus.Registry) string {
	response := httptest.NewRecorder()
	promhttp.HandlerFor(registry, promhttp.HandlerOpts{}).ServeHTTP(response, httptest.NewRequest("GET", "/", nil))
	var lines []string
	for _, line := range strings.Split(response.Body.String(), "\n") {
		if !strings.HasPrefix(line, "# HELP") {
			lines = append(lines, line)
		}
	}
	return strings.Join(lines, "\n")
}

func TestEachKindOfDecisionHasItsCounter(t *testing.T) {
	api := ratelimit.MustNew("sliding 1/day", ratelimit.MaxIdentities(1))
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(limiterMetrics{"api": api})
	for _, key := range strings.Fields("ada ada ada bob bob bob") {
		api.Check(key)
	}
	for i := 0; i < 4; i++ {
		api.CheckCost("ada", 2)
	}
	expected := `# TYPE ratelimit_decisions_total counter
ratelimit_decisions_total{kind="allowed",limiter="api"} 1
ratelimit_decisions_total{kind="denied",limiter="api"} 2
ratelimit_decisions_total{kind="exceeds_limit",limiter="api"} 4
ratelimit_decisions_total{kind="saturated",limiter="api"} 3
# TYPE ratelimit_degraded_decisions_total counter
ratelimit_degraded_decisions_total{limiter="api",reason="busy"} 0
ratelimit_degraded_decisions_total{limiter="api",reason="failed"} 0
`
	if got := scrape(registry); got != expected {
		t.Errorf("got\n%s\nexpected\n%s", got, expected)
	}
}

func TestAScrapeReportsAnOutageAndLeavesOutAClosedLimiter(t *testing.T) {
	missing := ratelimit.Store("unix://"+filepath.Join(t.TempDir(), "none"), "logins")
	logins := ratelimit.MustNew("5/day", missing, ratelimit.Deadline(time.Minute), ratelimit.OnWarning(func(string) {}))
	closed := ratelimit.MustNew("5/day")
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(limiterMetrics{"logins": logins, "closed": closed})
	logins.Check("ada")
	closed.Close()
	got := scrape(registry)
	if !strings.Contains(got, `{limiter="logins",reason="failed"} 1`) || strings.Contains(got, "closed") {
		t.Error(got)
	}
}
