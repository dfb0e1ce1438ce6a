//! Reports the decisions of limiters to `prometheus-client`, under the names in docs/guides/production.md.
//!
//! If you depend only on the middleware, import `Handle` from `ratelimit_tower`.

use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::registry::Registry;
use ratelimit_any::Handle;
use std::fmt;

/// Reports these limiters at each scrape. The name beside each becomes its label `limiter`.
///
/// Call it once, with clones of the handles that make your checks. A handle's views are counted with it.
pub(crate) fn register(registry: &mut Registry, limiters: Vec<(&'static str, Handle)>) {
    registry.register_collector(Box::new(LimiterCollector(limiters)));
}

#[derive(Debug)]
struct LimiterCollector(Vec<(&'static str, Handle)>);

impl Collector for LimiterCollector {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let all: Vec<_> = self.0.iter().map(|(name, limiter)| (*name, limiter.stats())).collect();

        let help = "Decisions since the limiter was made, by kind.";
        let mut decisions = encoder.encode_descriptor("ratelimit_decisions", help, None, MetricType::Counter)?;
        for &(name, stats) in &all {
            for (kind, count) in [
                ("allowed", stats.allowed),
                ("denied", stats.denied),
                ("saturated", stats.saturated),
                ("exceeds_limit", stats.exceeds_limit),
            ] {
                ConstCounter::new(count).encode(decisions.encode_family(&[("limiter", name), ("kind", kind)])?)?;
            }
        }

        let help = "Decisions that were made without the store, by reason: it was busy or had failed.";
        let mut degraded =
            encoder.encode_descriptor("ratelimit_degraded_decisions", help, None, MetricType::Counter)?;
        for &(name, stats) in &all {
            for (reason, count) in [("busy", stats.busy), ("failed", stats.failed)] {
                ConstCounter::new(count).encode(degraded.encode_family(&[("limiter", name), ("reason", reason)])?)?;
            }
        }
        Ok(())
    }
}
