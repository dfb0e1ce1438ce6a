//! What calendar and stepped windows need of a server: boundaries, expiry and memory.

use crate::client::{TextClient, usage};
use crate::{open, policies};
use futures_util::future::join_all;
use ratelimit_core::AsKey;
use ratelimit_redis::Redis;
use ratelimit_redis_script::Script;
use ratelimit_shared::{BackendContext, Store};
use ratelimit_testkit::redis::{Server, valkey};

const MINUTE_MS: u64 = 60_000;
const DAY_MS: u64 = 86_400_000;
/// 2026-01-01 in UTC.
const START_MS: u64 = 1_767_225_600_000;

/// Runs a command on the only key, and returns its integer reply.
fn of_only_key(server: &Server, before: &str, after: &str) -> u64 {
    let key = server.run("RANDOMKEY");
    server.run(&format!("{before} {} {after}", key.lines().last().unwrap()))[1..].parse().unwrap()
}

#[tokio::test]
#[ignore = "needs redis"]
async fn periods_end_where_core_says_in_every_kind_of_year() {
    let server = Server::start("redis-server", &[]);
    let redis = Redis::new(&server.url()).unwrap();
    // The calendar repeats after 400 years. The others cover times before the first period, and the largest times.
    for (limit, from_ms, periods) in [
        ("1/month", 0, 4800),
        ("1/year in UTC-12", 0, 400),
        ("1/month from day 29 in UTC+14", 0, 1700),
        ("1/month from day 31 in UTC-00:15", (1 << 52) - 9000 * DAY_MS, 200),
        ("1/week from friday in UTC-12", 0, 3),
    ] {
        let (backend, window) = (
            redis.open_backend("ends", &policies(limit), BackendContext::new(&redis, None, false)).unwrap(),
            policies(limit)[0].window(),
        );
        let ends = std::iter::successors(Some(from_ms), |ms| Some(window.bounds_ms(*ms).end)).skip(1).take(periods);
        let times: Vec<_> = ends.flat_map(|ms| [ms - 1, ms]).collect();
        for times in times.chunks(200) {
            for found in join_all(times.iter().map(|ms| usage(&*backend, "ada".as_key(), 0, *ms))).await {
                assert_eq!(found.at_ms + found.reset_after_ms, window.bounds_ms(found.at_ms).end, "{limit}: {found:?}");
            }
        }
    }
    assert_eq!(server.run("DBSIZE"), ":0");
}

#[tokio::test]
#[ignore = "needs redis"]
async fn a_key_expires_with_its_period_or_its_last_step() {
    let server = Server::start("redis-server", &[]);
    // Each call is so many minutes after the start, and leaves a TTL of so many.
    for (limit, calls) in [
        ("9/month", [(0, 31 * 1440), (31 * 1440, 28 * 1440)]),
        ("9/s; 9/year in UTC+1", [(1, 365 * 1440 - 61), (365 * 1440 - 60, 365 * 1440)]),
        ("9/month from day 2", [(0, 1440), (1440, 31 * 1440)]),
        ("sliding 9/day by hour", [(50, 1450), (60, 1500)]),
    ] {
        server.run("FLUSHALL");
        let counts = open(&server.url(), "expiry", limit);
        for (minute, ttl_minutes) in calls {
            let _ = counts.decide("ada".as_key(), Some(START_MS + minute * MINUTE_MS), 1, true).await.unwrap();
            // A call that gives the time adds a minute.
            let extra_ms = of_only_key(&server, "PTTL", "").checked_sub(ttl_minutes * MINUTE_MS);
            assert!(extra_ms.is_some_and(|ms| ms < 65_000), "{limit} at {minute}: {extra_ms:?}");
        }
    }
}

async fn a_busy_stepped_key_takes_at_most_25_kb(program: &str) {
    let server = Server::start(program, &[]);
    let limit = "sliding 1000000/day by minute";
    let (counts, mut most) = (open(&server.url(), "busy", limit), 0);
    // Two days, with several calls in every step.
    for hour in 0..48 {
        let times = (0..180).map(|call| START_MS + hour * 60 * MINUTE_MS + call * 20_000);
        let decisions = join_all(times.map(|ms| counts.decide("ada".as_key(), Some(ms), 230, true))).await;
        assert!(decisions.into_iter().all(|decision| decision.unwrap().is_allowed()));
        most = most.max(of_only_key(&server, "MEMORY USAGE", "SAMPLES 0"));
    }
    let backend = TextClient::new([&server]).open("busy", limit);
    assert_eq!(usage(&*backend, "ada".as_key(), 0, START_MS + 2 * DAY_MS - 1).await.cost, 1441 * 3 * 230);
    println!("{program}: {most} bytes");
    assert!(most <= 25_000, "{most} bytes");
}

#[tokio::test]
#[ignore = "needs redis"]
async fn a_busy_stepped_key_takes_at_most_25_kb_in_redis() {
    a_busy_stepped_key_takes_at_most_25_kb("redis-server").await;
}

#[tokio::test]
#[ignore = "needs valkey"]
async fn a_busy_stepped_key_takes_at_most_25_kb_in_valkey() {
    a_busy_stepped_key_takes_at_most_25_kb(&valkey()).await;
}

#[test]
fn only_calendar_windows_get_the_calendar_code() {
    let has_code = |limit| Script::binary("api", &policies(limit)).text.contains("function calendar_bounds");
    assert_eq!(["5/day; sliding 5/day by hour", "5/s; 5/week"].map(has_code), [false, true]);
}
