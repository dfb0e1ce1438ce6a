//! The rules of the catalog that all stores share.
#![allow(clippy::unwrap_used, clippy::panic, reason = "helpers of tests may do it too")]

use proptest::prelude::*;
use ratelimit_core::Policy;
use ratelimit_core::driver::stack_text;
use ratelimit_shared::catalog::{Audit, Catalog, Entry, Recorder, Sample, expect_several_policies, header, updated};
use std::sync::Arc;

const HOUR_MS: u64 = 3_600_000;
const DAY_MS: u64 = 24 * HOUR_MS;
const NOW_MS: u64 = 1_767_225_600_000;
const OLD: &str = "fixed 100/minute; fixed 10000/month";
const NEW: &str = "fixed 200/minute; fixed 10000/month";

fn policies(text: &str) -> Vec<Policy> {
    Policy::parse_stack(text).unwrap()
}

fn listed(text: &str, now_ms: u64) -> Vec<String> {
    let entries = Catalog::parse(text.as_bytes()).unwrap().at(now_ms).entries;
    entries.iter().map(|entry| stack_text(&entry.policies)).collect()
}

fn write(old: &str, limit: &str, now_ms: u64) -> String {
    updated(old.as_bytes(), "api", &policies(limit), now_ms)
}

/// Returns the warning for a catalog with these policy strings, each last used so long ago.
fn warning(recorder: &Recorder, entries: &[(&str, u64)]) -> Option<String> {
    let entry = |(limit, age_ms): &(&str, u64)| Entry { policies: policies(limit), last_used_ms: NOW_MS - age_ms };
    recorder.found(entries.iter().map(entry).collect(), NOW_MS);
    recorder.take_warning()
}

fn open(name: &str, limit: &str) -> Recorder {
    Recorder::new("store", name, &policies(limit))
}

#[test]
fn an_entry_outlives_its_last_use_by_the_longest_window_and_a_day() {
    for (limit, window_ms) in [(OLD, 31 * DAY_MS), ("bucket 10 + 1/hour", 10 * HOUR_MS), ("sliding 5/second", 1000)] {
        let text = write("", limit, NOW_MS);
        assert_eq!(listed(&text, NOW_MS + window_ms + DAY_MS - 1), [limit]);
        assert!(listed(&text, NOW_MS + window_ms + DAY_MS).is_empty(), "{limit}");
    }
}

#[test]
fn the_16_latest_writes_stay() {
    let limits = (1..=16).chain([1, 17]).map(|limit| format!("{limit}/day"));
    let text = limits.fold(String::new(), |text, limit| write(&text, &limit, NOW_MS));
    let expected = [17, 1].into_iter().chain((3..=16).rev()).map(|limit| format!("fixed {limit}/day"));
    assert_eq!((listed(&text, NOW_MS), text.lines().count()), (expected.collect(), 18));
}

#[test]
fn a_writer_with_a_wrong_clock_harms_only_its_own_entry() {
    for wrong_ms in [0, NOW_MS - 365 * DAY_MS, NOW_MS + 365 * DAY_MS] {
        let text = write(&write("", OLD, NOW_MS), NEW, wrong_ms);
        assert_eq!(listed(&text, NOW_MS), if wrong_ms > NOW_MS { &[NEW, OLD][..] } else { &[OLD] });
        assert_eq!(listed(&write(&text, NEW, NOW_MS + 1), NOW_MS + 1), [NEW, OLD]);
    }
}

#[test]
fn policies_of_a_later_version_are_kept_but_not_listed() {
    let text = write(&format!("{}{NOW_MS} 5 leaky 5/fortnight\n", header("api")), OLD, NOW_MS);
    assert!(text.ends_with("leaky 5/fortnight\n"));
    assert_eq!(listed(&text, NOW_MS), [OLD]);
}

#[test]
fn a_limit_is_written_each_hour_even_if_it_is_opened_for_each_call() {
    let now_ms = ratelimit_shared::now_ms();
    let is_due = |after_ms| open("rewritten", OLD).begin_write(now_ms + after_ms);
    let recorder = open("rewritten", OLD);
    assert!(recorder.begin_write(now_ms) && !is_due(1), "one write is in flight");
    for pause_ms in (0..12).map(|failures| 60_000.min(100 << failures)) {
        recorder.end_write(false, now_ms);
        assert!(!is_due(pause_ms - 1) && is_due(pause_ms));
    }
    recorder.end_write(true, now_ms);
    drop(recorder);
    assert!(!is_due(HOUR_MS - 1) && is_due(HOUR_MS));
}

#[test]
fn of_many_closed_limits_only_those_of_the_last_minute_all_stay_in_memory() {
    let now_ms = ratelimit_shared::now_ms();
    // Returns how many of 20,000 limits are still known after they were written and closed.
    let known = |name, written_ms| {
        let limits = || (1..=20_000).map(|number| open(&format!("{name} {number}"), OLD));
        for recorder in limits() {
            assert!(recorder.begin_write(written_ms));
            recorder.end_write(true, written_ms);
        }
        limits().filter(|recorder| !recorder.begin_write(now_ms)).count()
    };
    // Each of 256 shards keeps up to 65.
    assert!(known("closed long ago", now_ms - 60_000) <= 256 * 65);
    // A time that is ahead stays recent however slowly the test runs.
    assert_eq!(known("closed lately", now_ms + HOUR_MS), 20_000);
}

/// Opens the limits `a` to `d` in a store, and writes their entries in that order. Their slots are 0 to 3.
fn written(store: &str, now_ms: u64) -> [Recorder; 4] {
    [("a", 0), ("b", 1), ("c", 2), ("d", 3)].map(|(name, slot)| {
        let recorder = Recorder::new(store, name, &policies(OLD));
        recorder.set_slot(slot);
        assert!(recorder.begin_write(now_ms));
        recorder.end_write(true, now_ms);
        recorder
    })
}

fn names(samples: &[Sample]) -> String {
    samples.iter().map(Sample::name).collect()
}

fn entry(limit: &str) -> Entry {
    Entry { policies: policies(limit), last_used_ms: NOW_MS }
}

#[test]
fn each_minute_an_audit_reads_the_newest_entry_and_the_others_in_turn() {
    let (now_ms, audit) = (ratelimit_shared::now_ms(), Arc::new(Audit::default()));
    let recorders = written("audited", now_ms);
    let run = |after_ms| {
        let samples = audit.begin(&recorders[0], now_ms + after_ms, |_| true);
        samples.iter().for_each(|sample| sample.found(&[entry(NEW), entry(OLD)]));
        names(&samples)
    };
    assert_eq!([0, 59_999, 60_000, 120_000].map(run), ["ad", "", "bd", "cd"]);
    audit.request();
    assert_eq!([120_000, 120_001].map(run), ["ad", ""]);
    assert!(recorders.iter().all(|recorder| !recorder.begin_write(now_ms + 120_001)));
    audit.request();
    assert_eq!(names(&audit.begin(&recorders[0], now_ms, |slot| slot == 2)), "c");
}

#[test]
fn a_lost_entry_makes_each_limit_of_its_store_due_once() {
    let (now_ms, audit) = (ratelimit_shared::now_ms(), Arc::new(Audit::default()));
    let (recorders, elsewhere) = (written("flushed", now_ms), written("intact", now_ms));
    let samples = audit.begin(&recorders[0], now_ms, |_| true);
    samples[0].found(&Vec::from_iter((1..=16).map(|limit| entry(&format!("{limit}/day")))));
    assert!(!recorders[0].begin_write(now_ms), "a full catalog drops entries");
    samples[0].found(&[entry(NEW)]);
    for recorder in &recorders {
        assert!(recorder.begin_write(now_ms));
        recorder.end_write(true, now_ms);
    }
    samples[1].found(&[]);
    assert!(recorders.iter().chain(&elsewhere).all(|recorder| !recorder.begin_write(now_ms)));
}

#[test]
fn a_failed_audit_is_repeated_after_a_growing_pause() {
    let (mut now_ms, audit) = (ratelimit_shared::now_ms(), Arc::new(Audit::default()));
    let recorders = written("failing", now_ms);
    let begin = |now_ms| audit.begin(&recorders[0], now_ms, |_| true);
    for pause_ms in (0..12).map(|failures| 60_000.min(100 << failures)) {
        let samples = begin(now_ms);
        samples[0].failed(now_ms);
        samples[1].found(&[entry(OLD)]);
        now_ms += pause_ms;
        assert!(begin(now_ms - 1).is_empty());
    }
}

#[test]
fn the_warning_has_the_repair_and_comes_once_for_a_name() {
    let recorder = open("once", NEW);
    assert_eq!((recorder.has_read(), recorder.take_warning()), (false, None));
    let expected = format!(
        "was used with \"{OLD}\" within the last day. Those counters and blocks do not apply to \"{NEW}\". \
         The store does not record which string is older. If this process has the newer one, keep them: \
         write shared(\"{OLD}\", ...).with_limits(\"{NEW}\")"
    );
    assert_eq!(warning(&recorder, &[(OLD, DAY_MS)]), Some(expected));
    assert_eq!((recorder.has_read(), recorder.take_warning()), (true, None));
    drop(recorder);
    assert_eq!(warning(&open("once", NEW), &[(OLD, 0)]), None);
    assert_eq!(warning(&open("once", "5/day"), &[(OLD, 0)]), None);
}

#[test]
fn no_string_is_recommended_unless_it_is_the_sole_entry() {
    let third = "300/minute; 10000/month";
    for (name, own, entries) in [
        ("restarted old worker", OLD, [(NEW, 0), (OLD, HOUR_MS)]),
        ("second new worker", NEW, [(NEW, 0), (OLD, HOUR_MS)]),
        ("second edit", third, [(NEW, 0), (OLD, HOUR_MS)]),
        ("second edit of a rare job", third, [(NEW, 0), (OLD, 2 * DAY_MS)]),
        ("other windows", OLD, [("5/hour", 0), (OLD, 0)]),
    ] {
        let text = warning(&open(name, own), &entries).unwrap();
        assert!(
            text.contains("does not record which string is older") && !text.contains("keep them"),
            "{name}: {text}"
        );
    }
}

#[test]
fn a_concurrency_limit_of_the_same_name_is_no_change_of_policies() {
    let leases = "sliding 99991/hour";
    assert_eq!(warning(&open("leases", leases), &[(OLD, 0)]), None);
    assert_eq!(warning(&open("leases", OLD), &[(leases, 0)]), None);
    assert!(warning(&open("leases", NEW), &[(leases, 0), (OLD, 0)]).unwrap().contains("keep them"));
}

#[test]
fn other_windows_get_no_view_as_advice() {
    let text = warning(&open("windows", "5/day"), &[("5/hour", 0)]).unwrap();
    assert!(text.contains("\"fixed 5/hour\"") && !text.contains("with_limits"), "{text}");
}

#[test]
fn short_unused_open_and_deliberate_policies_cause_no_warning() {
    assert_eq!(warning(&open("harmless", NEW), &[(NEW, 0), ("5/59m", 0), (OLD, DAY_MS + 1)]), None);
    let other = open("open", OLD);
    assert_eq!(warning(&open("open", NEW), &[(OLD, 0)]), None);
    drop(other);
    assert!(warning(&open("open", "5/day"), &[(OLD, 0)]).is_some());
    expect_several_policies("plans");
    assert_eq!(warning(&open("plans", NEW), &[(OLD, 0)]), None);
}

#[test]
fn the_repair_ends_the_warning_but_a_customers_plan_does_not_hide_it() {
    let (repaired, edited) = (open("repaired", OLD), open("edited", NEW));
    repaired.add_view(&policies(NEW));
    assert_eq!(warning(&repaired, &[(NEW, 0), (OLD, HOUR_MS)]), None);
    edited.add_view(&policies(OLD));
    assert!(warning(&edited, &[(OLD, 0)]).is_some());
}

proptest! {
    #[test]
    fn a_write_repairs_any_damage_under_any_name(
        name in "(?s).{1,8}|[0-9:\n]{1,8}",
        cut in 0..200usize,
        junk in prop::collection::vec(prop_oneof![any::<u8>(), prop::sample::select(b"0189 :\n/s".to_vec())], 0..40),
        now_ms in 0..1u64 << 52,
    ) {
        let intact = updated(&[], &name, &policies(OLD), NOW_MS).into_bytes();
        let (start, end) = intact.split_at(cut.min(intact.len()));
        for damaged in [[start, &junk].concat(), [start, &junk, end].concat()] {
            let _ = Catalog::parse(&damaged).map(|catalog| catalog.at(now_ms));
            let catalog = Catalog::parse(updated(&damaged, &name, &policies(NEW), now_ms).as_bytes()).unwrap();
            prop_assert_eq!(&catalog.name, &name);
            prop_assert_eq!(&catalog.entries[0], &Entry { policies: policies(NEW), last_used_ms: now_ms });
            prop_assert!(!end.is_empty() || catalog.entries[1].policies == policies(OLD));
        }
    }
}
