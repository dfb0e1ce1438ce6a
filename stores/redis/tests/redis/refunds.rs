//! The work of a refund in a long sliding log.

use crate::open;
use futures_util::future::join_all;
use ratelimit_core::AsKey;
use ratelimit_testkit::redis::Server;

const START_MS: u64 = 1_767_225_600_000;
/// 200 chunks.
const GRANTS: usize = 6400;

#[tokio::test]
#[ignore = "needs redis"]
async fn a_refund_reads_few_chunks_in_any_order() {
    let server = Server::start("redis-server", &[]);
    // The first and the last grant stay, so the emptied chunks stay between them.
    let inner = 1..GRANTS - 1;
    let orders: [(&str, Vec<usize>); 3] = [
        ("oldest-first", inner.clone().collect()),
        ("newest-first", inner.clone().rev().collect()),
        ("scattered", inner.map(|index| 1 + index * 1009 % (GRANTS - 2)).collect()),
    ];
    for (name, order) in orders {
        let (counts, key, end_ms) = (open(&server.url(), name, "sliding 10000/day"), "ada".as_key(), START_MS + 10_000);
        let grants = join_all((START_MS..).take(GRANTS).map(|at_ms| counts.decide(key, Some(at_ms), 1, true))).await;
        for batch in order.chunks(400) {
            server.run("CONFIG RESETSTAT");
            // The second refund of a grant finds nothing.
            let twice = batch.iter().flat_map(|&index| [*grants[index].as_ref().unwrap(); 2]);
            let refunded = join_all(twice.map(|grant| counts.refund(key, &grant, Some(end_ms)))).await;
            assert!(refunded.chunks(2).all(|pair| pair == [Ok(1), Ok(0)]), "{name}: {refunded:?}");
            let reads = server.number("cmdstat_hget:calls=") / refunded.len() as u64;
            assert!(reads <= 14, "{name}: {reads} reads for a refund");
        }
        let denied = counts.decide(key, Some(end_ms), 10_000, true).await.unwrap();
        assert_eq!((denied.remaining, denied.retry_after_ms), (9998, Some(86_400_000 + 6399 - 10_000)), "{name}");
    }
}
