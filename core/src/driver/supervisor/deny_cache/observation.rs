//! What the result of a request teaches about its key.

use super::denial::{CachedDenial, StoreClock};
use super::table::{Block, Entry};
use super::unconfirmed::UnconfirmedBlocks;
use super::{BlockChange, Ticket};
use crate::decision::{Decision, Kind};
use crate::key::KeyRef;
use crate::operation::{Operation, Reply};

/// The result of one request.
pub(super) struct Observation<'a> {
    pub(super) ticket: &'a Ticket,
    pub(super) operation: Operation<KeyRef<'a>>,
    pub(super) reply: Option<&'a Reply>,
    pub(super) sequence: u64,
    pub(super) now_ms: u64,
    pub(super) clock: StoreClock,
}

impl Observation<'_> {
    fn decision(&self) -> Option<&Decision> {
        if let Some(Reply::Decision(decision)) = self.reply { Some(decision) } else { None }
    }

    pub(super) fn update_denial(&self, entry: &mut Entry, has_room: bool) {
        let Observation { ticket, sequence, .. } = *self;
        let is_newer = entry.denial.as_ref().is_none_or(|denial| denial.number < ticket.number);
        match (ticket.to_send(self.operation), self.reply) {
            (Operation::Decide { take: true, .. }, Some(Reply::Decision(decision)))
                if decision.kind == Kind::Denied =>
            {
                let is_valid = is_newer && ticket.caches_denial && entry.returned < ticket.number;
                if is_valid && (has_room || entry.denial.is_some()) {
                    let is_exact = entry.taken < ticket.number;
                    entry.denial = Some(CachedDenial::new(decision, ticket, is_exact, self.clock, self.now_ms));
                }
            }
            (Operation::Decide { take: true, .. }, Some(_)) => {
                entry.denial.take_if(|_| is_newer);
                entry.note_taken(sequence);
            }
            // If a read finds permits that were missing, another process has returned some.
            (Operation::Decide { take: false, .. } | Operation::Remaining(_), reply) => {
                entry
                    .denial
                    .take_if(|denial| is_newer && reply.is_some_and(|it| denial.is_refuted(ticket, it, self.now_ms)));
            }
            (Operation::Refund { .. } | Operation::Release { .. }, Some(_)) => {
                (entry.denial, entry.returned) = (None, sequence)
            }
            (Operation::Reset(_), _) => entry.end_reset(ticket.number, sequence),
            // A write without a reply may have happened. The denial can no longer be repeated, but stays for the fallback.
            _ => entry.note_taken(sequence),
        }
    }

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
            let until_ms = *made_until_ms.insert(ticket.sent_ms + for_ms);
            if ticket.number < entry.reset_began {
                return BlockChange::None;
            }
            if let Some(lockout) = entry.lockout.as_mut().filter(|lockout| lockout.until_ms <= until_ms) {
                lockout.settled.get_or_insert(sequence);
            }
            if blocked.is_some() {
                entry
                    .unconfirmed_until_ms
                    .take_if(|wanted_ms| *wanted_ms <= until_ms)
                    .inspect(|_| unconfirmed.remove(&entry.id));
            } else if self.reply.is_none() && ticket.has_fallback {
                let will_resend = entry.unconfirmed_until_ms.is_some() || unconfirmed.push(entry.id, key);
                entry.unconfirmed_until_ms = entry.unconfirmed_until_ms.max(will_resend.then_some(until_ms));
                return BlockChange::Missed { for_ms: until_ms.saturating_sub(now_ms).max(1), will_resend };
            }
        }
        if let Some(decision) = blocked {
            let is_valid = made_until_ms.is_some() || (ticket.is_tracked && entry.reset < ticket.number);
            if is_valid && (has_room || entry.block.is_some()) {
                let known = entry.block.unwrap_or_default();
                entry.block = Some(Block {
                    until_ms: self
                        .clock
                        .latest_end_ms(decision, now_ms)
                        .max(known.until_ms)
                        .max(made_until_ms.unwrap_or(0)),
                    seen: sequence,
                    made: known.made.max(made_until_ms.map_or(0, |_| ticket.number)),
                });
            }
            return BlockChange::None;
        }
        let has_permits = matches!((self.operation, self.reply), (Operation::Remaining(_), Some(Reply::Count(1..))));
        if (self.decision().is_some() || has_permits)
            && entry.block.take_if(|block| block.seen < ticket.number).is_some()
        {
            entry.denial.take_if(|denial| denial.is_block());
            if entry.unconfirmed_until_ms.is_none() {
                return BlockChange::Lifted;
            }
        }
        BlockChange::None
    }
}
