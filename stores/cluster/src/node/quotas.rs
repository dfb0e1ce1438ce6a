//! Charges, blocks and views in a cluster: who keeps their backups, and what older releases get instead.

use super::calls::MAX_IN_FLIGHT;
use super::message::{Body, Book, Outcome, WireDecision};
use super::{Mode, Node, NodeId};
use crate::call::{Limit, StoredKey};
use std::sync::Arc;

impl Node {
    /// Returns whether the leader supports the quota messages. While there is no leader, all processes must support
    /// them.
    pub(crate) fn has_quotas(&self) -> bool {
        match self.mode {
            Mode::Leading => true,
            Mode::Following(leader, _) => self.peers.knows_quotas(leader),
            Mode::Waiting | Mode::Left => self.peers.members().all(|(_, peer)| peer.knows_quotas),
        }
    }

    /// Brings the backup of a key up to date, here and in all followers that can keep it.
    pub(super) fn back_up(&mut self, limit: &Limit, key: &StoredKey) {
        let followers =
            self.peers.members().filter(|(_, peer)| peer.has_joined && peer.knows_quotas && !peer.is_leaving);
        let keepers: Vec<_> = followers.map(|(id, _)| id).chain([self.id]).collect();
        let Some((backup, outdated)) = self.books.renew_backup(limit, key, &keepers) else { return };
        for keeper in keepers {
            if let Some(session) = self.peers.session_of(keeper)
                && (outdated.contains(&keeper) || (backup.is_some() && self.peers.get(keeper).needs_backups))
            {
                self.send(
                    keeper,
                    session,
                    Body::Backup { limit: limit.clone(), key: key.clone(), backup: backup.clone() },
                );
            }
        }
    }

    /// Uses the backups after books were stored.
    pub(super) fn use_backups(&mut self) {
        if self.mode == Mode::Leading {
            self.books.restore_all(|id| id != self.id && !self.peers.is_open(id));
        }
    }

    /// Renews some of the backups that may not have reached every process.
    pub(super) fn spread_backups(&mut self) {
        let Some(at) = self.backups_from.filter(|_| self.decides_at_once()) else { return };
        let (keys, next) = self.books.backed_up(at, MAX_IN_FLIGHT);
        self.backups_from = next;
        for (limit, key) in keys {
            self.back_up(&limit, &key);
        }
        if next.is_none() {
            self.peers.followers().into_iter().for_each(|(id, _)| self.peers.get(id).needs_backups = false);
        }
    }

    /// Removes from a message what its receiver could not read.
    pub(super) fn adapt(&mut self, to: NodeId, body: &mut Body) {
        if !self.peers.knows_quotas(to)
            && remove_quotas(body)
            && !std::mem::replace(&mut self.peers.get(to).is_reported, true)
        {
            log::warn!(
                "ratelimit cluster: a process of an older release ignores blocks and debt if it becomes the leader; update it"
            );
        }
    }
}

/// Downgrades a message so that all releases can read it. Returns whether it had backups.
pub(super) fn remove_quotas(body: &mut Body) -> bool {
    let has_backup =
        |book: &Book| book.iter().flat_map(|(_, shares)| shares).any(|(_, share)| share.backup().is_some());
    let (own, others) = match body {
        Body::Hello(greeting) | Body::Yes(greeting)
            if has_backup(&greeting.book) || greeting.others.iter().any(|(.., book)| has_backup(book)) =>
        {
            let greeting = Arc::make_mut(greeting);
            (Some(&mut greeting.book), &mut greeting.others)
        }
        Body::Slice { books, .. } if books.iter().any(|(.., book)| has_backup(book)) => (None, books),
        Body::Answer { answer: Outcome::Decision(WireDecision(decision)), .. } => {
            decision.blocked = false;
            return false;
        }
        _ => return false,
    };
    for (_, shares) in others.iter_mut().map(|(.., book)| book).chain(own).flatten() {
        // A share with only a backup stays, so that the leader reports when the key is swept.
        shares.iter_mut().for_each(|(_, share)| share.set_backup(None));
    }
    true
}
