//! How a lease gets its grant in the store, and what identifies that grant later.

use crate::decision::Decision;
use crate::driver::{LeaseAction, LeaseId, Operation, Profile, Query, Transport};
use crate::key::KeyRef;
use sha2::{Digest, Sha256};

/// How a store counts leases. It is chosen when the limit is created.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Grants {
    /// The ledger knows every lease, so nothing is renewed.
    None,
    WithIds,
    /// A grant is known only by its time. So its release must never be repeated, and it counts twice during a renewal.
    Anonymous,
}

impl Grants {
    pub(super) fn of(profile: Profile) -> Grants {
        // An edge worker can abandon a request without running any cleanup, so there a lease in memory has to expire.
        if cfg!(feature = "std") && profile.transport == Transport::Memory {
            Grants::None
        } else if profile.has_lease_ids {
            Grants::WithIds
        } else {
            Grants::Anonymous
        }
    }
}

/// An allowed decision of the store that has not become a lease yet.
#[derive(Clone, Copy)]
pub(super) struct Grant {
    pub(super) decision: Decision,
    pub(super) stored: StoredLease,
    pub(super) sent_ms: u64,
}

/// What the store may have of one lease or attempt.
#[derive(Clone, Copy)]
pub(super) enum StoredLease {
    WithId {
        id: LeaseId,
        was_granted: bool,
        unanswered_puts: u32,
    },
    /// The current grant. The driver rolls back one that arrives late.
    Anonymous(Option<Decision>),
}

impl StoredLease {
    /// Returns the request that takes or renews the grant. It counts as unanswered until it is recorded otherwise.
    pub(super) fn begin_put<'a>(&mut self, key: KeyRef<'a>) -> Query<KeyRef<'a>> {
        match self {
            StoredLease::WithId { id, unanswered_puts, .. } => {
                *unanswered_puts += 1;
                Query::Lease { key, id: *id, action: LeaseAction::Put }
            }
            StoredLease::Anonymous(_) => Query::Apply(Operation::Decide { key, cost: 1, take: true }),
        }
    }

    /// Records that a put has been answered, or was never sent. Returns the grant that the new one replaces.
    pub(super) fn end_put(&mut self, grant: Option<Decision>) -> Option<StoredLease> {
        match self {
            StoredLease::WithId { was_granted, unanswered_puts, .. } => {
                *was_granted |= grant.is_some();
                *unanswered_puts -= 1;
                None
            }
            StoredLease::Anonymous(current) => current.replace(grant?).map(|old| StoredLease::Anonymous(Some(old))),
        }
    }

    pub(super) fn has_unanswered_put(self) -> bool {
        matches!(self, StoredLease::WithId { unanswered_puts: 1.., .. })
    }

    /// Returns whether its release is only a precaution, because the store has never confirmed a grant.
    pub(super) fn is_tombstone(self) -> bool {
        matches!(self, StoredLease::WithId { was_granted: false, .. })
    }

    pub(super) fn can_repeat_release(self) -> bool {
        matches!(self, StoredLease::WithId { .. })
    }
}

/// Returns the start of the SHA-256 of the concatenated parts.
pub(super) fn hashed_id(parts: &[&[u8]]) -> LeaseId {
    let mut hash = Sha256::new();
    for part in parts {
        hash.update(part);
    }
    let digest = hash.finalize();
    LeaseId(core::array::from_fn(|index| digest[index]))
}
