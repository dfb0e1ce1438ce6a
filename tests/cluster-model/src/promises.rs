//! What has to hold in each state.

use crate::state::{Faults, Health, Kind, LIMIT, Message, PROCESSES, State};

impl State {
    /// Returns which promise does not hold. `faults` are those of the start.
    ///
    /// 1. The callers of living processes have at most the limit for each group. A process that is paused when a decider
    ///    crashes counts as a group, because the next decider cannot get its book.
    /// 2. With the permits of stopped processes, each crash of a decider adds at most one limit. Other crashes add none,
    ///    and neither do processes that leave.
    /// 3. The decider counts exactly the permits that each follower has.
    #[must_use]
    pub fn broken_promise(&self, faults: &Faults) -> Option<String> {
        let State { groups, crashed_deciders, .. } = *self;
        let missed = crashed_deciders.min(faults.pauses - self.faults.pauses);
        let living: u8 = self.processes.iter().map(|process| process.permits).sum();
        if living > LIMIT * (groups + missed) {
            return Some(format!("{living} permits in {groups} group(s), and the limit is {LIMIT}"));
        }
        let all = living + self.lost_permits;
        if all > LIMIT * (groups + crashed_deciders) {
            return Some(format!("{all} permits in all, {groups} group(s), {crashed_deciders} crashed decider(s)"));
        }
        (0..PROCESSES).find_map(|follower| {
            let decider = self.followed(follower).filter(|&at| !self.processes[at].entries[follower].is_partial)?;
            if [follower, decider].iter().any(|&process| self.processes[process].health == Health::Paused) {
                return None;
            }
            let counted = self.processes[decider].entries[follower].permits;
            let under_way = self.count(Kind::Grant, decider, follower) + self.count(Kind::Undo, follower, decider);
            let held = self.processes[follower].permits + under_way;
            (counted != held).then(|| format!("{decider} counts {counted} permits of {follower}, which has {held}"))
        })
    }

    /// Counts the messages under way between the current sessions of two processes.
    fn count(&self, kind: Kind, from: usize, to: usize) -> u8 {
        let is_counted = |message: &&Message| {
            message.kind == kind
                && (usize::from(message.from), usize::from(message.to)) == (from, to)
                && message.session == self.processes[from].session
                && message.to_session == self.processes[to].session
        };
        u8::try_from(self.messages.iter().filter(is_counted).count()).unwrap_or(u8::MAX)
    }
}
