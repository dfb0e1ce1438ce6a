//! The sum of the shares of all processes, as a record that core decides over.
//!
//! `docs/internals/saved-format.md` describes the record. Its numbers are those of postcard, so postcard writes
//! and reads them.

use super::rule::Rule;
use super::share::Share;

/// The record version that core writes.
const VERSION: u8 = 2;
/// The caps on a window's permits and on a bucket's deficit in units.
const MAX_PERMITS: u64 = u32::MAX as u64;
pub(crate) const MAX_UNITS: u64 = 1 << 52;

/// A decoded record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Sum {
    /// Time of the last permit, or the end of a block.
    pub(crate) clock_ms: u64,
    pub(crate) is_blocked: bool,
    pub(crate) states: Vec<Summed>,
}

/// The state of a policy in a record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Summed {
    /// Permits in the window of the clock, or a bucket's deficit in units at that time.
    Number(u64),
    /// Times and permits, oldest first.
    Log(Vec<(u64, u32)>),
}

impl Summed {
    /// Returns the number that a call at this time has added to.
    pub(crate) fn at(&self, rule: Rule, at_ms: u64) -> u64 {
        match self {
            Summed::Number(number) => *number,
            Summed::Log(grants) => {
                let time_ms = rule.grant_time_ms(at_ms);
                grants.iter().find(|(time, _)| *time == time_ms).map_or(0, |(_, permits)| (*permits).into())
            }
        }
    }
}

/// Adds the shares of a key. The result can be above the limit.
pub(crate) fn sum(rules: &[Rule], shares: &[&Share]) -> Vec<u8> {
    let is_blocked = shares.iter().any(|share| share.blocked_until_ms().is_some());
    let clock = clock_ms(shares);
    let states = rules.iter().enumerate().map(|(index, rule)| match *rule {
        Rule::Window(window) => {
            let bounds_ms = window.bounds_ms(clock);
            let in_window = shares.iter().filter(|share| bounds_ms.contains(&share.clock_ms));
            let permits = in_window.fold(0, |sum: u64, share| sum.saturating_add(share.count(index)));
            Summed::Number(permits.min(MAX_PERMITS))
        }
        Rule::Bucket { refill, .. } => Summed::Number(missing(shares, index, refill, clock).min(MAX_UNITS)),
        Rule::Log(window) => Summed::Log(merge(shares, index, clock, window.span_ms())),
    });
    // A permit after the end of a block does not end it here: it may come from a leader whose clock is ahead.
    write(&Sum { clock_ms: clock, is_blocked, states: states.collect() })
}

/// Returns the time of a key: that of its last permit, or the end of its block.
pub(crate) fn clock_ms(shares: &[&Share]) -> u64 {
    let latest_ms = |share: &&Share| share.clock_ms.max(share.blocked_until_ms().unwrap_or(0));
    shares.iter().map(latest_ms).max().unwrap_or(0)
}

/// Returns a bucket's deficit in units at `now`.
///
/// The deficit is what was taken minus what was refilled since the bucket was last full. Processes that were
/// partitioned disagree on when that was. The largest result accounts for everything taken.
pub(crate) fn missing(shares: &[&Share], policy: usize, refill: u64, now: u64) -> u64 {
    let mut taken: Vec<_> = shares.iter().flat_map(|share| share.taken(policy)).copied().collect();
    taken.sort_unstable();
    let (mut most, mut since) = (0, 0_u64);
    for (full_at, units) in taken.into_iter().rev() {
        since = since.saturating_add(units);
        most = most.max(since.saturating_sub(now.saturating_sub(full_at).saturating_mul(refill)));
    }
    most
}

/// Returns the latest time at which a bucket was full, as far as the shares show it.
pub(crate) fn last_full(shares: &[&Share], policy: usize) -> u64 {
    let last = shares.iter().filter_map(|share| share.taken(policy).last());
    last.map(|(full_at, _)| *full_at).max().unwrap_or(0)
}

/// Returns the newest permits of a sliding window, as many as a record holds.
fn merge(shares: &[&Share], policy: usize, now: u64, span_ms: u64) -> Vec<(u64, u32)> {
    let grants = shares.iter().flat_map(|share| share.grants(policy)).copied();
    let mut all: Vec<_> = grants.filter(|(time, _)| time + span_ms > now).collect();
    all.sort_unstable();
    let (mut merged, mut room) = (Vec::<(u64, u32)>::new(), MAX_PERMITS);
    for (time, permits) in all.into_iter().rev() {
        let permits = u64::from(permits).min(room);
        room -= permits;
        let permits = u32::try_from(permits).unwrap_or(u32::MAX);
        match merged.last_mut() {
            _ if permits == 0 => {}
            Some((last, sum)) if *last == time => *sum += permits,
            _ => merged.push((time, permits)),
        }
    }
    merged.reverse();
    merged
}

fn write(sum: &Sum) -> Vec<u8> {
    let mut record = vec![VERSION];
    let mut number = |number: u64| {
        let mut buffer = [0; 10];
        // Ten bytes are enough for any number.
        record.extend_from_slice(postcard::to_slice(&number, &mut buffer).unwrap_or_default());
    };
    number(sum.clock_ms);
    number(sum.is_blocked.into());
    for state in &sum.states {
        match state {
            Summed::Number(value) => number(*value),
            Summed::Log(grants) => {
                number(grants.len() as u64);
                let mut last = 0;
                for &(time, permits) in grants {
                    number(time - last);
                    number(permits.into());
                    last = time;
                }
            }
        }
    }
    record
}

/// Reads a record that core or `sum` wrote. An empty one is a new key.
pub(crate) fn read(rules: &[Rule], record: &[u8]) -> Sum {
    let mut rest = record.get(1..).unwrap_or_default();
    let mut number = || match postcard::take_from_bytes::<u64>(rest) {
        Ok((number, after)) => {
            rest = after;
            number
        }
        Err(_) => 0,
    };
    let clock_ms = number();
    let is_blocked = number() == 1;
    let mut state = |rule: &Rule| {
        let first = number();
        let mut time = 0;
        let mut grant = |_| {
            time += number();
            (time, u32::try_from(number()).unwrap_or(u32::MAX))
        };
        match rule {
            Rule::Log { .. } => Summed::Log((0..first).map(&mut grant).collect()),
            Rule::Bucket { .. } | Rule::Window { .. } => Summed::Number(first),
        }
    };
    Sum { clock_ms, is_blocked, states: rules.iter().map(&mut state).collect() }
}
