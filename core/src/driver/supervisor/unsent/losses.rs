//! The reports of charges and refunds that the store may never get. They name no keys, because those can be secrets.

use super::list::List;
use super::sums::permits_of;
use crate::driver::names::decimal;
use crate::driver::supervisor::Supervisor;
use crate::driver::supervisor::limit::Limit;
use crate::driver::supervisor::warnings::Topic;
use crate::key::OwnedKey;
use crate::operation::Operation;
use alloc::string::String;
use core::mem;

/// A total of writes.
#[derive(Clone, Copy, Default)]
pub(super) struct Losses {
    charged: u64,
    refunded: u64,
    /// When the first and the last of them were made. A sum has only the time of its first charge.
    times_ms: Option<(u64, u64)>,
}

impl Losses {
    pub(super) fn add(&mut self, permits: i64, made_ms: u64) {
        if permits == 0 {
            return;
        }
        let total = if permits < 0 { &mut self.refunded } else { &mut self.charged };
        *total = total.saturating_add(permits.unsigned_abs());
        let (first_ms, last_ms) = self.times_ms.unwrap_or((made_ms, made_ms));
        self.times_ms = Some((first_ms.min(made_ms), last_ms.max(made_ms)));
    }

    pub(super) fn is_empty(self) -> bool {
        self.times_ms.is_none()
    }

    fn describe(self, verb: &str) -> String {
        let (first_ms, last_ms) = self.times_ms.unwrap_or_default();
        let mut text = String::from(verb);
        for (number, words) in [
            (self.charged, " charged and "),
            (self.refunded, " refunded permits dated from "),
            (first_ms, " to "),
            (last_ms, " (Unix time in ms)"),
        ] {
            text.push_str(&decimal(number));
            text.push_str(words);
        }
        text
    }
}

impl List {
    /// Adds the writes that are kept or in flight to a total.
    fn add_unsent_to(&self, mut total: Losses) -> Losses {
        for write in self.writes.iter().chain(self.resends.in_flight.iter().map(|resend| &resend.write)) {
            total.add(write.permits, write.made_ms);
        }
        total
    }
}

impl Limit {
    pub(super) fn lose(&self, permits: i64, made_ms: u64) {
        self.update_unsent(|list| list.losses.add(permits, made_ms));
    }

    /// Returns the last report of a process that exits, if it has unsent writes or losses that no warning has named.
    #[cfg(feature = "std")]
    pub fn report_at_exit(&self) -> Option<String> {
        use crate::driver::supervisor::warnings::SUBJECT;
        let total = self.update_unsent(|list| list.add_unsent_to(list.losses));
        (!total.is_empty()).then(|| alloc::format!("{SUBJECT}{:?} {}", self.name, total.describe("may lack ")))
    }
}

impl Supervisor {
    /// Counts a write as lost, because it may or may not have run.
    #[cold]
    pub(in crate::driver) fn give_up(&self, operation: &Operation<OwnedKey>, made_ms: u64) {
        self.limit.lose(permits_of(operation), made_ms);
    }

    /// Queues the warning about the losses since the last one. While that is throttled, they keep adding up.
    pub(in crate::driver::supervisor) fn queue_loss_warning(&self) {
        let limit = &self.limit;
        if !limit.update_unsent(|list| list.losses).is_empty() {
            let text = || limit.update_unsent(|list| mem::take(&mut list.losses)).describe("may lack ");
            self.queue_text(Topic::Lost, None, &text);
        }
    }

    /// Warns of the writes that still wait when a handle is closed. They stay in the list.
    pub(in crate::driver::supervisor) fn warn_of_unsent_writes(&self) {
        let (unsent, lost) = self.limit.update_unsent(|list| (list.add_unsent_to(Losses::default()), list.losses));
        if !unsent.is_empty() {
            self.queue_text(Topic::Unsent, None, &|| unsent.describe("has not received "));
        }
        if !unsent.is_empty() || !lost.is_empty() {
            self.emit_warnings();
        }
    }
}
