//! The metrics example, as Prometheus reads it.

use std::sync::Arc;
use std::time::Duration;

use prometheus_client::encoding::text::encode;
use prometheus_client::registry::Registry;
use ratelimit_any::{Options, SwapStore};

#[path = "../../../../examples/metrics/prometheus.rs"]
mod example;

fn scrape(registry: &Registry) -> String {
    let mut text = String::new();
    encode(&mut text, registry).unwrap();
    text
}

#[test]
fn each_scrape_has_the_current_counts_of_every_limiter_under_the_names_of_python() {
    let api = Options::new().max_identities(1).open_str("sliding 1/day").unwrap();
    let down = SwapStore::blocking(|_| Err("no connection"), |_, _, _, _| Err("no connection"));
    let options = Options::new().name("login").store(Arc::new(down)).deadline(Duration::from_secs(60));
    let login = options.open_str("sliding 1/day").unwrap();
    let mut registry = Registry::default();
    example::register(&mut registry, vec![("api", api.clone()), ("login", login.clone())]);
    assert!(scrape(&registry).contains("ratelimit_decisions_total{limiter=\"api\",kind=\"allowed\"} 0\n"));

    let view = api.with_limits("sliding 1/day").unwrap();
    for (key, cost, times) in [("ada", 1, 3), ("bob", 1, 3), ("ada", 2, 4)] {
        for _ in 0..times {
            let _ = view.check_cost(key, cost).wait().unwrap();
        }
    }
    assert!(login.check("ada").wait().degraded);

    let text = scrape(&registry);
    let (comments, samples): (Vec<_>, Vec<_>) = text.lines().partition(|line| line.starts_with('#'));
    let expected = [
        r#"ratelimit_decisions_total{limiter="api",kind="allowed"} 1"#,
        r#"ratelimit_decisions_total{limiter="api",kind="denied"} 2"#,
        r#"ratelimit_decisions_total{limiter="api",kind="saturated"} 3"#,
        r#"ratelimit_decisions_total{limiter="api",kind="exceeds_limit"} 4"#,
        r#"ratelimit_decisions_total{limiter="login",kind="allowed"} 1"#,
        r#"ratelimit_decisions_total{limiter="login",kind="denied"} 0"#,
        r#"ratelimit_decisions_total{limiter="login",kind="saturated"} 0"#,
        r#"ratelimit_decisions_total{limiter="login",kind="exceeds_limit"} 0"#,
        r#"ratelimit_degraded_decisions_total{limiter="api",reason="busy"} 0"#,
        r#"ratelimit_degraded_decisions_total{limiter="api",reason="failed"} 0"#,
        r#"ratelimit_degraded_decisions_total{limiter="login",reason="busy"} 0"#,
        r#"ratelimit_degraded_decisions_total{limiter="login",reason="failed"} 1"#,
    ];
    assert_eq!(samples, expected);

    // Prometheus shows one description for a name, whichever language has reported it.
    let python = include_str!("../../../../python/ratelimit/metrics/_names.py");
    let described: Vec<_> = comments.iter().filter_map(|line| line.strip_prefix("# HELP ")?.split_once(' ')).collect();
    assert_eq!(described.len(), 2);
    for text in described.into_iter().flat_map(<[&str; 2]>::from) {
        assert!(python.contains(&format!("\"{text}\"")), "{text}");
    }
}
