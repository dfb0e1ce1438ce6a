//! The limiter `Shared` while the server or the network to it stops.

use crate::network::Network;
use crate::server::Server;
use crate::{limiter, policies, until};
use ratelimit_redis::Redis;
use ratelimit_shared::{OnStoreError, SharedOptions};

#[tokio::test(flavor = "multi_thread")]
async fn late_permits_of_refused_calls_are_given_back() {
    let server = Server::start("redis-server", &[]);
    let options = SharedOptions::new().on_store_error(OnStoreError::Deny);
    let limiter = options.open(&policies("4/360d"), "test", &Redis::new(&server.url()).unwrap()).unwrap();
    assert_eq!(limiter.check("ada").await.remaining, 3);
    server.signal("STOP");
    for _ in 0..3 {
        let decision = limiter.check("ada").await;
        assert!(decision.degraded && !decision.is_allowed());
    }
    server.signal("CONT");
    until("a late permit is taken", async || server.number("cmdstat_hset:calls=") > 1).await;
    until("it is given back", async || limiter.remaining("ada").await.unwrap() == 3).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hung_server_is_left_when_its_address_leads_to_another() {
    let (old, new) = (Server::start("redis-server", &[]), Server::start("redis-server", &[]));
    let network = Network::start(&old).await;
    let limiter = limiter(&network.url(), "1000000/360d");
    assert!(!limiter.check("ada").await.degraded);
    old.signal("STOP");
    assert!(limiter.check("ada").await.degraded);
    network.lead_to(&new);
    until("the new server decides", async || !limiter.check("ada").await.degraded).await;
}
