//! Random calls on one key are answered as core answers them. Each takes one of three ways to the same counts: our own
//! connection, a client of the user's, and such a client to a server without `struct`.

use crate::client::{TextClient, apply, usage};
use crate::policies;
use ratelimit_core::driver::{Backend, Operation, Reply};
use ratelimit_core::{AsKey, Decision, KeyRef, Kind, Records};
use ratelimit_redis::Redis;
use ratelimit_shared::{BackendContext, Store};
use ratelimit_testkit::redis::{Server, valkey};
use std::sync::Arc;

const LAST_MS: u64 = (1 << 52) - 1;
const MOST: u64 = u32::MAX as u64;

/// A small generator of numbers. The same seed gives the same numbers.
struct Random(u64);

impl Random {
    fn below(&mut self, limit: u64) -> u64 {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 28) % limit
    }

    fn one_of<'a, T>(&mut self, all: &'a [T]) -> &'a T {
        &all[usize::try_from(self.below(all.len() as u64)).unwrap()]
    }

    fn operation(&mut self, greatest_cost: u64, tick_ms: u64, taken: &[Decision]) -> Operation<KeyRef<'static>> {
        let key = "ada".as_key();
        let cost = if self.below(6) == 0 { 1 + self.below(greatest_cost) } else { 1 };
        let depth = *self.one_of(&[1, 5, 200]);
        let recent = &taken[taken.len().saturating_sub(depth)..];
        match self.below(100) {
            0..12 if !recent.is_empty() => Operation::Refund { key, decision: *self.one_of(recent) },
            12..24 if !recent.is_empty() => Operation::settle(key, self.one_of(recent), cost - 1, None).unwrap(),
            24..34 => Operation::charge(key, cost, None).unwrap(),
            34..37 => Operation::Block { key, for_ms: tick_ms * self.one_of(&[1, 1, 2, 3, 10, 200]) },
            37..40 => Operation::Remaining(key),
            // Such debts would never end.
            40..44 if greatest_cost == MOST => Operation::Reset(key),
            number => Operation::decide(key, cost, number < 90, None).unwrap(),
        }
    }
}

/// `limits` are those of the limiter and its views. Pauses and blocks are multiples of `tick_ms`.
async fn compare(ways: [Arc<dyn Backend>; 3], limits: &[&str], greatest_cost: u64, steps: u64, tick_ms: u64) {
    let (mut random, records) = (Random(steps + greatest_cost), Records::new(&policies(limits[0])).unwrap());
    let mut time_ms = if greatest_cost == MOST { LAST_MS - 7 * steps } else { 1_700_000_000_000 };
    let (mut record, mut taken) = (Vec::new(), Vec::new());
    let [mut denied, mut blocked, mut given_back] = [0; 3];
    for step in 0..steps {
        // Sometimes several calls in one millisecond, a pause in which most of a log ends, or a time that goes back.
        time_ms += tick_ms * random.one_of(&[0, 0, 1, 1, 2, 3, 10, 40]);
        time_ms += if random.below(400) == 0 { tick_ms * random.below(1500) } else { 0 };
        let now_ms = time_ms.min(LAST_MS) - tick_ms * random.one_of(&[0, 0, 0, 0, 0, 0, 2, 20]);
        let (view, operation) =
            (policies(random.one_of::<&str>(limits)), random.operation(greatest_cost, tick_ms, &taken));
        let expected = records.with_policies(&view).unwrap().apply(&mut record, operation, now_ms).unwrap();
        let mut way = random.one_of(&ways);
        match (expected, operation) {
            // For a client, the supervisor answers this.
            (Reply::Decision(decision), _) if decision.kind == Kind::ExceedsLimit => way = &ways[0],
            (Reply::Decision(decision), _) if decision.is_allowed() => taken.push(decision),
            (Reply::Decision(decision), _) if decision.blocked => blocked += 1,
            (Reply::Decision(_), _) => denied += 1,
            (Reply::Count(1..), Operation::Refund { .. } | Operation::Release { .. }) => given_back += 1,
            _ => {}
        }
        let reply = apply(&*way.with_policies(&view).unwrap(), operation, Some(now_ms)).await;
        assert_eq!(reply, Ok(expected), "{view:?}, step {step} at {now_ms}: {operation:?}");
        if step % 4 == 0 {
            let policy = u8::try_from(step / 4 % view.len() as u64).unwrap();
            let expected = records.with_policies(&view).unwrap().usage_reply(&record, policy, now_ms, 0).unwrap();
            let found = usage(&*way.with_policies(&view).unwrap(), "ada".as_key(), policy, now_ms).await;
            assert_eq!(found, expected, "{view:?}, usage after step {step} at {now_ms}");
        }
    }
    let seen = [taken.len() / 5, denied, blocked, given_back];
    assert!(seen.iter().all(|count| *count > 20), "{limits:?}: {seen:?}");
}

async fn compare_all(program: &str) {
    let server = Server::start(program, &[]);
    let redis = Redis::new(&server.url()).unwrap();
    let stacks = &[
        "sliding 200/s; bucket 90 + 4/10ms; 3000/minute; sliding 900/5s",
        "sliding 400/s; bucket 90 + 4/10ms; 9000/minute; sliding 1500/5s",
    ];
    let runs: [(&[&str], _, _); 11] = [
        (&["20/s", "5/s", "90/s"], 25, 800),
        (&["bucket 30 + 11/100ms"], 35, 1200),
        (&["sliding 12/s", "sliding 1/s", "sliding 30/s"], 14, 1200),
        // Longer than a chunk of the log, and than several.
        (&["sliding 300/s"], 90, 2000),
        (&["sliding 40/5s", "sliding 70/5s", "sliding 200/5s"], 2, 2000),
        (&["sliding 2000/10s", "sliding 4000/10s"], 100, 3000),
        // So far above the limit that charges merge grants.
        (&["sliding 2/4s", "sliding 900/4s"], 2, 2500),
        (stacks, 80, 2500),
        // The largest numbers.
        (&["4294967295/s", "7/s"], MOST, 800),
        (&["bucket 142000 + 1/366d; bucket 4294967295 + 4294967295/1000s"], MOST, 800),
        (&["sliding 4294967295/s", "sliding 7/s"], MOST, 800),
    ];
    let quotas: [(&[&str], _, _); 4] = [
        (
            &["9/day in UTC-09:30; 20/week from sunday in UTC+14", "3/day in UTC-09:30; 4/week from sunday in UTC+14"],
            9,
            3_600_000,
        ),
        (&["70/month from day 30; 500/year in UTC+05:45; 9/hour"], 40, 3_600_000),
        // Several chunks, and charges that merge grants.
        (&["sliding 2/4m by second", "sliding 200/4m by second"], 2, 301),
        (&["sliding 30/day by hour; 200/month; sliding 9/hour"], 12, 600_001),
    ];
    let runs = runs.into_iter().map(|(limits, greatest_cost, steps)| (limits, greatest_cost, steps, 1));
    let runs = runs.chain(quotas.map(|(limits, greatest_cost, tick_ms)| (limits, greatest_cost, 1200, tick_ms)));
    let runs = runs.map(|(limits, greatest_cost, steps, tick_ms)| {
        let ways = [
            redis.open_backend("random", &policies(limits[0]), BackendContext::new(&redis, None, false)).unwrap(),
            TextClient::new([&server]).open("random", limits[0]),
            TextClient::new([&server]).without_struct().open("random", limits[0]),
        ];
        tokio::spawn(compare(ways, limits, greatest_cost, steps, tick_ms))
    });
    for run in Vec::from_iter(runs) {
        run.await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs redis"]
async fn redis_answers_random_calls_as_core() {
    compare_all("redis-server").await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs valkey"]
async fn valkey_answers_random_calls_as_core() {
    compare_all(&valkey()).await;
}
