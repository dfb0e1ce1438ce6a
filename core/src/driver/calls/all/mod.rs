//! A call over several limiters: it takes the permits of all, or of none.
//!
//! It takes the parts one after the other, and rolls them back after a denial.

mod waiting;

use crate::algorithm::{Action, Stack, exceeds_limit, validate};
use crate::decimal::Decimal;
use crate::decision::{DecidedBy, Decision};
use crate::driver::call::{Call, Sleep, Work};
use crate::driver::calls::member::{Member, ReplyCall};
use crate::driver::calls::wait::Wait;
use crate::driver::error::CallError;
use crate::driver::request::mode::Mode;
use crate::error::{Error, Field};
use crate::key::{AsKey, KeyRef, OwnedKey};
use crate::limiter::{Limiter, validate_cost};
use crate::operation::validate_time;
use crate::queue::{Hold, timed_out};
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt;
use core::ops::Deref;
use core::task::Waker;
use core::time::Duration;
use waiting::Waiter;

type AllResult = Result<Decisions, CallError>;

/// The result of a call over several limiters, such as [`check_all`](crate::check_all).
///
/// The compiler warns if it is dropped, because `?` does not stop at a denial:
///
/// ```compile_fail
/// #![deny(unused_must_use)]
/// # use ratelimit_core::{AsKey, Limiter, check_all};
/// let limiter: Limiter = "1/minute".parse().unwrap();
/// check_all(&[(&limiter, "ada".as_key(), 1)]).unwrap();
/// ```
#[must_use = "the call may have been denied; test `is_allowed()`"]
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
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

struct Part<L> {
    member: Member<L>,
    key: OwnedKey,
    cost: u32,
    /// What it has taken, and the caller has not received.
    grant: Option<Decision>,
    /// Marks its permits as provisional, from the request until they are denied, kept or rolled back.
    hold: Option<Hold>,
}

/// The request that is in flight for a part.
#[derive(Clone, Copy)]
enum Stage {
    Take,
    RollBack,
    Peek,
}

/// A `check_all` or `consume_all` in progress.
pub struct All<L: Deref<Target = Limiter> = Arc<Limiter>> {
    parts: Vec<Part<L>>,
    at_ms: Option<u64>,
    can_lock_out: bool,
    waiter: Option<Waiter>,
    refusal: Option<(usize, Decision)>,
    is_rolling_back: bool,
    /// The next part to peek at after a denial.
    unseen: usize,
    call: Option<(usize, Stage, ReplyCall)>,
    /// The wait for a part. It advances once the other parts are rolled back.
    wait: Option<(usize, Wait)>,
}

impl All {
    /// Returns a call that checks each part. It starts when it is first polled.
    pub fn start_check<'a>(
        parts: impl Iterator<Item = (Member, KeyRef<'a>, u64)>,
        at_ms: Option<u64>,
    ) -> Call<AllResult> {
        Call::or_error(|| All::check(parts, at_ms).map(Call::running))
    }

    /// Returns a call that waits until all parts are allowed. It starts when it is first polled.
    pub fn start_consume<'a>(
        parts: impl Iterator<Item = (Member, KeyRef<'a>, u64)>,
        timeout: Option<Duration>,
    ) -> Call<AllResult> {
        Call::or_error(|| All::check(parts, None)?.with_timeout(timeout).map(Call::running))
    }
}

impl<L: Deref<Target = Limiter>> All<L> {
    /// Validates all parts.
    pub(crate) fn check<'a>(
        given: impl Iterator<Item = (Member<L>, KeyRef<'a>, u64)>,
        at_ms: Option<u64>,
    ) -> Result<All<L>, CallError> {
        validate_time(at_ms)?;
        let (mut parts, mut refusal) = (Vec::<Part<L>>::new(), None);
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
            if refusal.is_none() && member.exceeds_limit(cost) {
                let (policies, now_ms) = (validate(member.policies())?, at_ms.unwrap_or_else(|| member.time_ms()));
                refusal = Some((index, exceeds_limit(&Stack::new(policies), Action::Take(cost), now_ms)));
            }
            parts.push(Part { member, key, cost, grant: None, hold: None });
        }
        Ok(All {
            unseen: parts.len(),
            parts,
            at_ms,
            can_lock_out: true,
            waiter: None,
            refusal,
            is_rolling_back: false,
            call: None,
            wait: None,
        })
    }

    pub(crate) fn advance(&mut self, waker: &Waker) -> Result<AllResult, Sleep> {
        loop {
            let result = if self.call.is_some() { self.advance_call(waker)? } else { self.advance_wait(waker)? };
            if let Err(error) = result {
                return Ok(Err(error));
            }
            self.call = self.next_call();
            if self.call.is_none() && self.wait.is_none() {
                for Part { member, key, hold, .. } in &mut self.parts {
                    if let Some(for_ms) = hold.take().and_then(Hold::keep) {
                        member.lock_out(key.as_key(), for_ms, self.at_ms);
                    }
                }
                let decisions = self.parts.iter_mut().filter_map(|part| part.grant.take()).collect();
                let (index, refusal) = self.refusal.unzip();
                return Ok(Ok(Decisions { decisions, refusal, index }));
            }
        }
    }

    fn advance_call(&mut self, waker: &Waker) -> Result<Result<(), CallError>, Sleep> {
        let Some((index, stage, call)) = &mut self.call else { return Ok(Ok(())) };
        let (index, stage, step) = (*index, *stage, call.poll(waker));
        if call.is_denied() {
            // Before its lockout, a denied check waits for all holds on its key. Two such checks must not wait for each other.
            self.parts[index].hold = None;
            self.give_up_grants();
        }
        let reply = step.into_result()?;
        self.call = None;
        Ok(reply.map(|reply| match stage {
            Stage::Take => self.receive_take(index, reply.decision()),
            Stage::Peek => self.receive_peek(index, reply.decision()),
            Stage::RollBack => self.parts[index].hold = None,
        }))
    }

    fn receive_take(&mut self, index: usize, decision: Decision) {
        let is_provisional = self.is_provisional(index);
        let part = &mut self.parts[index];
        if decision.is_allowed() {
            part.grant = Some(decision);
            if is_provisional && part.hold.is_none() {
                part.hold = Some(part.member.queue().hold(part.key.as_key()));
            }
            return;
        }
        part.hold = None;
        if self.waiter.is_some() && !decision.timed_out && self.left_ms() > 0 {
            return self.wait_after(index, &decision);
        }
        self.give_up_grants();
        let decision = if self.waiter.is_some() { timed_out(decision) } else { decision };
        (self.refusal, self.unseen) = (Some((index, decision)), index + 1);
    }

    fn receive_peek(&mut self, index: usize, decision: Decision) {
        // While the store is busy, a call that waits is only told to pause.
        let is_pause = self.waiter.is_some() && decision.decided_by == DecidedBy::Nobody;
        if let Some((_, known)) = self.refusal.filter(|(_, known)| decision.retry_after_ms > known.retry_after_ms)
            && !is_pause
        {
            self.refusal = Some((index, Decision { timed_out: known.timed_out, ..decision }));
        }
    }

    /// Starts the next request. Returns `None` if the call is complete, or has to wait for a part.
    fn next_call(&mut self) -> Option<(usize, Stage, ReplyCall)> {
        if self.refusal.is_none() && self.wait.is_none() {
            let index = self.parts.iter().position(|part| part.grant.is_none())?;
            match self.claimed_part() {
                Some(claimed) => self.wait_in(claimed),
                None if self.waiter.is_none() && !self.can_lock_out => self.wait_in(index),
                None => return Some((index, Stage::Take, self.decide(index, true))),
            }
        }
        if self.is_rolling_back {
            if let Some((index, roll_back)) = self.roll_back_last() {
                return Some((index, Stage::RollBack, roll_back));
            }
            self.is_rolling_back = false;
        }
        let index = self.unseen;
        if self.refusal.is_none() || self.parts.get(index)?.member.only_counts() {
            return None;
        }
        self.unseen += 1;
        Some((index, Stage::Peek, self.decide(index, false)))
    }

    fn decide(&mut self, index: usize, take: bool) -> ReplyCall {
        let mode = if self.waiter.is_some() { Mode::Waiting { left_ms: self.left_ms() } } else { Mode::Immediate };
        let needs_hold = take && self.parts[index].member.remote().is_some() && self.is_provisional(index);
        let Part { member, key, cost, hold, .. } = &mut self.parts[index];
        *hold = needs_hold.then(|| member.queue().hold(key.as_key()));
        member.decide(key.as_key(), *cost, take, self.at_ms, mode)
    }

    /// Returns whether a grant of this part could be rolled back a round trip later.
    fn is_provisional(&self, index: usize) -> bool {
        let is_missing =
            |(other, part): (usize, &Part<L>)| other != index && (self.is_rolling_back || part.grant.is_none());
        self.parts.iter().enumerate().any(is_missing) && self.parts.iter().any(|part| part.member.remote().is_some())
    }

    fn give_up_grants(&mut self) {
        self.is_rolling_back = self.parts.iter().any(|part| part.grant.is_some());
        self.parts.iter_mut().filter_map(|part| part.hold.as_mut()).for_each(Hold::will_return);
    }

    fn roll_back_last(&mut self) -> Option<(usize, ReplyCall)> {
        let (index, left_ms) = (self.parts.iter().rposition(|part| part.grant.is_some())?, self.left_ms());
        let Part { member, key, grant, .. } = &mut self.parts[index];
        Some((index, member.roll_back(key.as_key(), grant.take()?, self.at_ms, left_ms)))
    }
}

impl Work<AllResult> for All {
    fn poll(&mut self, waker: &Waker) -> Result<AllResult, Sleep> {
        self.advance(waker).inspect_err(|_| self.note_poll(waker))
    }

    #[cfg(feature = "std")]
    fn set_passing(&mut self, can_pass: bool) {
        if let Some(waiter) = &mut self.waiter {
            waiter.can_pass = can_pass;
        }
        if let Some((_, wait)) = &mut self.wait {
            wait.caller.set_passing(can_pass);
        }
    }
}

/// An error or a cancellation rolls the permits back. Those requests continue without a caller.
impl<L: Deref<Target = Limiter>> Drop for All<L> {
    fn drop(&mut self) {
        if let Some((index, mut wait)) = self.wait.take() {
            wait.hold.iter_mut().for_each(Hold::will_return);
            wait.leave(&self.parts[index].member);
        }
        self.give_up_grants();
        while self.roll_back_last().is_some() {}
    }
}

impl<L: Deref<Target = Limiter>> fmt::Debug for All<L> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("All")
    }
}
