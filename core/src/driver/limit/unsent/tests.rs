//! The list by itself: writes are queued, taken and confirmed, and nothing is sent.

use crate::clock::ManualClock;
use crate::decision::{DecidedBy, Decision};
use crate::driver::backend::Broken;
use crate::driver::limit::Limit;
use crate::driver::limit::deny_cache::Ticket;
use crate::driver::limit::late_grants::{DegradedReceipt, LateGrant};
use crate::driver::limit::unsent::sums::permits_of;
use crate::driver::mode::Mode;
use crate::driver::outcome::Fate;
use crate::driver::query::Query;
use crate::key::{AsKey, OwnedKey};
use crate::operation::Operation;
use crate::policy::Policy;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

struct Unsent {
    limit: Arc<Limit>,
    clock: ManualClock,
}

/// A write in flight.
struct Taken {
    key: String,
    permits: i64,
    number: u64,
}

impl Unsent {
    fn new(policies: &str) -> Unsent {
        let (clock, policies) = (ManualClock::default(), Policy::parse_stack(policies).unwrap());
        // Only its profile is read.
        let store = Broken { store: String::new(), cause: String::new() };
        Unsent { limit: Limit::new("api", &policies, &store, 1, clock.clone().into()).unwrap(), clock }
    }

    fn queue(&self, write: Operation<&str>, degraded: Option<Decision>) {
        let (limit, write) = (&self.limit, write.map(|key| key.as_key()));
        let limits = limit.rules.limits;
        let ticket =
            Ticket::new(&limit.deny_cache, limits, Query::Apply(write), self.clock.now_ms(), false, Mode::Immediate);
        limit.keep_unsent(write.map(|key| OwnedKey::new(*key)), limits, &ticket, degraded, None, None);
    }

    fn decision(&self, cost: u32, decided_by: DecidedBy) -> Decision {
        Decision { decided_by, ..self.limit.rules.plain_decision(cost, self.clock.now_ms()) }
    }

    /// Queues a charge, and returns the receipt of its degraded decision.
    fn charge(&self, key: &str, cost: u32) -> DegradedReceipt {
        let decision = self.decision(cost, DecidedBy::Local);
        self.queue(Operation::Charge { key, cost }, Some(decision));
        DegradedReceipt::of(&decision)
    }

    fn refund(&self, key: &str, cost: u32) {
        self.queue(Operation::Refund { key, decision: self.decision(cost, DecidedBy::Store) }, None);
    }

    fn take(&self) -> Option<Taken> {
        let (write, _, number) = self.limit.next_unsent(true, None)?;
        let key = String::from_utf8(write.key()?.as_key().bytes().into()).unwrap();
        Some(Taken { key, permits: permits_of(&write), number })
    }

    /// Returns the permits that callers have withdrawn in flight.
    fn end(&self, taken: &Taken, fate: Fate) -> Option<i64> {
        let counted_ms = (fate == Fate::Executed).then(|| self.clock.now_ms());
        let (_, withdrawn) = self.limit.end_resend(taken.number, fate, counted_ms, true, None)?;
        Some(withdrawn)
    }

    /// Confirms one write after another, and returns them as `key permits`.
    fn drain(&self) -> Vec<String> {
        let mut sent = Vec::new();
        while let Some(taken) = self.take() {
            self.end(&taken, Fate::Executed);
            sent.push(alloc::format!("{} {}", taken.key, taken.permits));
        }
        assert_eq!(self.limit.unsent_writes(), 0);
        sent
    }

    fn losses(&self) -> String {
        self.limit.take_losses().describe("")
    }
}

#[test]
fn the_charges_of_a_key_and_window_are_one_sum() {
    let list = Unsent::new("sliding 1000/minute");
    for (key, after_ms) in [("ada", 0), ("ada", 10), ("bob", 0), ("ada", 30_000)] {
        list.clock.advance(after_ms).unwrap();
        list.charge(key, 5);
    }
    assert_eq!(list.limit.unsent_writes(), 3);
}

#[test]
fn keys_take_turns_with_one_call_at_a_time() {
    let list = Unsent::new("1000/day");
    for (key, cost) in [("ada", 1), ("ada", 1), ("bob", 3)] {
        list.charge(key, cost);
    }
    let first = list.take().unwrap();
    assert!(list.take().is_none());
    list.end(&first, Fate::Executed);
    assert_eq!((&*first.key, first.permits), ("ada", 1));
    assert_eq!(list.drain(), ["bob 3", "ada 1"]);
}

#[test]
fn a_refund_goes_before_its_keys_sum_unless_a_bucket_counts_them() {
    for (policies, order) in [("1000/day", ["ada -2", "ada 7"]), ("bucket 1000 + 1/s", ["ada 7", "ada -2"])] {
        let list = Unsent::new(policies);
        list.charge("ada", 7);
        list.refund("ada", 2);
        assert_eq!(list.drain(), order, "{policies}");
    }
}

#[test]
fn a_resend_returns_to_the_list_only_if_it_has_certainly_not_run() {
    let list = Unsent::new("1000/day");
    list.charge("ada", 7);
    list.end(&list.take().unwrap(), Fate::Unexecuted);
    assert!(!list.limit.has_losses());
    list.end(&list.take().unwrap(), Fate::Unknown);
    assert!(list.drain().is_empty());
    assert!(list.losses().starts_with("7 charged and 0 refunded"));
}

#[test]
fn a_write_whose_window_has_ended_is_a_loss() {
    let list = Unsent::new("1000/minute");
    list.charge("ada", 7);
    list.clock.advance(60_000).unwrap();
    list.charge("bob", 3);
    assert_eq!(list.drain(), ["bob 3"]);
    assert!(list.losses().starts_with("7 charged and 0 refunded"));
}

#[test]
fn a_receipt_follows_its_charge_from_the_list_to_the_late_grants() {
    let list = Unsent::new("1000/day");
    let [sent, in_flight, queued] = [("ada", 1), ("bob", 2), ("eve", 4)].map(|(key, cost)| list.charge(key, cost));
    list.end(&list.take().unwrap(), Fate::Executed);
    let taken = list.take().unwrap();
    let withdraw = |key: &str, receipt| list.limit.withdraw(key.as_key(), receipt, 0);

    assert!(matches!(withdraw("ada", sent), Some(LateGrant::Amended { .. })));
    assert!(matches!(withdraw("bob", in_flight), Some(LateGrant::Awaited)));
    assert!(withdraw("eve", queued).is_none());
    assert_eq!(list.end(&taken, Fate::Executed), Some(2));
    assert!(list.drain().is_empty());
}

#[test]
fn a_reset_drops_charges_at_once_and_refunds_when_it_is_confirmed() {
    let list = Unsent::new("1000/day");
    list.charge("ada", 7);
    list.refund("ada", 2);
    list.charge("bob", 3);
    list.limit.forget_unsent(Some("ada".as_key()), None);
    assert_eq!(list.limit.unsent_writes(), 2);
    list.limit.forget_unsent(Some("ada".as_key()), Some(u64::MAX));
    assert_eq!(list.drain(), ["bob 3"]);
}
