//! A record while it is used.

use super::Records;
use crate::algorithm::{Algorithm, Call, GrantList, Log, Upto4, decide, exceeds_limit};
use crate::decision::Decision;
use crate::policy::Policy;
use crate::record::{Reader, read_clock, read_state, write_grants, write_number};
use core::fmt;

/// The format that is written. It is the first byte of each record.
const VERSION: u8 = 1;

/// The state of one key, with its logs in lists that the store chooses. Nothing but these lists allocates.
///
/// It is no part of the released interface. Times and costs must be in range.
pub struct Unpacked<'a, G: GrantList> {
    policies: &'a [Policy],
    algorithm: Upto4<G>,
    clock: u64,
    states: <Upto4<G> as Algorithm>::State,
}

impl<'a, G: GrantList> Unpacked<'a, G> {
    /// Returns the state of a new key.
    #[inline]
    pub fn new(records: &'a Records) -> Unpacked<'a, G> {
        let algorithm = records.algorithm.with_list();
        Unpacked { policies: &records.policies, states: algorithm.new_state(), algorithm, clock: 0 }
    }

    /// Reads a record; nothing if it is damaged. Its grants follow those that the logs have already. Later times than
    /// `until_ms` become `until_ms`.
    pub fn read(&mut self, record: &[u8], until_ms: u64) -> Option<()> {
        let mut from = Reader(record.strip_prefix(&[VERSION])?);
        let clock = read_clock(&mut from)?;
        for (policy, ((number,), log)) in self.policies.iter().zip(self.states.iter_mut().flatten()) {
            *number = read_state(&mut from, policy, clock, |time, permits| log.add(time.min(until_ms), permits))?;
        }
        self.clock = clock.min(until_ms);
        from.0.is_empty().then_some(())
    }

    /// Passes on each byte of the record.
    pub fn write(&self, mut to: impl FnMut(u8)) {
        to(VERSION);
        write_number(&mut to, self.clock);
        for (policy, ((number,), log)) in self.policies.iter().zip(self.states.iter().flatten()) {
            match policy {
                Policy::SlidingWindow { .. } => write_grants(&mut to, log.in_record()),
                Policy::FixedWindow { .. } | Policy::TokenBucket { .. } => write_number(&mut to, *number),
            }
        }
    }

    /// Returns the log of each sliding window.
    pub fn logs(&mut self) -> impl Iterator<Item = &mut Log<G>> {
        let states = self.policies.iter().zip(self.states.iter_mut().flatten());
        states.filter(|(policy, _)| matches!(policy, Policy::SlidingWindow { .. })).map(|(_, (_, log))| log)
    }

    /// Returns the time of the last allowed call.
    pub fn clock(&self) -> u64 {
        self.clock
    }

    /// See [`Records::decide`].
    pub fn decide(&mut self, now_ms: u64, cost: u32, take: bool) -> Decision {
        if cost > self.algorithm.max_cost() {
            return exceeds_limit(&self.algorithm, cost, now_ms);
        }
        let call = self.call(now_ms, cost);
        let decision = decide(&self.algorithm, &mut self.states, call, take, now_ms);
        if take && decision.is_allowed() {
            self.clock = call.now;
        }
        decision
    }

    /// See [`Records::refund`].
    pub fn refund(&mut self, decision: &Decision, now_ms: u64) -> u32 {
        if !decision.is_allowed() || decision.cost > self.algorithm.max_cost() {
            return 0;
        }
        let call = self.call(now_ms, decision.cost);
        self.algorithm.refund(&mut self.states, call, decision.at_ms)
    }

    /// See [`Records::ends_at`].
    pub fn ends_at(&self) -> u64 {
        self.algorithm.ends_at(&self.states, self.clock).max(self.clock)
    }

    fn call(&self, now_ms: u64, cost: u32) -> Call {
        Call { clock: self.clock, now: now_ms.max(self.clock), cost }
    }
}

impl<G: GrantList> fmt::Debug for Unpacked<'_, G> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Unpacked").field("clock", &self.clock).finish_non_exhaustive()
    }
}
