//! The vectors of calls that wait: a step of a world can bring the answers of earlier calls.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::io::Result as IoResult;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Wake, Waker};

use serde::Deserialize;

use crate::worlds::generated;
use crate::{Decision, Failure, Key, Limiter, Policy, Stats, Vectors};

/// Runs calls that wait for one limiter through steps, in order. The clock begins at 0.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct WaitingWorld {
    #[serde(rename = "type")]
    kind: String,
    /// What the case is called, once in its file.
    pub name: String,
    /// Why the case is there, to be printed when it fails.
    pub why: String,
    /// The public faults that the case shows, by number.
    #[serde(default)]
    pub fault: Vec<u64>,
    /// The limiter's policies.
    pub policies: Vec<Policy>,
    /// The limiter's cap; none for the default.
    pub max_identities: Option<u64>,
    /// How many calls can wait; none for the default.
    pub max_waiters: Option<u32>,
    /// What is asked of it, and what is answered.
    pub steps: Vec<WaitingStep>,
}

/// One event, and the calls that end with it.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[allow(missing_docs, reason = "the words are the contract's own")]
pub struct WaitingStep {
    #[serde(flatten)]
    pub event: Event,
    /// Exactly these calls have ended, in this order, once all calls that were woken have run.
    pub answers: Vec<Answer>,
}

/// What happens, with the result that is expected at once.
///
/// `Start` calls `consume` without waiting for its result; without `timeout_ms` the call waits for ever. `Cancel` ends
/// such a call without an answer. `Advance` moves the clock. The others are calls at the clock's time.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(tag = "op", rename_all = "snake_case", deny_unknown_fields)]
#[allow(missing_docs, reason = "the words are the contract's own")]
pub enum Event {
    Start { waiter: usize, key: Key, cost: u64, timeout_ms: Option<u64> },
    Cancel { waiter: usize },
    Advance { ms: u64 },
    Check { key: Key, cost: u64, expect: Decision },
    Refund { key: Key, decision: Decision, expect: Refunded },
    Reset { key: Key, expect: Reset },
    Sweep { expect: Swept },
    Clear,
    Close,
    Stats { expect: Counted },
}

#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[allow(missing_docs, reason = "the words are the contract's own")]
#[serde(deny_unknown_fields)]
pub struct Refunded {
    pub refunded: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[allow(missing_docs, reason = "the words are the contract's own")]
#[serde(deny_unknown_fields)]
pub struct Reset {
    pub had_row: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[allow(missing_docs, reason = "the words are the contract's own")]
#[serde(deny_unknown_fields)]
pub struct Swept {
    pub removed: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[allow(missing_docs, reason = "the words are the contract's own")]
#[serde(deny_unknown_fields)]
pub struct Counted {
    pub stats: Stats,
}

/// How a call that waited ended. `timed_out` belongs to the decision.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(untagged, deny_unknown_fields)]
#[allow(missing_docs, reason = "the words are the contract's own")]
pub enum Answer {
    Decided { waiter: usize, decision: Decision, timed_out: bool },
    Failed { waiter: usize, error: Failure },
}

/// Makes limiters whose calls can wait.
pub trait WaitingSubject {
    /// The limiters that it makes.
    type Limiter: Waits;

    /// Creates the limiter of a world.
    fn make_waiting(&self, world: &WaitingWorld) -> Self::Limiter;
}

/// A limiter whose calls can wait.
#[allow(clippy::missing_errors_doc, reason = "an error is the implementation's own, in shared words")]
pub trait Waits: Limiter {
    /// A call that waits. Dropping it ends the wait.
    type Waiting;

    /// Prepares a call. It joins the others when it is polled.
    fn start(&self, key: &Key, cost: u64, timeout_ms: Option<u64>) -> Result<Self::Waiting, Failure>;

    /// Moves a call on at `now_ms`.
    fn poll(&self, waiting: &mut Self::Waiting, now_ms: u64, waker: &Waker) -> Progress;

    /// Ends all waiting.
    fn close(&self);

    /// Moves the limiter's own clock, if it has one that can be moved.
    fn set_time(&self, _now_ms: u64) {}
}

/// How far a call is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Progress {
    /// It has to be polled when it is woken, or after this time.
    Sleeps(Option<u64>),
    /// It has its decision, which says or does not say that it timed out, or an error.
    Done(Result<(Decision, bool), Failure>),
}

/// Which of several calls that have something to do is polled first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Order {
    /// The one that came first.
    First,
    /// The one that came last. The answers must be the same, in any order.
    Last,
}

impl Vectors {
    /// Reads the cases of calls that wait, each with the name of its file.
    ///
    /// # Errors
    /// As for [`load`](Vectors::load).
    pub fn load_waiting() -> IoResult<Vec<(String, WaitingWorld)>> {
        Vectors::load_listed_as(|index| index.waiting_files)
    }
}

/// Makes random worlds with `generate.py --waiting seed count`. In them the clock also jumps past the times of several
/// calls, so they hold in the order [`First`](Order::First) only.
///
/// # Errors
/// Python cannot be started, or a world cannot be read.
pub fn random_worlds(seed: u64, count: usize) -> IoResult<Vec<WaitingWorld>> {
    generated("--waiting", seed, count)
}

#[derive(Default)]
struct Woken(AtomicBool);

impl Wake for Woken {
    fn wake(self: Arc<Woken>) {
        self.0.store(true, Ordering::Relaxed);
    }
}

struct Call<W> {
    waiting: W,
    woken: Arc<Woken>,
    until_ms: Option<u64>,
}

struct Run<L: Waits> {
    limiter: L,
    order: Order,
    now_ms: u64,
    calls: BTreeMap<usize, Call<L::Waiting>>,
}

/// Runs a world as an executor does: a call is polled if it was woken or its time has come.
///
/// # Errors
/// The first step that went wrong: its number from 0, what was expected, and what came out.
pub fn drive_waiting<S: WaitingSubject>(subject: &S, world: &WaitingWorld, order: Order) -> Result<(), String> {
    let mut run = Run { limiter: subject.make_waiting(world), order, now_ms: 0, calls: BTreeMap::new() };
    for (number, step) in world.steps.iter().enumerate() {
        let wrong = |difference| format!("step {number}: {:?}: {difference}", step.event);
        let mut answers = run.begin(&step.event).map_err(wrong)?;
        answers.extend(run.settle());
        let mut expected = step.answers.clone();
        if order == Order::Last {
            answers.sort_by_key(Answer::waiter);
            expected.sort_by_key(Answer::waiter);
        }
        same(&expected, &answers).map_err(wrong)?;
    }
    Ok(())
}

fn same<T: Debug + PartialEq>(expected: &T, got: &T) -> Result<(), String> {
    if expected == got { Ok(()) } else { Err(format!("\n    expected {expected:?}\n    got      {got:?}")) }
}

impl Answer {
    fn waiter(&self) -> usize {
        match self {
            Answer::Decided { waiter, .. } | Answer::Failed { waiter, .. } => *waiter,
        }
    }
}

impl<L: Waits> Run<L> {
    /// Lets an event happen. A call that cannot even begin is answered at once.
    fn begin(&mut self, event: &Event) -> Result<Vec<Answer>, String> {
        let (limiter, now_ms) = (&self.limiter, self.now_ms);
        match event {
            Event::Start { waiter, key, cost, timeout_ms } => match limiter.start(key, *cost, *timeout_ms) {
                Ok(waiting) => {
                    self.calls.insert(*waiter, Call { waiting, woken: Arc::default(), until_ms: Some(0) });
                }
                Err(error) => return Ok(vec![Answer::Failed { waiter: *waiter, error }]),
            },
            Event::Cancel { waiter } => drop(self.calls.remove(waiter)),
            Event::Advance { ms } => {
                self.now_ms += ms;
                self.limiter.set_time(self.now_ms);
            }
            Event::Check { key, cost, expect } => same(&Ok(*expect), &limiter.check(key, *cost, now_ms))?,
            Event::Refund { key, decision, expect } => {
                same(&Ok(expect.refunded), &limiter.refund(key, decision, now_ms))?;
            }
            Event::Reset { key, expect } => same(&expect.had_row, &limiter.reset(key))?,
            Event::Sweep { expect } => same(&Ok(expect.removed), &limiter.sweep(now_ms))?,
            Event::Clear => limiter.clear(),
            Event::Close => limiter.close(),
            Event::Stats { expect } => same(&expect.stats, &limiter.stats())?,
        }
        Ok(Vec::new())
    }

    /// Polls the calls that have something to do until there is none; returns the answers.
    fn settle(&mut self) -> Vec<Answer> {
        let mut answers = Vec::new();
        while let Some(number) = self.next() {
            let Some(call) = self.calls.get_mut(&number) else { break };
            call.woken.0.store(false, Ordering::Relaxed);
            match self.limiter.poll(&mut call.waiting, self.now_ms, &Arc::clone(&call.woken).into()) {
                Progress::Sleeps(wait_ms) => call.until_ms = wait_ms.map(|wait_ms| self.now_ms + wait_ms),
                Progress::Done(answer) => {
                    self.calls.remove(&number);
                    answers.push(match answer {
                        Ok((decision, timed_out)) => Answer::Decided { waiter: number, decision, timed_out },
                        Err(error) => Answer::Failed { waiter: number, error },
                    });
                }
            }
        }
        answers
    }

    fn next(&self) -> Option<usize> {
        let is_due = |call: &Call<L::Waiting>| {
            call.woken.0.load(Ordering::Relaxed) || call.until_ms.is_some_and(|until_ms| until_ms <= self.now_ms)
        };
        let mut due = self.calls.iter().filter(|(_, call)| is_due(call)).map(|(number, _)| *number);
        if self.order == Order::First { due.next() } else { due.next_back() }
    }
}
