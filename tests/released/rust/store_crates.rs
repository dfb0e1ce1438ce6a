//! The crates `ratelimit_shared`, `ratelimit_redis` and `ratelimit_cluster`.

use ratelimit_cluster::{Cluster, ClusterConfig};
use ratelimit_core::{Decision, Error, Hit, Policy, Stats};
use ratelimit_redis::Redis;
use ratelimit_shared::{CallError, Increment, OnStoreError, OpenError, Shared, SharedOptions, Store};
use std::time::Duration;

/// Compiled, but not run: every call of a shared limiter with its type.
#[expect(dead_code, reason = "it only has to compile")]
async fn calls(limiter: &Shared) -> Result<(), CallError> {
    let decision: Decision = limiter.check("ada").await;
    let _: Decision = limiter.check_cost("ada", 2).await?;
    let _: Vec<Decision> = limiter.check_many(&["ada", "eve"], 1).await?;
    let _: Decision = limiter.peek("ada").await?;
    let _: Decision = limiter.peek_cost("ada", 2).await?;
    let _: u32 = limiter.remaining("ada").await?;
    let _: u32 = limiter.refund("ada", &decision).await?;
    let _: bool = limiter.reset("ada").await?;
    let _: Decision = limiter.consume("ada", 1, Some(Duration::from_secs(1))).await?;
    limiter.clear().await?;
    let _: Stats = limiter.stats();
    let (_, _): (&str, &[Policy]) = (limiter.name(), limiter.policies());
    limiter.close();
    Ok(())
}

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
fn stores_are_opened_without_a_connection() -> Result<(), Box<dyn std::error::Error>> {
    let policies: Vec<Policy> = Policy::parse_stack("100/minute")?;
    let redis: Redis = Redis::new("redis://127.0.0.1:6379")?;
    let _: Result<Shared, OpenError> = Shared::new(&policies, "login", &redis);
    let count: Increment = Increment::new(|hit: Hit| {
        let (_, _, _): (String, u64, u64) = (hit.key, hit.window, hit.expires_at_ms);
        std::future::ready(Ok::<u64, Error>(1))
    });
    let options: SharedOptions = SharedOptions::new()
        .deadline(Duration::from_millis(50))
        .refusal_memory(Duration::from_secs(1))
        .max_identities(100)
        .max_waiters(100)
        .on_store_error(OnStoreError::Local)
        .on_warning(|text: &str| println!("{text}"));
    let limiter: Shared = options.open(&policies, "login", &count)?;
    assert_eq!(limiter.name(), "login");
    Ok(())
}

#[test]
fn a_handle_is_opened_by_an_address() -> Result<(), Box<dyn std::error::Error>> {
    use ratelimit_any::{DecidedBy, Handle, Options, Pending};
    let second = Duration::from_secs(1);
    let options: Options = Options::new().name("api").address("memory://").set("max_waiters", "9")?;
    let options = options.deadline(second).refusal_memory(second).max_identities(9).on_store_error(OnStoreError::Deny);
    let _: Handle = options.open(&Policy::parse_stack("9/minute")?)?;
    let handle: Handle = Handle::open("9/minute", "api", "memory://")?;
    handle.ready(second).wait()?;
    let pending: Pending<Decision> = handle.check("ada");
    let decision = pending.wait();
    assert_eq!((decision.decided_by, handle.stats().busy, handle.stats().failed), (DecidedBy::Store, 0, 0));
    for call in
        [handle.check_cost("ada", 2), handle.peek("ada"), handle.peek_cost("ada", 2), handle.consume("ada", 1, None)]
    {
        let _: Decision = call.wait()?;
    }
    let _: Vec<Decision> = handle.check_many(&["eve"], 1).wait()?;
    let _: [u32; 2] = [handle.remaining("ada").wait()?, handle.refund("ada", &decision).wait()?];
    let _: bool = handle.reset("ada").wait()?;
    handle.clear().wait()?;
    handle.close();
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
