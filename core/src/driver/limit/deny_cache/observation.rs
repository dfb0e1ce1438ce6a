//! The rules that update a key's cached denial and blocks from the result of a request.
//!
//! Results arrive in any order, so the rules compare sequence numbers, which are logical times. `ticket.number` is the
//! start of the request: an event with a greater number happened while the request was in flight.

use super::denial::{CachedDenial, StoreClock};
use super::table::{Block, Entry};
use super::unconfirmed::UnconfirmedBlocks;
use super::{BlockChange, Ticket};
use crate::algorithm::Amendment;
use crate::decision::{Decision, Kind};
use crate::key::KeyRef;
use crate::operation::{Operation, Reply};

/// The result of one request.
pub(super) struct Observation<'a> {
    pub(super) ticket: &'a Ticket,
    pub(super) operation: Operation<KeyRef<'a>>,
    /// `None` if the request has failed.
    pub(super) reply: Option<&'a Reply>,
    /// The sequence number at which the result is observed.
    pub(super) sequence: u64,
    pub(super) now_ms: u64,
    pub(super) clock: StoreClock,
}

impl Observation<'_> {
    fn decision(&self) -> Option<&Decision> {
        if let Some(Reply::Decision(decision)) = self.reply { Some(decision) } else { None }
    }

    /// Caches, weakens or removes the key's denial. Without `has_room`, a denial is only cached in place of an older one.
    pub(super) fn update_denial(&self, entry: &mut Entry, has_room: bool) {
        let Observation { ticket, sequence, .. } = *self;
        let is_newer = entry.denial.as_ref().is_none_or(|denial| denial.number < ticket.number);
        let may_cache =
            is_newer && ticket.caches_denial && !entry.has_gained_since(ticket) && (has_room || entry.denial.is_some());
        match (ticket.to_send(self.operation), self.reply) {
            (Operation::Decide { take: true, .. }, Some(Reply::Decision(decision)))
                if decision.kind == Kind::Denied =>
            {
                if may_cache {
                    let is_repeatable = entry.taken_seq < ticket.number;
                    entry.denial = Some(CachedDenial::new(decision, ticket, is_repeatable, self.clock, self.now_ms));
                }
            }
            (Operation::Decide { take: true, .. }, Some(_)) => {
                if is_newer {
                    entry.denial = None;
                }
                entry.note_taken(sequence);
                entry.note_refilled(ticket.limits.refills, sequence);
            }
            // A read can find permits that the denial lacked, because another process may have refunded some.
            (Operation::Decide { take: false, .. } | Operation::Remaining(_), reply) => {
                if is_newer
                    && let Some(denial) = &mut entry.denial
                    && let Some(reply) = reply
                    && denial.is_refuted(ticket, reply, self.now_ms)
                {
                    entry.denial = None;
                }
            }
            // Without a reply, the permits have returned or will be resent. The fallback must not repeat the denial either.
            (
                Operation::Refund { .. }
                | Operation::Release { .. }
                | Operation::Amend { amendment: Amendment { permits: ..0, .. }, .. },
                _,
            ) => {
                entry.denial = None;
                entry.returned_seq = sequence;
            }
            (Operation::Reset(_), _) => entry.end_reset(ticket.number, sequence),
            // A charge or a block changes the key, and a write without a reply may have done so. The denial can no longer
            // be repeated, but stays cached for the local fallback.
            (_, reply) => {
                entry.note_taken(sequence);
                if reply.is_some() {
                    entry.note_refilled(ticket.limits.refills, sequence);
                }
            }
        }
        if may_cache && let Some(decision) = self.denial_for_fallback() {
            let is_redundant = entry.denial.as_ref().is_some_and(|denial| denial.covers(&decision, self.now_ms));
            if !is_redundant {
                entry.denial = Some(CachedDenial::new(&decision, ticket, false, self.clock, self.now_ms));
            }
        }
    }

    /// Returns the denial of a peek, or the one that a check would get after a charge that has used the last permit.
    fn denial_for_fallback(&self) -> Option<Decision> {
        let decision = *self.decision()?;
        match self.operation {
            Operation::Decide { take: false, .. } if decision.kind == Kind::Denied => Some(decision),
            Operation::Charge { .. } if decision.is_allowed() && decision.remaining == 0 => Some(Decision {
                kind: Kind::Denied,
                cost: 1,
                retry_after_ms: Some(decision.reset_after_ms),
                ..decision
            }),
            _ => None,
        }
    }

    /// Updates the key's block, and its *unconfirmed* block: one whose request has failed, and which must be resent.
    ///
    /// Without `has_room`, a block that the store reports is only cached if the key already has one.
    pub(super) fn update_blocks(
        &self,
        entry: &mut Entry,
        has_room: bool,
        unconfirmed: &mut UnconfirmedBlocks,
    ) -> BlockChange {
        let Observation { ticket, sequence, now_ms, .. } = *self;
        let blocked = self.decision().filter(|decision| decision.blocked);
        let mut made_until_ms = None;
        if let Operation::Block { key, for_ms } = self.operation {
            let until_ms = ticket.sent_ms + for_ms;
            made_until_ms = Some(until_ms);
            // A reset that started after this request cancels the block.
            if ticket.number < entry.reset_began_seq {
                return BlockChange::None;
            }
            if let Some(lockout) = &mut entry.lockout
                && lockout.until_ms <= until_ms
            {
                lockout.result_seq.get_or_insert(sequence);
            }
            if blocked.is_some() {
                // An unconfirmed block that ends later than this one must still be resent.
                if entry.unconfirmed_until_ms.is_some_and(|wanted_ms| wanted_ms <= until_ms) {
                    entry.unconfirmed_until_ms = None;
                    unconfirmed.remove(&entry.id);
                }
            } else if self.reply.is_none() && ticket.has_fallback {
                let will_resend = entry.unconfirmed_until_ms.is_some() || unconfirmed.push(entry.id, key);
                if will_resend && entry.unconfirmed_until_ms < Some(until_ms) {
                    entry.unconfirmed_until_ms = Some(until_ms);
                    entry.unconfirmed_limits = ticket.limits;
                }
                return BlockChange::Missed { for_ms: until_ms.saturating_sub(now_ms).max(1), will_resend };
            }
        }
        if let Some(decision) = blocked {
            let is_valid = made_until_ms.is_some() || (ticket.is_tracked && entry.reset_seq < ticket.number);
            if is_valid && (has_room || entry.block.is_some()) {
                let known = entry.block.unwrap_or_default();
                entry.block = Some(Block {
                    until_ms: self
                        .clock
                        .latest_end_ms(decision, now_ms)
                        .max(known.until_ms)
                        .max(made_until_ms.unwrap_or(0)),
                    seen_seq: sequence,
                    made_seq: if made_until_ms.is_some() { known.made_seq.max(ticket.number) } else { known.made_seq },
                });
            }
            return BlockChange::None;
        }
        // A reply without a block lifts the cached one, but only if the request started after that block was last seen.
        let has_permits = matches!((self.operation, self.reply), (Operation::Remaining(_), Some(Reply::Count(1..))));
        if (self.decision().is_some() || has_permits)
            && entry.block.take_if(|block| block.seen_seq < ticket.number).is_some()
        {
            entry.denial.take_if(|denial| denial.is_block());
            if entry.unconfirmed_until_ms.is_none() {
                return BlockChange::Lifted;
            }
        }
        BlockChange::None
    }
}
