//! What can happen next.

use crate::state::{Contact, Health, Kind, LIMIT, Message, Mode, PROCESSES, Process, State, Without};

/// One event. Numbers are processes, or the links that do not end at them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the names say it")]
pub enum Step {
    Crash(usize),
    Restart(usize),
    Pause(usize),
    Resume(usize),
    Cut(usize),
    Mend(usize),
    /// Cuts the links of this process to both others.
    Split(usize),
    MendAll,
    /// Closes the connection of a follower.
    Reset(usize),
    Leave(usize),
    /// A Hello or a Probe is lost. Any other loss ends its connection.
    Lose(Message),

    /// A leaving process stops, because nobody else is left.
    StopAlone(usize),
    /// A leaving process reaches nobody until its deadline. It stops, and reports that its counts may be lost.
    TimeOut(usize),
    /// A decider gets the slice with the key from another process.
    Fetch(usize, usize),
    /// A follower notices that its decider does not answer any more.
    LoseDecider(usize),
    /// A process that waits notices that the session of a follower has ended.
    NoticeEnd(usize, usize),
    GiveUpOn(usize, usize),
    FindAgain(usize, usize),
    SendHello(usize, usize),
    SendProbe(usize, usize),
    Decide(usize),
    GrantToSelf(usize),
    SendAsk(usize),
    CallerLeaves(usize),
    Receive(Message),
    /// A message that cannot arrive is dropped.
    Drop(Message),
}

impl Step {
    /// Returns whether the step no longer happens when faults stop.
    #[must_use]
    pub fn is_fault(self) -> bool {
        use Step::{Crash, Cut, Leave, Lose, Mend, MendAll, Pause, Reset, Restart, Resume, Split};
        matches!(
            self,
            Crash(_)
                | Restart(_)
                | Pause(_)
                | Resume(_)
                | Cut(_)
                | Mend(_)
                | Split(_)
                | MendAll
                | Reset(_)
                | Leave(_)
                | Lose(_)
        )
    }
}

impl State {
    /// Returns what can happen next, with at most `most_messages` under way.
    #[must_use]
    pub fn steps(&self, without: &Without, most_messages: usize) -> Vec<Step> {
        let mut steps = Vec::with_capacity(16);
        let has_room = self.messages.len() < most_messages;
        for process in 0..PROCESSES {
            self.add_faults(process, &mut steps);
            if self.runs(process) {
                match self.processes[process].mode {
                    Mode::Waiting => self.add_waiting(process, without, has_room, &mut steps),
                    Mode::Following { .. } => self.add_following(process, without, has_room, &mut steps),
                    Mode::Deciding => self.add_deciding(process, without, has_room, &mut steps),
                }
            }
        }
        self.add_links(&mut steps);
        self.add_messages(without, &mut steps);
        steps
    }

    fn others(process: usize) -> impl Iterator<Item = usize> {
        (0..PROCESSES).filter(move |&other| other != process)
    }

    fn add_faults(&self, process: usize, steps: &mut Vec<Step>) {
        let Self { processes, faults, .. } = self;
        match processes[process].health {
            Health::Stopped => steps.push(Step::Restart(process)),
            Health::Paused => steps.push(Step::Resume(process)),
            Health::Running => {
                if faults.pauses > 0 {
                    steps.push(Step::Pause(process));
                }
                let can_stay = |other| self.runs(other) && !processes[other].is_leaving;
                if faults.leaves > 0 && !processes[process].is_leaving && Self::others(process).any(can_stay) {
                    steps.push(Step::Leave(process));
                }
            }
        }
        if faults.crashes > 0 && processes[process].health != Health::Stopped {
            steps.push(Step::Crash(process));
        }
    }

    fn add_waiting(&self, me: usize, without: &Without, has_room: bool, steps: &mut Vec<Step>) {
        let mut is_complete = true;
        for other in Self::others(me) {
            let follows = self.followed(other) == Some(me);
            let can_reach = self.reaches(me, other, without);
            match self.processes[me].entries[other].contact {
                Contact::Joined => {
                    if !follows {
                        steps.push(Step::NoticeEnd(me, other));
                        is_complete &= without.live;
                    }
                }
                Contact::Unknown => {
                    is_complete = false;
                    let can_hear = self.processes[other].health != Health::Stopped && self.has_path(me, other, without);
                    if has_room && can_hear && !self.has_said_hello(me, other) {
                        steps.push(Step::SendHello(me, other));
                    }
                    if !can_reach {
                        steps.push(Step::GiveUpOn(me, other));
                    }
                }
                Contact::Unreachable => {
                    if can_reach {
                        steps.push(Step::FindAgain(me, other));
                    }
                }
            }
        }
        if is_complete || without.collect {
            let stop = if self.any_stays() && !without.confirm { Step::TimeOut(me) } else { Step::StopAlone(me) };
            steps.push(if self.processes[me].is_leaving { stop } else { Step::Decide(me) });
        }
    }

    fn add_following(&self, me: usize, without: &Without, has_room: bool, steps: &mut Vec<Step>) {
        let Process { mode: Mode::Following { decider, session }, has_caller, is_leaving, .. } = self.processes[me]
        else {
            return;
        };
        let at = usize::from(decider);
        // The decider may not have received this answer yet.
        let answer = self.message(Kind::Yes, me, at, session);
        let is_followed = self.followed(me).is_some() || self.messages.contains(&answer);
        if !self.reaches(me, at, without) || !is_followed {
            steps.push(Step::LoseDecider(me));
        } else {
            if self.faults.resets > 0 {
                steps.push(Step::Reset(me));
            }
            // It repeats its Hello to its decider, and greets any other process on a new connection.
            for other in Self::others(me) {
                let can_hear = self.processes[other].health != Health::Stopped && self.has_path(me, other, without);
                if is_leaving && has_room && can_hear && !self.has_said_hello(me, other) {
                    steps.push(Step::SendHello(me, other));
                }
            }
        }
        if has_caller {
            steps.push(Step::CallerLeaves(me));
        } else if has_room && !is_leaving {
            steps.push(Step::SendAsk(me));
        }
    }

    fn add_deciding(&self, me: usize, without: &Without, has_room: bool, steps: &mut Vec<Step>) {
        if self.counted(me) < LIMIT && self.has_fetched(me, without) {
            steps.push(Step::GrantToSelf(me));
        }
        for other in Self::others(me) {
            let entry = self.processes[me].entries[other];
            if entry.is_awaited() && !self.reaches(me, other, without) {
                steps.push(Step::GiveUpOn(me, other));
            } else if entry.is_awaited() && entry.session == self.processes[other].session {
                steps.push(Step::Fetch(me, other));
            }
            if without.keep
                && self.processes[me].entries[other].contact == Contact::Joined
                && self.followed(other) != Some(me)
            {
                steps.push(Step::NoticeEnd(me, other));
            }
            let is_sent = |message: &Message| {
                (message.kind, usize::from(message.from), usize::from(message.to)) == (Kind::Probe, me, other)
            };
            // A Probe changes nothing in another state.
            let decides = self.processes[other].mode == Mode::Deciding && self.has_path(me, other, without);
            if decides && !without.probe && has_room && !self.messages.iter().any(is_sent) {
                steps.push(Step::SendProbe(me, other));
            }
        }
    }

    /// Returns whether a Hello of this session is under way.
    fn has_said_hello(&self, from: usize, to: usize) -> bool {
        let session = self.processes[from].session;
        let is_same = |message: &Message| (usize::from(message.from), usize::from(message.to)) == (from, to);
        self.messages.iter().any(|sent| sent.kind == Kind::Hello && is_same(sent) && sent.session == session)
    }

    fn add_links(&self, steps: &mut Vec<Step>) {
        for link in 0..PROCESSES {
            if self.is_cut[link] {
                steps.push(Step::Mend(link));
            } else if self.faults.cuts > 0 {
                steps.push(Step::Cut(link));
            }
            if self.faults.splits > 0 && self.is_cut == [false; PROCESSES] {
                steps.push(Step::Split(link));
            }
        }
        if self.is_cut.iter().filter(|cut| **cut).count() > 1 {
            steps.push(Step::MendAll);
        }
    }

    fn add_messages(&self, without: &Without, steps: &mut Vec<Step>) {
        for (index, &message) in self.messages.iter().enumerate() {
            if self.messages[..index].contains(&message) {
                continue;
            }
            let (from, to) = (usize::from(message.from), usize::from(message.to));
            let can_be_lost = matches!(message.kind, Kind::Hello | Kind::Probe);
            if self.reaches(from, to, without) {
                steps.push(Step::Receive(message));
                if can_be_lost {
                    steps.push(Step::Lose(message));
                }
            } else if can_be_lost || message.session != self.processes[from].session {
                steps.push(Step::Drop(message));
            }
        }
    }
}
