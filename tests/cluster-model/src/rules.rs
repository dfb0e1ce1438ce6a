//! What each event changes.

use crate::state::{Contact, Entry, Faults, Health, Kind, LIMIT, Message, Mode, PROCESSES, State, Without};
use crate::step::Step;

impl State {
    /// Returns the state after a step.
    #[must_use]
    pub fn after(&self, step: Step, without: &Without) -> State {
        let mut next = self.clone();
        next.apply(step, without);
        next.groups += next.count_groups().saturating_sub(self.count_groups());
        next
    }

    fn apply(&mut self, step: Step, without: &Without) {
        self.count_fault(step);
        match step {
            Step::StopAlone(process) => {
                // It reports success. So its counts may be lost only if nobody stays.
                self.crashed_deciders += u8::from(!self.any_stays());
                self.stop(process);
            }
            Step::Fetch(me, other) => {
                self.store(me, self.with_books(self.message(Kind::Hello, other, me, 0)), without);
                self.confirm_handover(me, other);
            }
            Step::Crash(process) | Step::TimeOut(process) => {
                self.crashed_deciders += u8::from(self.is_needed(process));
                self.stop(process);
            }
            Step::Restart(process) => self.restart(process, without),
            Step::Pause(process) => {
                self.groups += u8::from(self.is_needed(process));
                self.processes[process].health = Health::Paused;
            }
            Step::Resume(process) => {
                self.processes[process].health = Health::Running;
                if !without.thaw {
                    self.step_down(process);
                }
            }
            Step::Cut(link) => self.is_cut[link] = true,
            Step::Mend(link) => self.is_cut[link] = false,
            Step::Split(process) => self.is_cut = std::array::from_fn(|link| link != process),
            Step::MendAll => self.is_cut = [false; PROCESSES],
            Step::Reset(process) | Step::LoseDecider(process) => self.enter_waiting(process),
            Step::Leave(process) => {
                self.processes[process].is_leaving = true;
                self.enter_waiting(process);
                self.reorder(process, PROCESSES - 1);
            }
            Step::NoticeEnd(me, other) => {
                let entry = &mut self.processes[me].entries[other];
                let forgets = self.processes[me].mode == Mode::Deciding;
                *entry = if forgets { Entry::default() } else { entry.book_only() };
            }
            Step::GiveUpOn(me, other) => self.processes[me].entries[other].contact = Contact::Unreachable,
            Step::FindAgain(me, other) => self.processes[me].entries[other].contact = Contact::Unknown,
            Step::SendHello(me, other) => self.send(Kind::Hello, me, other, 0),
            Step::SendProbe(me, other) => self.send(Kind::Probe, me, other, 0),
            Step::Decide(process) => {
                self.processes[process].mode = Mode::Deciding;
                self.processes[process].hands_over = false;
            }
            Step::GrantToSelf(process) => self.processes[process].permits += 1,
            Step::SendAsk(process) => {
                self.processes[process].has_caller = true;
                if let Mode::Following { decider, session } = self.processes[process].mode {
                    self.send(Kind::Ask, process, decider.into(), session);
                }
            }
            Step::CallerLeaves(process) => self.processes[process].has_caller = false,
            Step::Receive(message) => {
                self.remove(message);
                self.receive(message, without);
            }
            Step::Lose(message) | Step::Drop(message) => self.remove(message),
        }
    }

    fn count_fault(&mut self, step: Step) {
        let Faults { cuts, splits, crashes, pauses, resets, leaves, .. } = &mut self.faults;
        let left = match step {
            Step::Cut(_) => cuts,
            Step::Split(_) => splits,
            Step::Crash(_) => crashes,
            Step::Pause(_) => pauses,
            Step::Reset(_) => resets,
            Step::Leave(_) => leaves,
            _ => return,
        };
        *left -= 1;
    }

    fn remove(&mut self, message: Message) {
        let at = self.messages.iter().position(|sent| *sent == message);
        self.messages.remove(at.expect("the message is under way"));
    }

    /// Returns a message as this process would send it now.
    pub(crate) fn message(&self, kind: Kind, from: usize, to: usize, to_session: u8) -> Message {
        let process = &self.processes[from];
        let is_greeting = matches!(kind, Kind::Hello | Kind::Yes);
        let message = Message {
            kind,
            from: narrow(from),
            to: narrow(to),
            session: process.session,
            to_session,
            is_short: is_greeting && (self.faults.large || process.hands_over),
            permits: 0,
            others: [Entry::default(); PROCESSES],
        };
        if is_greeting && !message.is_short { self.with_books(message) } else { message }
    }

    /// Adds the sender's book to a message, and the books that it passes on.
    fn with_books(&self, mut message: Message) -> Message {
        let sender = &self.processes[usize::from(message.from)];
        message.permits = sender.permits;
        if sender.keeps_books() {
            message.others = sender.entries.map(Entry::passed_on);
            message.others[usize::from(message.to)] = Entry::default();
        }
        message
    }

    fn send(&mut self, kind: Kind, from: usize, to: usize, to_session: u8) {
        self.messages.push(self.message(kind, from, to, to_session));
    }

    /// Starts a new session that looks for a decider.
    fn enter_waiting(&mut self, process: usize) {
        self.forget_others(process);
        let process = &mut self.processes[process];
        (process.mode, process.session, process.has_caller) = (Mode::Waiting, process.session + 1, false);
    }

    /// Starts a new session after a pause, or for an older decider.
    fn step_down(&mut self, process: usize) {
        if self.processes[process].mode == Mode::Deciding {
            self.processes[process].hands_over = true;
        }
        self.enter_waiting(process);
    }

    /// Counts nobody as follower, and drops the books that need not be passed on.
    fn forget_others(&mut self, process: usize) {
        let process = &mut self.processes[process];
        let keeps_books = process.keeps_books();
        process.entries = process.entries.map(|entry| if keeps_books { entry.book_only() } else { Entry::default() });
    }

    /// Tells a former decider that stays that its books have arrived. Stored changes nothing in any other process.
    fn confirm_handover(&mut self, me: usize, other: usize) {
        let (sender, entry) = (self.processes[other], self.processes[me].entries[other]);
        if sender.hands_over && !sender.is_leaving && !entry.is_partial {
            self.send(Kind::Stored, me, other, entry.session);
        }
    }

    fn stop(&mut self, process: usize) {
        self.lost_permits += self.processes[process].permits;
        let stopped = &mut self.processes[process];
        (stopped.permits, stopped.is_leaving, stopped.health) = (0, false, Health::Stopped);
        stopped.hands_over = false;
        self.enter_waiting(process);
    }

    /// Returns whether nobody else may have the book of a process: it decides, it leaves and there is no decider, or its
    /// large book has not reached a decider.
    fn is_needed(&self, process: usize) -> bool {
        let has_decider = (0..PROCESSES).any(|other| self.decides(other));
        let has_book = |other: usize| {
            let entry = self.processes[other].entries[process];
            self.decides(other) && entry.session == self.processes[process].session && !entry.is_partial
        };
        let is_moving = self.faults.large && !(0..PROCESSES).any(has_book);
        self.decides(process) || is_moving || (self.processes[process].is_leaving && !has_decider)
    }

    /// Returns the permits that a process knows of.
    pub(crate) fn counted(&self, process: usize) -> u8 {
        let process = &self.processes[process];
        process.permits + process.entries.iter().map(|entry| entry.permits).sum::<u8>()
    }

    fn receive(&mut self, message: Message, without: &Without) {
        let (from, me) = (usize::from(message.from), usize::from(message.to));
        let process = self.processes[me];
        let entry = process.entries[from];
        let answers_session = message.to_session == process.session;
        let is_follower = answers_session && entry.contact == Contact::Joined && entry.session == message.session;
        let follows_sender = Mode::Following { decider: message.from, session: message.session };
        match (message.kind, process.mode) {
            (Kind::Hello, Mode::Deciding) if message.session >= entry.session || without.order => {
                self.hear_greeting(me, message, without);
                if without.whole || !self.processes[from].is_leaving || !self.processes[me].entries[from].is_partial {
                    self.send(Kind::Welcome, me, from, message.session);
                }
                if message.is_short {
                    self.confirm_handover(me, from);
                }
            }
            (Kind::Hello, Mode::Waiting) if from < me => {
                self.enter_waiting(me);
                self.processes[me].mode = follows_sender;
                self.send(Kind::Yes, me, from, message.session);
            }
            (Kind::Yes, Mode::Waiting | Mode::Deciding)
                if (answers_session || without.round) && message.session > entry.session =>
            {
                self.hear_greeting(me, message, without);
            }
            (Kind::Welcome, _) if answers_session && process.is_leaving => self.stop(me),
            (Kind::Welcome, Mode::Waiting) if answers_session => {
                self.processes[me].mode = follows_sender;
                self.forget_others(me);
            }
            (Kind::Stored, Mode::Following { decider, .. }) if decider == message.from && answers_session => {
                self.processes[me].hands_over = false;
                self.forget_others(me);
            }
            (Kind::Ask, Mode::Deciding) if is_follower && self.counted(me) < LIMIT && self.has_fetched(me, without) => {
                self.processes[me].entries[from].permits += 1;
                self.send(Kind::Grant, me, from, message.session);
            }
            (Kind::Grant, mode) => {
                let is_decider = matches!(mode, Mode::Following { decider, .. } if decider == message.from);
                if without.fence || (is_decider && answers_session) {
                    if process.has_caller {
                        (self.processes[me].permits, self.processes[me].has_caller) = (process.permits + 1, false);
                    } else if !without.undo {
                        self.send(Kind::Undo, me, from, message.session);
                    }
                }
            }
            (Kind::Undo, Mode::Deciding) if is_follower => {
                // Without `fence` an Undo can name a permit that is not counted.
                self.processes[me].entries[from].permits = entry.permits.saturating_sub(1);
            }
            (Kind::Probe, Mode::Deciding) if from < me => self.step_down(me),
            _ => {}
        }
    }

    /// Stores the books of a greeting, or notes that they have to be fetched.
    fn hear_greeting(&mut self, me: usize, message: Message, without: &Without) {
        if !message.is_short {
            return self.store(me, message, without);
        }
        let entry = &mut self.processes[me].entries[usize::from(message.from)];
        entry.is_partial |= message.session > entry.session;
        (entry.contact, entry.session) = (Contact::Joined, message.session);
    }

    /// Stores the book of the sender and those that it brings. Of each process the newest session counts.
    fn store(&mut self, me: usize, message: Message, without: &Without) {
        let from = usize::from(message.from);
        let entries = &mut self.processes[me].entries;
        if !without.pass {
            for other in (0..PROCESSES).filter(|&other| other != me && other != from) {
                let brought = message.others[other];
                if brought.session > entries[other].session {
                    entries[other] = Entry { contact: entries[other].contact, ..brought };
                } else if brought.label > entries[other].label {
                    entries[other] = Entry { label: brought.label, permits: brought.permits, ..entries[other] };
                }
            }
            // There is one number for all replaced processes. The larger one counts none of them twice.
            entries[me].permits = entries[me].permits.max(message.others[from].permits);
        }
        if message.session > entries[from].session || entries[from].is_partial || without.order {
            (entries[from].session, entries[from].permits) = (message.session, message.permits);
            entries[from].label = message.session;
        }
        (entries[from].contact, entries[from].is_partial) = (Contact::Joined, false);
    }

    /// Starts a process again. It has a new id and is the youngest, except for those that leave. Others keep the permits
    /// of the old id.
    fn restart(&mut self, process: usize, without: &Without) {
        self.processes[process].health = Health::Running;
        self.processes[process].session += 1;
        let replace = |owner: usize, entries: &mut [Entry; PROCESSES]| {
            if owner != process {
                if !without.keep {
                    entries[owner].permits = LIMIT.min(entries[owner].permits + entries[process].permits);
                }
                entries[process] = Entry::default();
            }
        };
        for (owner, other) in self.processes.iter_mut().enumerate() {
            replace(owner, &mut other.entries);
        }
        for message in &mut self.messages {
            replace(message.from.into(), &mut message.others);
        }
        let leaving = self.processes.iter().filter(|other| other.is_leaving).count();
        self.reorder(process, PROCESSES - 1 - leaving);
    }

    /// Changes the place of a process in the order of age.
    fn reorder(&mut self, process: usize, place: usize) {
        let old = self.clone();
        let new = |at: usize| new_place(process, place, at);
        let new_number = |at: u8| narrow(new(at.into()));
        for at in 0..PROCESSES {
            let mut moved = old.processes[at];
            for other in 0..PROCESSES {
                moved.entries[new(other)] = old.processes[at].entries[other];
            }
            if let Mode::Following { decider, .. } = &mut moved.mode {
                *decider = new_number(*decider);
            }
            self.processes[new(at)] = moved;
            self.is_cut[new(at)] = old.is_cut[at];
        }
        for (message, old) in self.messages.iter_mut().zip(&old.messages) {
            (message.from, message.to) = (new_number(old.from), new_number(old.to));
            for other in 0..PROCESSES {
                message.others[new(other)] = old.others[other];
            }
        }
    }
}

/// Returns where the process at `at` is after another one has moved to `place`.
#[must_use]
pub fn new_place(moved: usize, place: usize, at: usize) -> usize {
    match at {
        at if at == moved => place,
        at if moved < at && at <= place => at - 1,
        at if place <= at && at < moved => at + 1,
        at => at,
    }
}

pub(crate) fn narrow(process: usize) -> u8 {
    u8::try_from(process).unwrap_or(u8::MAX)
}
