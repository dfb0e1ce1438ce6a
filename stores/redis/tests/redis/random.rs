//! Random calls on one key are decided as by a limiter in memory.

use crate::client::{TextClient, apply};
use crate::policies;
use crate::server::Server;
use ratelimit_core::driver::{Backend, Operation};
use ratelimit_core::{AsKey, Config, Decision, Limiter};
use ratelimit_redis::Redis;
use ratelimit_shared::Remote;
use std::sync::Arc;

/// A small generator of numbers below `limit`. The same seed gives the same numbers.
struct Random(u64);

impl Random {
    fn below(&mut self, limit: u64) -> u64 {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) % limit
    }
}

/// Makes calls, peeks and refunds, and returns how many calls were allowed and denied, and permits given back.
async fn compare(ways: [Arc<dyn Backend>; 3], limit: &str, greatest_cost: u64, steps: u64) -> [u32; 3] {
    let mut random = Random(steps + greatest_cost);
    let memory = Limiter::from_config(Config::stack(policies(limit))).unwrap();
    let (mut now_ms, mut taken, mut seen) = (1_700_000_000_000, Vec::<Decision>::new(), [0; 3]);
    for step in 0..steps {
        // Sometimes several calls in one millisecond, and sometimes a pause in which most of a log ends.
        now_ms += [0, 0, 1, 1, 2, 3, 10, 40][usize::try_from(random.below(8)).unwrap()];
        now_ms += if random.below(400) == 0 { random.below(1500) } else { 0 };
        let cost = if random.below(4) == 0 { 1 + random.below(greatest_cost) } else { 1 };
        let way = &*ways[usize::try_from(step % 3).unwrap()];
        let at = format!("{limit}, step {step} at {now_ms} with cost {cost}");
        if random.below(4) == 0 && !taken.is_empty() {
            let back = usize::try_from(random.below(taken.len().min(200) as u64)).unwrap();
            let decision = taken.remove(taken.len() - 1 - back);
            let expected = memory.refund_at("ada", &decision, now_ms).unwrap();
            assert_eq!(
                apply(way, Operation::Refund { key: "ada".as_key(), decision }, Some(now_ms)).await.unwrap().permits(),
                expected,
                "{at}: refund"
            );
            seen[2] += expected;
            continue;
        }
        let take = random.below(5) > 0;
        let expected = if take { memory.check_at("ada", now_ms, cost) } else { memory.peek_at("ada", now_ms, cost) };
        let expected = expected.unwrap();
        // The supervisor answers a cost above the limit, before a client is asked.
        let way = if expected.retry_after_ms.is_some() { way } else { &*ways[0] };
        let operation = Operation::decide("ada".as_key(), cost, take, None).unwrap();
        let decision = apply(way, operation, Some(now_ms)).await.unwrap().decision();
        assert_eq!(decision, expected, "{at}");
        seen[usize::from(!expected.is_allowed())] += 1;
        if take && expected.is_allowed() {
            taken.push(expected);
        }
    }
    seen
}

#[tokio::test(flavor = "multi_thread")]
async fn random_calls_are_decided_as_in_memory() {
    let server = Server::start("redis-server", &[]);
    let redis = Redis::new(&server.url()).unwrap();
    let runs = [
        ("20/s", 25, 1000),
        ("bucket 30 + 7/100ms", 35, 1500),
        ("sliding 12/s", 14, 1000),
        // Longer than a chunk of the log, and than several.
        ("sliding 300/s", 90, 3000),
        ("sliding 2000/10s", 150, 4000),
        ("sliding 200/s; bucket 90 + 1/10ms; 3000/minute; sliding 900/10s", 80, 3000),
    ];
    let runs = runs.map(|(limit, greatest_cost, steps)| {
        let ways = [
            Remote::open(&redis, limit, &policies(limit), None).unwrap(),
            TextClient::new([&server]).open(limit, limit),
            TextClient::new([&server]).without_struct().open(limit, limit),
        ];
        (limit, tokio::spawn(async move { compare(ways, limit, greatest_cost, steps).await }))
    });
    for (limit, run) in runs {
        let [allowed, denied, given_back] = run.await.unwrap();
        assert!(allowed > 100 && denied > 30 && given_back > 30, "{limit}: {allowed} {denied} {given_back}");
    }
}
