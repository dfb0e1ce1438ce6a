//! When the catalog is written. `stores/shared/tests/shared/catalog.rs` has the rules that all stores share.

use ratelimit_any::Options;
use ratelimit_postgres::Postgres;
use ratelimit_testkit::{PostgresServer, until};
use std::sync::Arc;
use std::time::Duration;

/// Queries three limits through a new store, whose first call audits the catalog.
async fn use_limits(url: &str) {
    let options = Options::new().store(Arc::new(Postgres::new(url).unwrap())).deadline(Duration::from_secs(60));
    for name in ["a", "b", "c"] {
        let limiter = options.clone().name(name).open_str("5/day").unwrap();
        assert!(!limiter.peek("ada").await.unwrap().degraded);
    }
}

#[tokio::test]
#[ignore = "needs postgres"]
async fn entries_are_written_again_only_after_a_loss() {
    let server = PostgresServer::start(&[]);
    let versions = "SELECT string_agg(xmin::text, ' ' ORDER BY key) FROM ratelimit.catalog_v1";
    use_limits(&server.url).await;
    let before = server.run(versions);
    use_limits(&server.url).await;
    assert_eq!((server.run(versions), before.split(' ').count()), (before.clone(), 3));
    server.run("TRUNCATE ratelimit.catalog_v1");
    until("all entries return", async || {
        use_limits(&server.url).await;
        server.run("SELECT count(*) FROM ratelimit.catalog_v1") == "3"
    })
    .await;
}
