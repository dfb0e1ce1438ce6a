//! The stored keys and values. The reference model has written the fixture, which `swap-format.md` describes.

use super::world::{Invocation, Process, SETUP, Setup};
use crate::subject::BorrowedKey;
use ratelimit_core::concurrency::{Places, wide_policy};
use ratelimit_core::driver::{Call, Failure, LeaseAction, LeaseId, Operation, Query, Reply, Step, Times};
use ratelimit_core::{AsKey, Decision, KeyRef};
use ratelimit_testkit::{Key, seed};
use serde_json::{Value, json};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::task::Waker;

const FIXTURE: &str = include_str!("../../../../tests/data/swap-format.json");
/// Values with records of versions 1 and 2. Users' databases hold such values, so this file must never change.
const FROZEN: &str = include_str!("../../../../tests/data/swap-format-1.json");

fn cases(fixture: &str) -> Vec<Value> {
    let fixture: Value = serde_json::from_str(fixture).unwrap();
    ["rate_limits", "reservations", "tombstones"].map(|list| fixture[list].as_array().unwrap().clone()).concat()
}

fn number(value: &Value, field: &str) -> u64 {
    value[field].as_u64().unwrap()
}

fn text<'a>(value: &'a Value, field: &str) -> &'a str {
    value[field].as_str().unwrap()
}

/// A new process for a case, whose table has the value that a step has left.
struct Replay<'a> {
    case: &'a Value,
    key: Key,
    process: Process,
    /// The swaps so far.
    swaps: Vec<Invocation>,
}

impl Replay<'_> {
    fn new<'a>(case: &'a Value, value: Option<&str>) -> Replay<'a> {
        let wide = || wide_policy(number(case, "lease_ms")).unwrap().to_string();
        let limits = case["limits"].as_str().map_or_else(wide, String::from);
        let process = Process::new(Setup { name: text(case, "name"), limits: &limits, ..SETUP });
        process
            .database
            .rows
            .lock()
            .unwrap()
            .extend(value.map(|value| (text(case, "storage_key").into(), value.into())));
        Replay { case, key: serde_json::from_value(case["key"].clone()).unwrap(), process, swaps: Vec::new() }
    }

    fn finish<T: 'static>(&mut self, mut call: Call<T>) -> T {
        loop {
            if let Step::Done(result) = call.poll(Waker::noop()) {
                return result;
            }
            let invocation = self.process.invocations().remove(0);
            assert_eq!(invocation.key, text(self.case, "storage_key"), "{}", self.case["why"]);
            if invocation.write.is_some() {
                self.swaps.push(invocation);
            }
            self.process.answer(0);
        }
    }

    /// Bypasses the driver, which hides failures.
    fn send(&mut self, query: Query<()>) -> Result<Reply, Failure> {
        let (key, times) = (BorrowedKey::of(&self.key), Times { at_ms: None, deadline_ms: 1, send_until_ms: u64::MAX });
        let sent = self.process.handle.backend().send(query.map(|()| key.as_key()), times);
        self.finish(Call::of_task(sent.into_task()))
    }

    /// Runs a step, and returns its result in the form of the fixture.
    fn run(&mut self, step: &Value) -> Value {
        self.process.database.clock.set(number(step, "now_ms")).unwrap();
        if step["id"].is_string() {
            return json!(self.run_lease(step));
        }
        let operation = match text(step, "op") {
            "check" => Operation::decide((), number(step, "cost"), true, None).unwrap(),
            "charge" => Operation::charge((), number(step, "cost"), None).unwrap(),
            "block" => Operation::block((), number(step, "for_ms"), None).unwrap(),
            "refund" => {
                let check = &self.case["steps"][usize::try_from(number(step, "of")).unwrap()];
                let mut decision = Decision::default();
                (decision.cost, decision.at_ms) = (number(check, "cost").try_into().unwrap(), number(check, "now_ms"));
                decision.kind = ratelimit_core::Kind::Allowed;
                Operation::Refund { key: (), decision }
            }
            "reset" => Operation::Reset(()),
            other => panic!("{other}"),
        };
        let reply = self.send(Query::Apply(operation)).unwrap();
        match operation {
            Operation::Refund { .. } => json!(reply.count()),
            Operation::Reset(()) => json!(reply.count() > 0),
            Operation::Block { .. } => json!(reply.decision().blocked),
            _ => json!(reply.decision().is_allowed()),
        }
    }

    fn run_lease(&mut self, step: &Value) -> bool {
        let places = Places::new(&self.process.handle, number(self.case, "limit"), || 1).unwrap();
        let (key, id) = (self.key.clone(), text(step, "id").as_bytes());
        let key = BorrowedKey::of(&key);
        let key: KeyRef<'_> = key.as_key();
        match text(step, "op") {
            "reserve" => self.finish(places.reserve(key, id)).unwrap().is_allowed(),
            "release" => self.finish(places.release_reservation(key, id)).unwrap(),
            "bury" => {
                let [_, _, _, _, id @ ..] = u128::from_str_radix(text(step, "stored_id"), 16).unwrap().to_be_bytes();
                self.send(Query::Lease { key: (), id: LeaseId(id), action: LeaseAction::Bury }).is_ok()
            }
            other => panic!("{other}"),
        }
    }

    fn value(&self) -> String {
        self.process.database.values().pop().unwrap_or("00".into())
    }

    fn assert_step(&mut self, step: &Value) {
        let place = format!("{}: {step}", self.case["why"]);
        assert_eq!(self.run(step), step["result"], "{place}");
        assert_eq!(self.value(), text(step, "value"), "{place}");
        let expiries: Vec<_> = self.swaps.drain(..).map(|swap| swap.write.unwrap().expires_at_ms).collect();
        let expected = step["expires_in_ms"].as_u64().map(|ms| number(step, "now_ms") + ms);
        assert_eq!(expiries, Vec::from_iter(expected), "{place}");
    }
}

#[test]
fn the_keys_values_and_expiries_of_the_fixture_are_written() {
    let cases = cases(FIXTURE);
    assert_eq!(cases.iter().map(|case| text(case, "storage_key").len()).max(), Some(187));
    for case in &cases {
        let mut replay = Replay::new(case, None);
        case["steps"].as_array().unwrap().iter().for_each(|step| replay.assert_step(step));
    }
}

#[test]
fn a_new_process_continues_from_each_value_of_the_fixture() {
    for case in &cases(FIXTURE) {
        for pair in case["steps"].as_array().unwrap().windows(2) {
            Replay::new(case, Some(text(&pair[0], "value"))).assert_step(&pair[1]);
        }
    }
}

/// Returns a query that rewrites the whole value of a step's key.
fn write_for(step: &Value) -> Query<()> {
    match step["id"].is_string() {
        true => Query::Lease { key: (), id: LeaseId([7; 12]), action: LeaseAction::Put },
        false => Query::Apply(Operation::Charge { key: (), cost: 1 }),
    }
}

#[test]
fn each_frozen_value_is_read_as_the_state_that_its_steps_leave() {
    for case in &cases(FROZEN) {
        let mut replay = Replay::new(case, None);
        for step in case["steps"].as_array().unwrap() {
            let place = format!("{}: {step}", case["why"]);
            assert_eq!(replay.run(step), step["result"], "{place}");
            let [frozen, replayed] = [text(step, "value"), &replay.value()].map(|value| {
                let mut next = Replay::new(case, Some(value));
                next.process.database.clock.set(number(step, "now_ms")).unwrap();
                (next.send(write_for(step)).unwrap(), next.value())
            });
            assert_eq!(frozen, replayed, "{place}");
        }
    }
}

#[test]
fn the_expiry_follows_the_wall_clock_under_a_test_clock() {
    let process = Process::new(SETUP);
    let mut call = process.handle.start(Operation::Decide { key: "ada".as_key(), cost: 1, take: true }, Some(7));
    process.reach_swap(&mut call);
    let write = process.invocations().remove(0).write.unwrap();
    assert_eq!(write.expires_at_ms - process.database.clock.now_ms(), 3_600_000 + 300_000);
}

/// Replaces a few short runs of characters, mostly by hexadecimal digits.
fn mutate(value: &str, mut below: impl FnMut(usize) -> usize) -> String {
    const PIECES: [&str; 12] = ["", "00", "01", "02", "7f", "80", "ff", "ffffffffffffffff", "f", ":", "A0", "é"];
    let mut letters: Vec<char> = value.chars().collect();
    for _ in 0..=below(3) {
        let from = below(letters.len() + 1);
        let to = letters.len().min(from + [0, 1, 2, 2, 2, 16][below(6)]);
        let random = format!("{:02x}", below(256));
        letters.splice(from..to, PIECES.get(below(2 * PIECES.len())).copied().unwrap_or(&random).chars());
    }
    letters.into_iter().collect()
}

#[test]
fn a_mutated_value_is_usable_or_kept_until_a_reset() {
    let (cases, seed, mut count, mut unreadable) = ([cases(FIXTURE), cases(FROZEN)].concat(), seed(), 0_u64, 0);
    let mut below = |bound: usize| {
        count += 1;
        let random = BuildHasherDefault::<DefaultHasher>::new().hash_one((seed, count));
        usize::try_from(random % bound as u64).unwrap()
    };

    let steps: Vec<_> =
        cases.iter().flat_map(|case| case["steps"].as_array().unwrap().iter().map(move |step| (case, step))).collect();
    for _ in 0..5_000 {
        let (case, step) = steps[below(steps.len())];
        let value = mutate(text(step, "value"), &mut below);
        let place = format!("RATELIMIT_SEED={seed}: {value:?} in {}", case["why"]);
        let mut replay = Replay::new(case, Some(&value));
        let write = write_for(step);
        match replay.send(write) {
            Ok(_) => assert!(replay.send(write).is_ok(), "what it has written is unreadable; {place}"),
            Err(failure) => {
                unreadable += 1;
                assert!(matches!(failure, Failure::Outdated(_)), "{failure:?}; {place}");
                assert!(replay.swaps.is_empty(), "{place}");
            }
        }
        assert!(replay.send(Query::Apply(Operation::Reset(()))).is_ok(), "{place}");
        assert_eq!(replay.process.database.values(), ["00"], "{place}");
    }
    assert!((500..4_800).contains(&unreadable), "{unreadable}");
}
