//! A call over several limiters: it takes the permits of all, or of none.

use super::call::{Call, Step, Work};
use super::error::CallError;
use super::member::Member;
use super::operation::{Operation, OwnedKey, Reply, validate_time};
use crate::algorithm::{Action, Stack, exceeds_limit, validate};
use crate::decimal::Decimal;
use crate::decision::{DecidedBy, Decision};
use crate::error::{Error, Field};
use crate::key::{AsKey, KeyRef};
use crate::limiter::validate_cost;
use crate::queue::{timed_out, timeout_ms};
use crate::sync::Movable;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;
use core::task::Waker;
use core::time::Duration;

type AllResult = Result<Decisions, CallError>;
type PartCall = Call<Result<Reply, CallError>>;

/// The result of a call over several limiters, such as [`check_all`](crate::check_all).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Decisions {
    /// The decision of each part, in the order of the parts. It is empty after a denial.
    pub decisions: Vec<Decision>,
    /// Of the parts that were denied, the decision with the longest wait.
    pub refusal: Option<Decision>,
    /// The index of the part that `refusal` belongs to.
    pub index: Option<usize>,
}

impl Decisions {
    /// Returns whether the permits of all parts were taken.
    #[must_use]
    pub const fn is_allowed(&self) -> bool {
        self.refusal.is_none()
    }
}

struct Part<M> {
    member: M,
    key: OwnedKey,
    cost: u32,
    /// What it has taken, and the caller has not received.
    grant: Option<Decision>,
}

/// The request that is in flight for a part.
#[derive(Clone, Copy)]
enum Stage {
    Take,
    RollBack,
    Peek,
}

/// A `check_all` or `consume_all` in progress.
pub struct All<M: Member> {
    parts: Vec<Part<M>>,
    at_ms: Option<u64>,
    /// For a call that waits: its timeout, and its end by the clock of the first part.
    timeout: Option<(u64, u64)>,
    /// The part whose queue it joins before it tries the others.
    waits_in: Option<usize>,
    refusal: Option<(usize, Decision)>,
    /// The next part to peek at after a denial.
    unseen: usize,
    call: Option<(usize, Stage, PartCall)>,
}

#[allow(private_bounds, reason = "it is Send where there are threads")]
impl<M: Member + Movable + 'static> All<M> {
    /// Returns a call that checks each part. It starts when it is first polled.
    pub fn start_check<'a>(parts: impl Iterator<Item = (M, KeyRef<'a>, u64)>, at_ms: Option<u64>) -> Call<AllResult> {
        Call::or_error(|| All::check(parts, at_ms).map(Call::running))
    }

    /// Returns a call that waits in the part that was denied, tries the others, and starts over if one of them is denied.
    pub fn start_consume<'a>(
        parts: impl Iterator<Item = (M, KeyRef<'a>, u64)>,
        timeout: Option<Duration>,
    ) -> Call<AllResult> {
        Call::or_error(|| {
            let (mut all, timeout_ms) = (All::check(parts, None)?, timeout_ms(timeout));
            if all.parts.iter().skip(1).any(|part| part.member.only_counts()) {
                return Err(CallError::Unsupported("a store that only counts calls cannot wait together with others"));
            }
            if let (Some(first), None) = (all.parts.first(), all.refusal) {
                all.timeout = Some((timeout_ms, first.member.time_ms().saturating_add(timeout_ms)));
                all.waits_in = Some(0);
            }
            Ok(Call::running(all))
        })
    }
}

impl<M: Member> All<M> {
    /// Validates all parts.
    pub(crate) fn check<'a>(
        given: impl Iterator<Item = (M, KeyRef<'a>, u64)>,
        at_ms: Option<u64>,
    ) -> Result<All<M>, CallError> {
        validate_time(at_ms)?;
        let (mut parts, mut refusal) = (Vec::<Part<M>>::new(), None);
        for (index, (member, key, cost)) in given.enumerate() {
            let (key, cost) = (OwnedKey::new(key), validate_cost(cost)?);
            if parts.iter().any(|part| part.key == key && part.member.shares_counts_with(&member)) {
                let part = String::from("part ") + Decimal::of(index as u64).as_str();
                let rule =
                    "of another limiter or key than the parts before it; write one part with the sum of the costs";
                return Err(Error::malformed_text(Field::Policies, &part, rule).into());
            }
            if parts.last().is_some_and(|part| part.member.only_counts()) || (member.only_counts() && cost != 1) {
                return Err(CallError::Unsupported(
                    "a store that only counts calls must be the last part, with cost 1",
                ));
            }
            if refusal.is_none() && member.policies().iter().any(|policy| policy.data().limit < cost.into()) {
                let (policies, now_ms) = (validate(member.policies())?, at_ms.unwrap_or_else(|| member.time_ms()));
                refusal = Some((index, exceeds_limit(&Stack::new(policies), Action::Take(cost), now_ms)));
            }
            parts.push(Part { member, key, cost, grant: None });
        }
        Ok(All { unseen: parts.len(), parts, at_ms, timeout: None, waits_in: None, refusal, call: None })
    }

    pub(crate) fn advance(&mut self, waker: &Waker) -> Result<AllResult, Step<AllResult>> {
        loop {
            if let Some((index, stage, call)) = &mut self.call {
                let (index, stage) = (*index, *stage);
                match call.poll(waker).answer()? {
                    Ok(reply) => self.receive(index, stage, reply),
                    Err(error) => return Ok(Err(error)),
                }
            }
            self.call = self.next_call();
            if self.call.is_none() {
                let decisions = self.parts.iter_mut().filter_map(|part| part.grant.take()).collect();
                let (index, refusal) = self.refusal.unzip();
                return Ok(Ok(Decisions { decisions, refusal, index }));
            }
        }
    }

    fn receive(&mut self, index: usize, stage: Stage, reply: Reply) {
        let Reply::Decision(decision) = reply else { return };
        match (stage, self.refusal) {
            (Stage::Take, _) if decision.is_allowed() => self.parts[index].grant = Some(decision),
            (Stage::Take, _) => self.deny(index, decision),
            // While the store is busy, a call that waits is only told to pause.
            (Stage::Peek, _) if self.waits() && decision.decided_by == DecidedBy::Nobody => {}
            (Stage::Peek, Some((_, known))) if decision.retry_after_ms > known.retry_after_ms => {
                self.refusal = Some((index, Decision { timed_out: known.timed_out, ..decision }));
            }
            (Stage::Peek | Stage::RollBack, _) => {}
        }
    }

    fn deny(&mut self, index: usize, mut decision: Decision) {
        if self.waits() {
            if !decision.timed_out && self.left_ms() > 0 {
                self.waits_in = Some(index);
                return;
            }
            decision = timed_out(decision);
        }
        (self.refusal, self.unseen) = (Some((index, decision)), index + 1);
    }

    fn next_call(&mut self) -> Option<(usize, Stage, PartCall)> {
        if (self.refusal.is_some() || self.waits_in.is_some())
            && let Some(roll_back) = self.roll_back_last()
        {
            return Some((0, Stage::RollBack, roll_back));
        }
        let (index, stage, joins_queue) = if self.refusal.is_some() {
            self.parts.get(self.unseen).filter(|part| !part.member.only_counts())?;
            self.unseen += 1;
            (self.unseen - 1, Stage::Peek, false)
        } else if let Some(index) = self.waits_in.take() {
            (index, Stage::Take, true)
        } else {
            (self.parts.iter().position(|part| part.grant.is_none())?, Stage::Take, false)
        };
        let Part { member, key, cost, .. } = &self.parts[index];
        let (key, cost, take, left_ms) = (key.as_key(), *cost, matches!(stage, Stage::Take), self.left_ms());
        let wait =
            |ms| member.wait(key, cost.into(), Some(Duration::from_millis(ms))).map(|it| it.map(Reply::Decision));
        let call = match self.timeout {
            // A wait of 0 is a check that locks nobody out.
            Some((0, _)) if take => wait(0),
            Some((0, _)) | None => member.start(Operation::Decide { key, cost, take }, self.at_ms),
            Some((_, u64::MAX)) if joins_queue => wait(u64::MAX),
            Some(_) if joins_queue && left_ms > 0 => wait(left_ms.unsigned_abs()),
            Some(_) => member.try_once(Operation::Decide { key, cost, take }, left_ms),
        };
        Some((index, stage, call))
    }

    fn roll_back_last(&mut self) -> Option<PartCall> {
        let left_ms = self.left_ms();
        let roll_back = |part: &mut Part<M>| {
            Some(part.member.roll_back(part.key.as_key(), part.grant.take()?, self.at_ms, left_ms))
        };
        self.parts.iter_mut().rev().find_map(roll_back)
    }

    fn waits(&self) -> bool {
        self.timeout.is_some_and(|(timeout_ms, _)| timeout_ms > 0)
    }

    /// Returns what remains of the timeout, as [`Member::try_once`] takes it.
    fn left_ms(&self) -> i64 {
        let ends_ms = self.timeout.filter(|_| self.waits()).and_then(|(_, ends_ms)| i64::try_from(ends_ms).ok());
        ends_ms.map_or(i64::MAX, |ends_ms| ends_ms.saturating_sub_unsigned(self.parts[0].member.time_ms()))
    }
}

impl<M: Member + Movable> Work<AllResult> for All<M> {
    fn poll(&mut self, waker: &Waker) -> Result<AllResult, Step<AllResult>> {
        self.advance(waker)
    }

    fn counted(&mut self, count: Result<u64, String>) {
        if let Some((_, _, call)) = &mut self.call {
            call.counted(count);
        }
    }
}

/// An error or a cancellation rolls the permits back. Those requests continue without a caller.
impl<M: Member> Drop for All<M> {
    fn drop(&mut self) {
        while self.roll_back_last().is_some() {}
    }
}

impl<M: Member> fmt::Debug for All<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("All")
    }
}
