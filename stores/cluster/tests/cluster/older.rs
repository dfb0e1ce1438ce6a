//! A cluster whose leader does not advertise calendars, like an older release.

use crate::proxy::Proxy;
use ratelimit_cluster::{Cluster, ClusterConfig};
use ratelimit_core::{DecidedBy, Policy};
use ratelimit_shared::{OnStoreError, SharedOptions};
use ratelimit_testkit::until;
use std::sync::mpsc;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt, copy_bidirectional};
use tokio::net::{TcpListener, TcpStream};

/// Forwards connections to the leader, and garbles the feature name in its handshake.
async fn hide_calendars(listener: TcpListener, leader: Cluster) {
    loop {
        let (mut follower, _) = listener.accept().await.unwrap();
        let mut server = TcpStream::connect(leader.address()).await.unwrap();
        tokio::spawn(async move {
            let mut bytes = [0; 1_024];
            let length = follower.read(&mut bytes).await?;
            server.write_all(&bytes[..length]).await?;
            let length = server.read(&mut bytes).await?;
            if let Some(at) = bytes.windows(9).position(|name| name == b"calendars") {
                bytes[at] = b'?';
            }
            follower.write_all(&bytes[..length]).await?;
            copy_bidirectional(&mut follower, &mut server).await
        });
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn new_policies_use_the_local_fallback_and_others_stay_shared() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let proxy = listener.local_addr().unwrap().to_string();
    let join = |peers: &[&String], announce: &str| {
        Cluster::join(ClusterConfig::new(peers.iter().copied()).listen("127.0.0.1:0").announce(announce)).unwrap()
    };
    let options = || SharedOptions::new().deadline(Duration::from_secs(30));
    let open = |options: SharedOptions, limits, cluster: &Cluster| {
        options.open(&Policy::parse_stack(limits).unwrap(), "api", cluster).unwrap()
    };
    let leader = join(&[], &proxy);
    assert_eq!(open(options(), "sliding 5/day", &leader).check("ada").await.remaining, 4);
    tokio::spawn(hide_calendars(listener, leader));
    let follower = join(&[&proxy], &format!("127.0.0.1:{}", Proxy::dead_end().port));
    until("the follower has found the leader", async || {
        let status = follower.status();
        status.leader.is_some() && !status.is_leader
    })
    .await;
    assert_eq!(open(options(), "sliding 5/day", &follower).check("ada").await.remaining, 3);

    for limits in ["2/year", "sliding 2/day by hour"] {
        let (sender, warnings) = mpsc::channel();
        let limiter = open(options().on_warning(move |text| drop(sender.send(text.to_owned()))), limits, &follower);
        let waited = limiter.consume("ada", 1, Some(Duration::from_secs(30))).await.unwrap();
        let decisions = [waited, limiter.check("ada").await, limiter.check("ada").await];
        assert_eq!(
            decisions.map(|decision| (decision.is_allowed(), decision.decided_by)),
            [true, true, false].map(|is_allowed| (is_allowed, DecidedBy::Local))
        );
        let warning = warnings.try_recv().unwrap();
        assert!(warning.contains("is outdated, so") && warning.contains("no calendar or stepped windows"), "{warning}");

        let strict = open(options().on_store_error(OnStoreError::Deny), limits, &follower);
        assert!(!strict.check("bob").await.is_allowed());
    }
}
