//! The stores that `Options::store` takes.

use ratelimit_any::{Error, Hit, Increment, OpenError, Options, Store};
use ratelimit_cluster::{Cluster, ClusterConfig};
use ratelimit_redis::Redis;
use std::sync::Arc;
use std::time::Duration;

/// Compiled, but not run: a process joins a cluster and leaves it.
#[expect(dead_code, reason = "it only has to compile")]
async fn join() -> Result<bool, OpenError> {
    let config: ClusterConfig = ClusterConfig::new(["127.0.0.1:7946"]).listen("127.0.0.1:7946").secret([7; 32]);
    let cluster: Cluster = Cluster::join(config.name("shop").insecure(false))?;
    let _: &dyn Store = &cluster;
    let _: std::net::SocketAddr = cluster.address();
    let other: ClusterConfig = ClusterConfig::new([String::new()]).announce("127.0.0.1:7946").max_identities(10_u64);
    let _: ClusterConfig = other.certificates("cert", "key", "ca").runtime(tokio::runtime::Handle::current());
    Ok(cluster.leave(Duration::from_secs(1)).await)
}

#[test]
fn a_cluster_is_configured_by_a_url() -> Result<(), OpenError> {
    ClusterConfig::from_address("cluster://127.0.0.1:7946")?.set("name", b"shop".as_slice())
}

#[test]
fn stores_are_opened_without_a_connection() -> Result<(), OpenError> {
    let redis: Redis = Redis::new("redis://127.0.0.1:1")?;
    let count: Increment = Increment::new(|hit: Hit| {
        let (_, _, _): (String, u64, u64) = (hit.key, hit.window, hit.expires_at_ms);
        std::future::ready(Ok::<u64, Error>(1))
    });
    for store in [Arc::new(redis) as Arc<dyn Store>, Arc::new(count)] {
        assert_eq!(Options::new().name("login").store(store).open_str("100/minute")?.name(), "login");
    }
    Ok(())
}

#[test]
fn the_status_of_a_cluster() {
    let _: fn(&Cluster) -> ratelimit_cluster::ClusterStatus = Cluster::status;
    let ratelimit_any::ClusterStatus { leader, is_leader, connected, missing, .. } = Default::default();
    let fields: (Option<String>, bool, Vec<String>, Vec<String>) = (leader, is_leader, connected, missing);
    assert_eq!(fields, (None, false, vec![], vec![]));
    crate::is_plain::<ratelimit_cluster::ClusterStatus>();
}

#[test]
fn a_postgres_store_is_created_without_connecting() -> Result<(), OpenError> {
    let store: ratelimit_postgres::Postgres = ratelimit_postgres::Postgres::new("postgres://app@127.0.0.1:1/app")?;
    let _: String = store.clone().describe();
    Ok(())
}

#[test]
fn leaving_all_clusters() {
    let _: [fn(Duration) -> bool; 2] = [ratelimit_any::leave_all, ratelimit_cluster::leave_all];
}
