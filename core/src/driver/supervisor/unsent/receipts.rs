//! The refund or settlement of a degraded decision, whose permits the store counts late or not at all.
//!
//! The caller of a degraded `charge` leaves a [`Receipt`] in its sum. Until the sum is sent, a refund shrinks it. Afterwards
//! the receipt is one of the late grants, so only permits that the store has confirmed are taken back. It moves there under
//! the list's lock, so that a refund finds it in one of the two.

use super::list::List;
use super::sums::Write;
use crate::algorithm::Amendment;
use crate::decision::{DecidedBy, Decision};
use crate::driver::request::late_grants::{LateGrant, Receipt};
use crate::driver::request::mode::Mode;
use crate::driver::supervisor::Supervisor;
use crate::key::KeyRef;
use crate::operation::Operation;
use alloc::sync::Arc;

impl Write {
    /// Removes a receipt, and returns whether it was there.
    fn take_receipt(&mut self, receipt: Receipt) -> bool {
        let Some(index) = self.receipts.iter().rposition(|own| *own == receipt) else { return false };
        self.receipts.swap_remove(index);
        true
    }
}

impl List {
    /// Removes a charge from its sum, or reduces it to `kept` permits if it is in flight. Returns whether it is in flight.
    fn withdraw(&mut self, key: KeyRef<'_>, receipt: Receipt, kept: u32) -> Option<bool> {
        let queued = self.range(key).rev().find(|index| self.writes[*index].take_receipt(receipt));
        if let Some(index) = queued {
            let write = &mut self.writes[index];
            write.calls -= 1;
            write.permits -= i64::from(receipt.cost);
            if !write.is_sum() {
                self.writes.remove(index);
            }
        } else {
            let mut writes = self.resends.in_flight.iter_mut().map(|resend| &mut resend.write);
            let write =
                writes.find_map(|write| (write.key() == key && write.take_receipt(receipt)).then_some(write))?;
            write.calls -= u32::from(kept == 0);
            write.withdrawn += i64::from(receipt.cost - kept);
        }
        self.receipts -= 1;
        Some(queued.is_none())
    }
}

impl Supervisor {
    /// Withdraws the request behind a degraded decision: it cancels an unsent charge, or reduces a late grant.
    ///
    /// Returns whether there is a late grant, or may be one. That then stands for the `kept` permits.
    pub(in crate::driver) fn withdraw(
        self: &Arc<Self>,
        key: KeyRef<'_>,
        decision: &Decision,
        kept: u32,
        at_ms: Option<u64>,
    ) -> bool {
        if decision.decided_by == DecidedBy::Store || !decision.is_allowed() || decision.cost == 0 {
            return false;
        }
        let (limit, receipt) = (&self.limit, Receipt::of(decision));
        let late = limit.update_unsent(|list| match list.withdraw(key, receipt, kept) {
            Some(is_in_flight) => is_in_flight.then_some(LateGrant::Awaited),
            None => limit.late_grants.withdraw(key, receipt, kept),
        });
        if let Some(late) = late {
            self.reduce(key, decision, late, kept, at_ms);
        }
        late.is_some()
    }

    /// Reduces the late grant behind a degraded decision to `kept` permits.
    pub(in crate::driver) fn reduce(
        self: &Arc<Self>,
        key: KeyRef<'_>,
        decision: &Decision,
        late: LateGrant,
        kept: u32,
        at_ms: Option<u64>,
    ) {
        let unused = decision.cost.saturating_sub(kept);
        match late {
            LateGrant::Granted(grant) if unused > 0 => self.discard(key, Decision { cost: unused, ..grant }, at_ms),
            LateGrant::Awaited | LateGrant::Granted(_) => {}
            // The caller's view may have a limit of 0 by now, and would then store nothing.
            LateGrant::Amended { at_ms: counted_ms, limits } => {
                if let Some(view) = self.view_of(limits) {
                    view.take_back(key, unused.into(), counted_ms, at_ms);
                }
            }
            // The store has either all of the permits or none, so it may lack one part or the other.
            LateGrant::InDoubt => {
                self.limit.lose(kept.into(), decision.at_ms);
                self.limit.lose(-i64::from(unused), decision.at_ms);
            }
        }
    }

    /// Takes back permits of a sum that the store has counted as of `counted_ms`.
    pub(super) fn take_back(self: &Arc<Self>, key: KeyRef<'_>, permits: i64, counted_ms: u64, at_ms: Option<u64>) {
        if permits > 0 {
            let amendment = Amendment { permits: -permits, at_ms: counted_ms, age_ms: 0 };
            drop(self.request(Operation::Amend { key, amendment }, at_ms, Mode::Rollback { left_ms: i64::MAX }));
        }
    }
}
