//! The one key of the store: core's record and lease IDs, and a plain model of which IDs hold a grant.

use super::link::{Command, Purpose};
use crate::swap::{Database, Effect};
use ratelimit_core::Records;
use ratelimit_core::concurrency::wide_policy;
use ratelimit_core::driver::{LeaseAction, LeaseId, Query, Reply};
use ratelimit_core::lease_ids::LeaseIds;

pub(super) struct Store {
    pub(super) now_ms: u64,
    /// Where the swap store keeps the key. `record` is then a copy.
    pub(super) database: Database,
    lease_ms: u64,
    wide: Records,
    record: Vec<u8>,
    ids: LeaseIds,
    grants: Vec<Grant>,
    /// Each ID that has had a tombstone, and when that expires.
    tombstones: Vec<(LeaseId, u64)>,
    /// The time of the newest grant. The key's clock does not go back before it.
    granted_ms: u64,
}

/// The grant of an ID.
#[derive(Clone, Copy)]
pub(super) struct Grant {
    pub(super) id: LeaseId,
    pub(super) first_number: usize,
    pub(super) at_ms: u64,
    pub(super) is_reservation: bool,
    /// Whether it exists only because the network has repeated a put.
    pub(super) is_by_duplicate: bool,
    /// Whether the store's clock was behind the key's, so that it lasts longer than `lease_ms`.
    pub(super) is_postdated: bool,
    /// Whether it is from a renewal that arrived after its ID's tombstone had expired.
    pub(super) is_revived: bool,
}

impl Store {
    pub(super) fn new(lease_ms: u64) -> Store {
        Store {
            now_ms: 1_000_000,
            database: Database::default(),
            lease_ms,
            wide: Records::new(&[wide_policy(lease_ms).unwrap()]).unwrap(),
            record: Vec::new(),
            ids: LeaseIds::read(&[], lease_ms).unwrap(),
            grants: Vec::new(),
            tombstones: Vec::new(),
            granted_ms: 0,
        }
    }

    pub(super) fn wipe(&mut self) {
        *self = Store { now_ms: self.now_ms, ..Store::new(self.lease_ms) };
    }

    pub(super) fn execute(&mut self, view: &Records, command: Command, is_duplicate: bool) -> Reply {
        let reply = match command.query {
            Query::Apply(operation) => view.apply(&mut self.record, operation, self.now_ms).unwrap(),
            Query::Lease { id, action, .. } => {
                let mut state = view.unpack(&self.record).unwrap();
                let outcome = self.ids.apply(&mut state, id, action, self.now_ms);
                if outcome.has_changed_record {
                    self.record.clear();
                    state.write(|byte| self.record.push(byte));
                }
                outcome.reply
            }
            Query::Usage { .. } => panic!("leases do not read usage"),
        };
        self.update_model(command, reply, is_duplicate);
        reply
    }

    /// Records a command that a swap has stored.
    pub(super) fn follow(&mut self, command: Command, effect: Effect) {
        self.record = effect.after.record;
        self.update_model(command, effect.reply, false);
    }

    fn update_model(&mut self, command: Command, reply: Reply, is_duplicate: bool) {
        if let Query::Lease { id, action: LeaseAction::Drop | LeaseAction::Bury, .. } = command.query {
            self.grants.retain(|grant| grant.id != id);
        }
        if let Query::Lease { id, action: LeaseAction::Bury, .. } = command.query {
            self.tombstones.push((id, self.now_ms + self.lease_ms));
        }
        let Reply::Decision(decision) = reply else { return };
        if !decision.is_allowed() || command.purpose == Purpose::Probe {
            return;
        }
        self.granted_ms = decision.at_ms;
        self.grants.retain(|grant| decision.at_ms < grant.at_ms + self.lease_ms);
        if let Some(id) = command.id() {
            let old = self.grants.extract_if(.., |grant| grant.id == id).next();
            let is_by_duplicate = is_duplicate && old.is_none_or(|old| old.is_by_duplicate);
            let is_reservation = command.purpose == Purpose::Reservation;
            let (first_number, at_ms) = (command.first_number, decision.at_ms);
            let is_postdated = at_ms > self.now_ms;
            let is_revived = command.purpose == Purpose::Renewal
                && self.tombstones.iter().any(|(buried, ends_ms)| *buried == id && *ends_ms <= at_ms);
            let grant = Grant { id, first_number, at_ms, is_reservation, is_by_duplicate, is_postdated, is_revived };
            self.grants.push(grant);
        }
    }

    /// Returns how many places the key's record counts.
    pub(super) fn used(&self) -> usize {
        self.wide.usage_reply(&self.record, 0, self.now_ms, 0).unwrap().cost as usize
    }

    /// Returns the grants that IDs hold, by the model.
    pub(super) fn held(&self) -> impl Iterator<Item = &Grant> {
        self.grants.iter().filter(|grant| self.now_ms.max(self.granted_ms) < grant.at_ms + self.lease_ms)
    }
}
