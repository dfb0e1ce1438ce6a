//! Detects a log whose formats cover the same time, as when a proxy and its application both log each request.
//!
//! The order of the lines says nothing, because `docker compose logs` can print one container after the other. The first
//! and the last time of a format are not enough either, because one stray line can move them. So each format's requests
//! are also counted in slots of time.

use crate::replay::log::Format;
use crate::replay::reading::parser::Request;
use std::collections::BTreeMap;

/// The most slots that a format keeps. Beyond that, its slots become twice as long.
const MAX_SLOTS: usize = 32;
/// The shortest slot, because many logs have only whole seconds.
const SECOND_MS: u64 = 1000;
/// A format also covers a gap between its slots, if the other format has at most this many slots there. One server can
/// log the start of a slow request and the other its end, so in a quiet log their slots alternate.
const MAX_SLOTS_IN_GAP: usize = 2;

/// The number of requests in each slot that has any, by the slot's start in milliseconds.
type Slots = BTreeMap<u64, u64>;

/// The formats of a log's counted requests, in the order in which they first appear.
#[derive(Debug, Default)]
pub(crate) struct FormatMix {
    formats: Vec<FormatUse>,
}

/// How many requests a format has, and when.
#[derive(Debug)]
struct FormatUse {
    format: Format,
    first_second: u64,
    last_second: u64,
    slot_ms: u64,
    slots: Slots,
}

impl FormatMix {
    /// Counts requests. Their timestamps are used, because a slow request can start long before a change of format.
    pub(crate) fn add(&mut self, mut requests: &[Request]) {
        while let [first, others @ ..] = requests {
            let used = self.of(first.format);
            // Most requests are in the slot of the one before, so they are counted together.
            let start_ms = slot_start_ms(first.written_ms, used.slot_ms);
            // An earlier time wraps around, so one comparison per request is enough.
            let is_in_slot = |time_ms: u64| time_ms.wrapping_sub(start_ms) < used.slot_ms;
            let is_alike = |other: &&Request| other.format == first.format && is_in_slot(other.written_ms);
            let count = 1 + others.iter().take_while(is_alike).count();
            used.extend_to(first.written_ms);
            used.extend_to(requests[count - 1].written_ms);
            used.add_to_slot(start_ms, count as u64);
            requests = &requests[count..];
        }
    }

    /// Returns the entry of a format, which is added if it is new.
    fn of(&mut self, format: Format) -> &mut FormatUse {
        let at = self.formats.iter().position(|used| used.format.is_read_like(format)).unwrap_or(self.formats.len());
        if at == self.formats.len() {
            self.formats.push(FormatUse::new(format));
        }
        &mut self.formats[at]
    }

    /// Returns each format with its number of requests.
    pub(crate) fn requests(&self) -> impl Iterator<Item = (Format, u64)> {
        self.formats.iter().map(|used| (used.format, used.slots.values().sum()))
    }

    /// Returns whether two formats cover mostly the same time.
    pub(crate) fn has_overlap(&self) -> bool {
        let mut formats = self.formats.iter().enumerate();
        formats.any(|(at, one)| self.formats[..at].iter().any(|other| one.overlaps(other)))
    }
}

impl FormatUse {
    fn new(format: Format) -> FormatUse {
        FormatUse { format, first_second: u64::MAX, last_second: 0, slot_ms: SECOND_MS, slots: Slots::new() }
    }

    fn extend_to(&mut self, time_ms: u64) {
        self.first_second = self.first_second.min(time_ms / SECOND_MS);
        self.last_second = self.last_second.max(time_ms / SECOND_MS);
    }

    fn add_to_slot(&mut self, start_ms: u64, requests: u64) {
        *self.slots.entry(start_ms).or_default() += requests;
        while self.slots.len() > MAX_SLOTS {
            self.slot_ms *= 2;
            self.slots = self.slots_with_length(self.slot_ms);
        }
    }

    /// Returns the slots as they would be with this length, which must be a multiple of theirs.
    fn slots_with_length(&self, slot_ms: u64) -> Slots {
        let mut slots = Slots::new();
        for (&start_ms, requests) in &self.slots {
            *slots.entry(slot_start_ms(start_ms, slot_ms)).or_default() += requests;
        }
        slots
    }

    /// Returns whether each of two formats covers most of the other's requests.
    fn overlaps(&self, other: &FormatUse) -> bool {
        // If the format changes during a flood, one long slot can have most requests of both.
        if self.precedes_or_follows(other) {
            return false;
        }
        let slot_ms = self.slot_ms.max(other.slot_ms);
        let (own, others) = (self.slots_with_length(slot_ms), other.slots_with_length(slot_ms));
        covers_most(&own, &others) && covers_most(&others, &own)
    }

    /// Returns whether one format follows the other: they share at most half of the shorter one's seconds.
    fn precedes_or_follows(&self, other: &FormatUse) -> bool {
        let seconds = |first: u64, last: u64| (last + 1).saturating_sub(first);
        let shared = seconds(self.first_second.max(other.first_second), self.last_second.min(other.last_second));
        let shorter = seconds(self.first_second, self.last_second).min(seconds(other.first_second, other.last_second));
        shared * 2 <= shorter
    }
}

fn slot_start_ms(time_ms: u64, slot_ms: u64) -> u64 {
    time_ms - time_ms % slot_ms
}

/// Returns whether one format's slots cover more than half of another's requests.
fn covers_most(own: &Slots, others: &Slots) -> bool {
    let mut covered: u64 = own.keys().filter_map(|start_ms| others.get(start_ms)).sum();
    for (&before_ms, &after_ms) in own.keys().zip(own.keys().skip(1)) {
        let in_gap: Vec<u64> = others.range(before_ms + 1..after_ms).map(|(_, &requests)| requests).collect();
        if in_gap.len() <= MAX_SLOTS_IN_GAP {
            covered += in_gap.iter().sum::<u64>();
        }
    }
    covered * 2 > others.values().sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn memory_does_not_grow_with_the_log() {
        let mut used = FormatUse::new(Format::Combined);
        for minute in 0..10_000 {
            used.add_to_slot(slot_start_ms(minute * 60_000, used.slot_ms), 1);
        }
        assert!(used.slots.len() <= MAX_SLOTS);
    }
}
