//! What a process knows of the others.

use super::message::{NodeId, Session};
use super::slices::Transfer;
use std::collections::{BTreeMap, HashSet};

/// How long decisions are marked as degraded after a process was lost.
const DEGRADED_MS: u64 = 600_000;

#[derive(Debug, Default)]
pub(super) struct Peer {
    /// Whether it is a member. A process that is looking for a leader waits for all members to respond.
    pub(super) is_up: bool,
    /// Whether messages reach it.
    pub(super) is_open: bool,
    /// Whether it follows this process in `session`.
    pub(super) has_joined: bool,
    /// The session whose book is stored; 0 if none.
    pub(super) session: Session,
    /// The newest session that it has reported.
    pub(super) heard: Session,
    pub(super) is_leaving: bool,
    /// When it was lost without leaving.
    lost_at_ms: Option<u64>,
    /// Whether its port shows that it has exited. A process that is only down may come back.
    has_ended: bool,
    pub(super) knows_slices: bool,
    pub(super) knows_quotas: bool,
    pub(super) knows_calendars: bool,
    pub(super) knows_clocks: bool,
    pub(super) knows_handover: bool,
    /// How many entries of this process's reset log it has.
    pub(super) resets_sent: u64,
    /// Its wall clock minus this process's monotonic one.
    pub(super) offset_ms: Option<i64>,
    /// The session and the offset of this process when it last reported its own clock.
    pub(super) reported: Option<(Session, i64)>,
    /// Whether its lack of quota support has been logged.
    pub(super) is_reported: bool,
    /// Whether it gets each backup again, because those from before it joined may not have arrived.
    pub(super) needs_backups: bool,
    /// Whether slices of the book of `session` are missing, and how far they are while calls wait for them.
    pub(super) is_partial: bool,
    pub(super) transfer: Option<Transfer>,
}

impl Peer {
    /// Notes that the whole book of a session is stored.
    pub(super) fn set_complete(&mut self, session: Session) {
        (self.session, self.is_partial, self.transfer) = (session, false, None);
    }

    fn is_lost(&self, now_ms: u64) -> bool {
        self.lost_at_ms.is_some_and(|lost_at_ms| now_ms - lost_at_ms < DEGRADED_MS)
    }

    fn may_return(&self, now_ms: u64) -> bool {
        self.is_lost(now_ms) && !self.has_ended
    }
}

/// The other processes.
#[derive(Debug, Default)]
pub(super) struct Peers(BTreeMap<NodeId, Peer>);

impl Peers {
    /// Returns what is known of a process.
    pub(super) fn get(&mut self, id: NodeId) -> &mut Peer {
        self.0.entry(id).or_default()
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (NodeId, &Peer)> {
        self.0.iter().map(|(id, peer)| (*id, peer))
    }

    pub(super) fn set_up(&mut self, id: NodeId) {
        let peer = self.get(id);
        (peer.is_up, peer.lost_at_ms, peer.has_ended) = (true, None, false);
    }

    pub(super) fn set_down(&mut self, id: NodeId, now_ms: u64) {
        let peer = self.get(id);
        if peer.is_up && !peer.is_leaving {
            peer.lost_at_ms = Some(now_ms);
        }
        (peer.is_up, peer.is_open, peer.has_joined, peer.transfer) = (false, false, false, None);
    }

    pub(super) fn set_ended(&mut self, id: NodeId) {
        self.0.entry(id).and_modify(|peer| peer.has_ended = true);
    }

    pub(super) fn has_left(&self, id: NodeId) -> bool {
        self.0.get(&id).is_some_and(|peer| peer.is_leaving && !peer.is_up)
    }

    pub(super) fn is_expected(&self, id: NodeId, now_ms: u64) -> bool {
        self.0.get(&id).is_some_and(|peer| (peer.is_up && !peer.is_leaving) || peer.is_lost(now_ms))
    }

    /// Returns whether a process is down and not expected to bring its book back.
    pub(super) fn is_gone(&self, id: NodeId, now_ms: u64) -> bool {
        self.0.get(&id).is_none_or(|peer| !peer.is_up && !peer.may_return(now_ms))
    }

    pub(super) fn is_open(&self, id: NodeId) -> bool {
        self.0.get(&id).is_some_and(|peer| peer.is_open)
    }

    pub(super) fn knows_quotas(&self, id: NodeId) -> bool {
        self.0.get(&id).is_some_and(|peer| peer.knows_quotas)
    }

    pub(super) fn knows_calendars(&self, id: NodeId) -> bool {
        self.0.get(&id).is_some_and(|peer| peer.knows_calendars)
    }

    pub(super) fn transfers(&mut self) -> impl Iterator<Item = (NodeId, Session, &mut Transfer)> {
        self.0.iter_mut().filter_map(|(id, peer)| Some((*id, peer.session, peer.transfer.as_mut()?)))
    }

    /// Returns whether a process is missing that may only be paused or partitioned.
    pub(super) fn may_any_return(&self, now_ms: u64) -> bool {
        self.0.values().any(|peer| peer.may_return(now_ms))
    }

    pub(super) fn set_closed(&mut self, id: NodeId) {
        let peer = self.get(id);
        (peer.is_open, peer.has_joined) = (false, false);
    }

    /// Returns whether a process is missing that did not leave.
    pub(super) fn is_any_lost(&self, now_ms: u64) -> bool {
        self.0.values().any(|peer| peer.is_lost(now_ms))
    }

    /// Returns whether each reachable process has answered.
    pub(super) fn have_answered(&self) -> bool {
        self.0.values().all(|peer| !peer.is_up || (peer.is_open && peer.has_joined))
    }

    /// Returns the processes that messages reach and that do not follow this one.
    pub(super) fn others(&self) -> Vec<NodeId> {
        self.iter().filter(|(_, peer)| peer.is_open && !peer.has_joined).map(|(id, _)| id).collect()
    }

    /// Returns the session in which a process follows this one.
    pub(super) fn session_of(&self, id: NodeId) -> Option<Session> {
        self.0.get(&id).filter(|peer| peer.has_joined).map(|peer| peer.session)
    }

    pub(super) fn followers(&self) -> Vec<(NodeId, Session)> {
        self.iter().filter(|(_, peer)| peer.has_joined).map(|(id, peer)| (id, peer.session)).collect()
    }

    /// Starts a new session, in which no peer has joined yet. Without `keep_books`, the books are dropped too.
    pub(super) fn start_session(&mut self, keep_books: bool) {
        for peer in self.0.values_mut() {
            (peer.has_joined, peer.transfer) = (false, None);
            if !keep_books {
                peer.set_complete(0);
            }
        }
    }

    /// Forgets lost processes that have no book and no longer count.
    pub(super) fn forget_lost(&mut self, owners: &HashSet<NodeId>, now_ms: u64) {
        self.0.retain(|id, peer| peer.is_up || owners.contains(id) || peer.is_lost(now_ms));
    }
}
