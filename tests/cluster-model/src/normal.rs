//! One form for states that differ only in what no longer matters, so that the search is finite.

use crate::state::{Contact, Entry, Health, Kind, Message, Mode, PROCESSES, State, Without};

impl State {
    /// Drops messages without effect, numbers the sessions again in the same order, and sorts the messages.
    pub(crate) fn normalize(&mut self, without: &Without) {
        let processes = self.processes;
        self.messages.retain(|message| {
            let to = processes[usize::from(message.to)];
            let is_current = message.to_session == to.session;
            match (to.health, message.kind) {
                (Health::Stopped, _) => false,
                (_, Kind::Hello | Kind::Probe) => true,
                // A paused process will start a new session.
                (Health::Paused, _) if !without.thaw => false,
                (_, Kind::Grant) => is_current || without.fence,
                (_, Kind::Yes) => is_current || without.round,
                _ => is_current,
            }
        });
        self.each_entry(|_, entry| {
            if entry.contact != Contact::Joined && entry.permits == 0 {
                *entry = Entry { contact: entry.contact, ..Entry::default() };
            }
        });
        for process in 0..PROCESSES {
            // Session 0 means that there is no book. It stays 0.
            let mut used = 1_u32;
            self.each_session(process, |session| used |= 1 << *session);
            self.each_session(process, |session| {
                *session = (used & ((1 << *session) - 1)).count_ones().to_le_bytes()[0];
            });
        }
        self.messages.sort_unstable();
    }

    /// Visits each stored book, with the number of its process.
    fn each_entry(&mut self, mut visit: impl FnMut(usize, &mut Entry)) {
        let stored = self.processes.iter_mut().map(|process| &mut process.entries);
        let sent = self.messages.iter_mut().map(|message| &mut message.others);
        for entries in stored.chain(sent) {
            entries.iter_mut().enumerate().for_each(|(process, entry)| visit(process, entry));
        }
    }

    /// Visits each number that names a session of a process.
    fn each_session(&mut self, process: usize, mut visit: impl FnMut(&mut u8)) {
        visit(&mut self.processes[process].session);
        for other in &mut self.processes {
            if let Mode::Following { decider, session } = &mut other.mode
                && usize::from(*decider) == process
            {
                visit(session);
            }
        }
        for Message { from, to, session, to_session, .. } in &mut self.messages {
            if usize::from(*from) == process {
                visit(session);
            }
            if usize::from(*to) == process {
                visit(to_session);
            }
        }
        self.each_entry(|owner, entry| {
            if owner == process {
                visit(&mut entry.session);
                visit(&mut entry.label);
            }
        });
    }
}
