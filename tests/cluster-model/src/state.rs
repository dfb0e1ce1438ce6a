//! What the model knows: three processes, their connections and the messages under way.

/// How many processes there are. Process 0 is the oldest.
pub const PROCESSES: usize = 3;
/// Permits of the only key. Its window never ends, which is the worst case.
pub const LIMIT: u8 = 2;

/// Whether a process runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[allow(missing_docs, reason = "the names say it")]
pub enum Health {
    Running,
    Paused,
    Stopped,
}

/// The role of a process, as `Mode` in `stores/cluster/src/node` has it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Mode {
    /// It looks for a decider.
    Waiting,
    /// It asks a decider, in this session of it.
    Following {
        /// The process that decides.
        decider: u8,
        /// The session that it had.
        session: u8,
    },
    /// It decides.
    Deciding,
}

/// What a process that waits or decides knows of another one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Contact {
    /// It has not answered.
    #[default]
    Unknown,
    /// It follows, or did when it was last heard.
    Joined,
    /// It cannot be reached.
    Unreachable,
}

/// The stored book of another process.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Entry {
    /// Whether the process follows.
    pub contact: Contact,
    /// The session whose book is stored or being fetched; 0 if there is none.
    pub session: u8,
    /// The session from which the permits are. It is earlier than `session` while the book is partial.
    pub label: u8,
    /// The permits of the book.
    pub permits: u8,
    /// Whether the slice with the key has not come yet. Then the permits are those of an older book.
    pub is_partial: bool,
}

impl Entry {
    /// Returns whether the decider waits for a slice of this book.
    pub(crate) fn is_awaited(self) -> bool {
        self.is_partial && self.contact == Contact::Joined
    }

    /// Returns the book as a process passes it on. A partial one is still the older book.
    pub(crate) fn passed_on(self) -> Entry {
        Entry { session: self.label, is_partial: false, ..self.book_only() }
    }

    /// Returns the entry as if the process had not answered.
    pub(crate) fn book_only(self) -> Entry {
        Entry { contact: Contact::Unknown, ..self }
    }
}

/// One process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Process {
    /// Whether it runs.
    pub health: Health,
    /// What it does for others.
    pub mode: Mode,
    /// Its session.
    pub session: u8,
    /// Whether a caller waits for an answer of the decider.
    pub has_caller: bool,
    /// Its own book: the permits that its callers received.
    pub permits: u8,
    /// The books of the others. In its own place: permits of processes that stopped and were replaced, at most `LIMIT`.
    pub entries: [Entry; PROCESSES],
    /// Whether it leaves: it takes no calls, is the youngest, and stops when a decider has its book.
    pub is_leaving: bool,
    /// Whether it has stepped down as decider, and keeps the books until it decides again or the next one confirms them.
    pub hands_over: bool,
}

impl Process {
    /// Returns whether it keeps the books of the others in a new session, and passes them on.
    pub(crate) fn keeps_books(&self) -> bool {
        self.is_leaving || self.hands_over
    }
}

/// The kinds of messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
#[allow(missing_docs, reason = "`stores/cluster/src/node` describes them")]
pub enum Kind {
    Hello,
    Yes,
    Welcome,
    Ask,
    Grant,
    Undo,
    Probe,
    Stored,
}

/// A message under way.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Message {
    /// What it says.
    pub kind: Kind,
    /// The sender.
    pub from: u8,
    /// The receiver.
    pub to: u8,
    /// The sender's session.
    pub session: u8,
    /// The receiver's session that it answers; 0 in Hello and Probe.
    pub to_session: u8,
    /// Whether a Hello or Yes leaves out the books, so that the decider has to fetch them.
    pub is_short: bool,
    /// The sender's book, in Hello and Yes.
    pub permits: u8,
    /// The books of others that the sender passes on.
    pub others: [Entry; PROCESSES],
}

/// How many faults of each kind can still happen.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Faults {
    /// One link between two processes breaks.
    pub cuts: u8,
    /// One process loses its links to both others.
    pub splits: u8,
    /// A process stops and loses everything.
    pub crashes: u8,
    /// A process is paused.
    pub pauses: u8,
    /// The connection of a follower closes.
    pub resets: u8,
    /// A process leaves in order.
    pub leaves: u8,
    /// Whether the books are too large for a greeting, so that the decider fetches them in slices.
    pub large: bool,
}

/// Rules that are left out, to see what fails without them.
#[derive(Clone, Copy, Debug, Default)]
#[allow(missing_docs, clippy::struct_excessive_bools, reason = "each is one rule")]
pub struct Without {
    pub collect: bool,
    pub order: bool,
    pub undo: bool,
    pub relay: bool,
    pub fence: bool,
    pub keep: bool,
    pub pass: bool,
    pub thaw: bool,
    pub probe: bool,
    pub live: bool,
    pub round: bool,
    pub confirm: bool,
    pub fetch: bool,
    pub whole: bool,
}

/// Everything at one moment.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct State {
    /// The processes, the oldest first.
    pub processes: [Process; PROCESSES],
    /// Link `i` is between the two processes other than `i`.
    pub is_cut: [bool; PROCESSES],
    /// The messages under way, in no order.
    pub messages: Vec<Message>,
    /// Faults that can still happen.
    pub faults: Faults,
    /// 1, and 1 more for each time that a group of processes came apart or a decider was paused.
    pub groups: u8,
    /// Deciders that crashed.
    pub crashed_deciders: u8,
    /// Permits of processes that stopped.
    pub lost_permits: u8,
}

impl State {
    /// Returns the start: all processes run and look for a decider.
    #[must_use]
    pub fn new(faults: Faults) -> State {
        let process = Process {
            health: Health::Running,
            mode: Mode::Waiting,
            session: 1,
            has_caller: false,
            permits: 0,
            entries: [Entry::default(); PROCESSES],
            is_leaving: false,
            hands_over: false,
        };
        State {
            processes: [process; PROCESSES],
            is_cut: [false; PROCESSES],
            messages: Vec::new(),
            faults,
            groups: 1,
            crashed_deciders: 0,
            lost_permits: 0,
        }
    }

    pub(crate) fn runs(&self, process: usize) -> bool {
        self.processes[process].health == Health::Running
    }

    /// Returns whether messages pass between two processes: directly, or through the third one.
    #[must_use]
    pub fn has_path(&self, a: usize, b: usize, without: &Without) -> bool {
        let third = PROCESSES - a - b;
        !self.is_cut[third] || (!without.relay && self.runs(third) && !self.is_cut[a] && !self.is_cut[b])
    }

    /// Returns whether a process runs and messages reach it.
    #[must_use]
    pub fn reaches(&self, from: usize, to: usize, without: &Without) -> bool {
        self.runs(to) && self.has_path(from, to, without)
    }

    /// Returns whether any process has neither stopped nor begun to leave.
    pub(crate) fn any_stays(&self) -> bool {
        self.processes.iter().any(|process| process.health != Health::Stopped && !process.is_leaving)
    }

    /// Returns whether a decider has every share of the key that it can get.
    pub(crate) fn has_fetched(&self, process: usize, without: &Without) -> bool {
        without.fetch || !self.processes[process].entries.iter().any(|entry| entry.is_awaited())
    }

    pub(crate) fn decides(&self, process: usize) -> bool {
        self.runs(process) && self.processes[process].mode == Mode::Deciding
    }

    /// Returns the process that this one follows, if that one counts it as follower in the same session.
    #[must_use]
    pub fn followed(&self, follower: usize) -> Option<usize> {
        let Mode::Following { decider, session } = self.processes[follower].mode else { return None };
        let (at, decider) = (usize::from(decider), &self.processes[usize::from(decider)]);
        let entry = decider.entries[follower];
        let is_same_session = decider.session == session && entry.session == self.processes[follower].session;
        let answers = decider.health != Health::Stopped && !matches!(decider.mode, Mode::Following { .. });
        (answers && is_same_session && entry.contact == Contact::Joined).then_some(at)
    }

    /// Returns how many groups the running processes form. Links count, not the rules that use them.
    pub(crate) fn count_groups(&self) -> u8 {
        let reaches = |a, b| self.reaches(a, b, &Without::default());
        let firsts = (0..PROCESSES).filter(|&b| self.runs(b) && !(0..b).any(|a| reaches(b, a)));
        u8::try_from(firsts.count()).unwrap_or(0).max(1)
    }

    /// Returns whether each group has one decider, whom all others in it follow.
    #[must_use]
    pub fn is_settled(&self, without: &Without) -> bool {
        (0..PROCESSES).filter(|&process| self.runs(process)).all(|process| {
            let is_only_decider =
                |other| other == process || !self.reaches(process, other, &Without::default()) || !self.decides(other);
            let owes_slices = |other: usize| {
                self.processes[process].entries[other].is_awaited() && self.reaches(process, other, without)
            };
            !self.processes[process].is_leaving
                && match self.processes[process].mode {
                    Mode::Waiting => false,
                    Mode::Following { .. } => self.followed(process).is_some_and(|decider| {
                        self.processes[decider].mode == Mode::Deciding && self.reaches(process, decider, without)
                    }),
                    Mode::Deciding => (0..PROCESSES).all(is_only_decider) && !(0..PROCESSES).any(owes_slices),
                }
        })
    }
}
