// Reports the decisions of limiters to Prometheus, with the names in docs/guides/production.md.
//
// Copy this file into your package, and register all your limiters in one call:
//
//	prometheus.MustRegister(limiterMetrics{"api": api, "logins": logins})
//	http.Handle("/metrics", promhttp.Handler())
package main

import (
	"errors"
	"ratelimit"

	"github.com/prometheus/client_golang/prometheus"
)

var (
	decisionsMetric = prometheus.NewDesc("ratelimit_decisions_total",
		"Decisions since the limiter was made, by kind.",
		[]string{"limiter", "kind"}, nil)
	degradedMetric = prometheus.NewDesc("ratelimit_degraded_decisions_total",
		"Decisions that were made without the store, by reason: it was busy or had failed.",
		[]string{"limiter", "reason"}, nil)
)

// limiterMetrics is a prometheus.Collector of limiters by their name. It reads their statistics at each scrape, so it
// adds no latency to a check. Leave out views, which report the same numbers as their limiter.
type limiterMetrics map[string]*ratelimit.Limiter

func (m limiterMetrics) Describe(descriptions chan<- *prometheus.Desc) {
	descriptions <- decisionsMetric
	descriptions <- degradedMetric
}

func (m limiterMetrics) Collect(metrics chan<- prometheus.Metric) {
	for name, limiter := range m {
		collectLimiter(metrics, name, limiter)
	}
}

func collectLimiter(metrics chan<- prometheus.Metric, name string, limiter *ratelimit.Limiter) {
	// Stats panics once the limiter is closed, and a panic in a collector can end the process.
	defer func() {
		cause := recover()
		if err, _ := cause.(error); cause != nil && !errors.Is(err, ratelimit.ErrClosed) {
			panic(cause)
		}
	}()
	stats, degraded := limiter.Stats(), limiter.DegradedStats()
	report := func(metric *prometheus.Desc, label string, count uint64) {
		metrics <- prometheus.MustNewConstMetric(metric, prometheus.CounterValue, float64(count), name, label)
	}
	report(decisionsMetric, "allowed", stats.Allowed)
	report(decisionsMetric, "denied", stats.Denied)
	report(decisionsMetric, "saturated", stats.Saturated)
	report(decisionsMetric, "exceeds_limit", stats.ExceedsLimit)
	report(degradedMetric, "busy", degraded.Busy)
	report(degradedMetric, "failed", degraded.Failed)
}
