//! The user's database: a map with a conditional write, and the values in it.

use ratelimit_core::Records;
use ratelimit_core::driver::{LeaseAction, LeaseId, Operation, Query, Reply, hex};
use ratelimit_core::lease_ids::LeaseIds;
use std::collections::BTreeMap;

/// A call of `load`, or of `swap` if it has a write.
pub(super) struct Invocation {
    pub(super) key: String,
    pub(super) write: Option<Write>,
}

pub(super) struct Write {
    pub(super) old: Option<String>,
    pub(super) new: String,
    pub(super) expires_at_ms: u64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Returned {
    Loaded(Option<String>),
    Swapped(bool),
}

impl Returned {
    pub(super) fn into_value(self) -> Option<String> {
        let Returned::Loaded(value) = self else { panic!("load returns {self:?}") };
        value
    }
}

/// Each value with its expiry.
#[derive(Default)]
pub(crate) struct Database(BTreeMap<String, (String, u64)>);

impl Database {
    pub(super) fn execute(&mut self, Invocation { key, write }: &Invocation, now_ms: u64) -> Returned {
        let value = self.0.get(key).filter(|(_, expires_at_ms)| now_ms < *expires_at_ms).map(|(value, _)| value);
        let Some(write) = write else { return Returned::Loaded(value.cloned()) };
        let is_swapped = value == write.old.as_ref();
        if is_swapped {
            self.0.insert(key.clone(), (write.new.clone(), write.expires_at_ms));
        }
        Returned::Swapped(is_swapped)
    }

    /// Changes a value as a process outside the simulation would. It writes a tombstone, so no decision changes.
    pub(super) fn write_as_rival(&mut self, key: &str, records: &Records, now_ms: u64) {
        let (text, expires_at_ms) = self.0.entry(key.into()).or_insert_with(|| (Value::default().encode(), 0));
        let mut value = Value::decode((now_ms < *expires_at_ms).then_some(text.as_str()));
        value.apply(records, Query::Lease { key: (), id: LeaseId([0; 12]), action: LeaseAction::Bury }, now_ms);
        *text = value.encode();
        *expires_at_ms = value.ends_ms(records).max(*expires_at_ms);
    }
}

/// A decoded value.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Value {
    pub(crate) record: Vec<u8>,
    ids: Vec<u8>,
}

impl Value {
    pub(super) fn decode(text: Option<&str>) -> Value {
        let text = text.unwrap_or("00");
        let (record, ids) = text.split_once(':').unwrap_or((text, ""));
        let bytes = |text: &str| {
            (0..text.len()).step_by(2).map(|at| u8::from_str_radix(&text[at..at + 2], 16).unwrap()).collect()
        };
        Value { record: if record == "00" { Vec::new() } else { bytes(record) }, ids: bytes(ids) }
    }

    pub(super) fn encode(&self) -> String {
        let record = if self.record.is_empty() { "00".into() } else { hex(&self.record) };
        if self.ids.is_empty() { record } else { format!("{record}:{}", hex(&self.ids)) }
    }

    /// Applies one call alone. A round has to do the same for a whole batch.
    pub(super) fn apply(&mut self, records: &Records, query: Query<()>, now_ms: u64) -> Reply {
        match query {
            Query::Apply(operation) => {
                if let Operation::Reset(()) = operation {
                    self.ids.clear();
                }
                records.apply(&mut self.record, operation, now_ms).unwrap()
            }
            Query::Usage { policy, .. } => {
                Reply::Decision(records.usage_reply(&self.record, policy, now_ms, 0).unwrap())
            }
            Query::Lease { id, action, .. } => {
                let mut ids = LeaseIds::read(&self.ids, records.period_ms()).unwrap();
                let mut state = records.unpack(&self.record).unwrap();
                let outcome = ids.apply(&mut state, id, action, now_ms);
                if outcome.has_changed_record {
                    self.record.clear();
                    state.write(|byte| self.record.push(byte));
                }
                self.ids = ids.to_bytes();
                outcome.reply
            }
        }
    }

    /// Returns when its record and its IDs have expired.
    pub(super) fn ends_ms(&self, records: &Records) -> u64 {
        let ids = LeaseIds::read(&self.ids, records.period_ms()).unwrap();
        records.ends_at(&self.record).unwrap().max(ids.ends_at())
    }
}
