//! Replays the requests of logs against each limit.

use crate::failure::Failure;
use crate::replay::args::ReplayArgs;
use crate::replay::deciding::batch::{Batch, Place};
use crate::replay::deciding::decisions::DecisionLog;
use crate::replay::deciding::identity::Identities;
use crate::replay::deciding::order::{Disorder, Held, Queue};
use crate::replay::deciding::simulation::{Outcome, Simulation};
use crate::replay::deciding::timeline::Timeline;
use crate::replay::input::progress;
use crate::replay::input::source::Source;
use crate::replay::reading::merge::Merge;
use crate::replay::reading::parser::Request;
use crate::replay::reading::query::Query;
use crate::replay::reading::read_log::ReadLog;
use std::time::{Duration, Instant};

/// The results of a replay.
#[derive(Debug)]
pub(crate) struct Replayed {
    pub(crate) logs: Vec<ReadLog>,
    pub(crate) tally: Tally,
    pub(crate) identities: Identities,
    pub(crate) timeline: Option<Timeline>,
    pub(crate) outcomes: Vec<Outcome>,
    /// The time from the first byte to the last decision.
    pub(crate) spent: Duration,
}

/// Counts over all logs.
#[derive(Debug, Default)]
pub(crate) struct Tally {
    /// Requests that were checked against the limits.
    pub(crate) requests: u64,
    /// The earliest and the latest time of these requests.
    pub(crate) span_ms: Option<(u64, u64)>,
    /// Requests that were read after a later one.
    pub(crate) read: Disorder,
    /// Requests that were decided after a later one.
    pub(crate) decided: Disorder,
    /// Some time is not a whole minute.
    pub(crate) has_seconds: bool,
}

/// Replays logs as the command line asks.
pub(crate) fn replay(args: &ReplayArgs) -> Result<Replayed, Failure> {
    let sources: Vec<Source> = args.logs.iter().map(|path| Source::new(path)).collect();
    let query = Query::new(args);
    let began = Instant::now();
    let progress = progress::bar(&sources);
    let mut merge = Merge::new(sources, &query, &progress)?;
    // This creates the file of `--decisions`, so it comes after every log was found readable.
    let mut run = Run::new(args)?;
    let mut queue = Queue::new(query.order);
    while merge.next(|log, key, request| queue.push(run.count(log, key, request)))? {
        queue.due(false).try_for_each(|request| run.add(request))?;
    }
    queue.due(true).try_for_each(|request| run.add(request))?;
    run.decide()?;
    progress.finish_and_clear();
    run.finish(merge.finish(), began)
}

/// A replay in progress.
struct Run<'a> {
    args: &'a ReplayArgs,
    batch: Batch,
    simulations: Vec<Simulation>,
    identities: Identities,
    timeline: Option<Timeline>,
    tally: Tally,
}

impl<'a> Run<'a> {
    fn new(args: &'a ReplayArgs) -> Result<Run<'a>, Failure> {
        let simulation = |limit: &_| {
            let log = args.logs_decisions().then(|| DecisionLog::new(args.decisions.as_deref())).transpose()?;
            Simulation::new(Clone::clone(limit), args.max_identities, log, args.plot.is_some())
        };
        Ok(Run {
            args,
            batch: Batch::default(),
            simulations: args.limits.iter().map(simulation).collect::<Result<_, _>>()?,
            identities: Identities::default(),
            timeline: args.plot.is_some().then(Timeline::default),
            tally: Tally::default(),
        })
    }

    /// Counts a request of the log with this index.
    fn count(&mut self, log: usize, text: &[u8], request: &Request) -> Held {
        let normalize = |key: &mut Vec<u8>| self.args.key.normalize(text, self.args.ipv6_prefix, key);
        let identity = self.identities.count_text(text, normalize);
        self.tally.count(request.time_ms);
        if let Some(timeline) = &mut self.timeline {
            timeline.count(request.time_ms);
        }
        Held { identity, time_ms: request.time_ms, cost: request.cost, place: Place { log, line: request.line } }
    }

    /// Adds a request that the reorder buffer has released.
    fn add(&mut self, Held { identity, time_ms, cost, place }: Held) -> Result<(), Failure> {
        self.tally.decided.count(time_ms);
        self.batch.push(self.identities.get(identity).0, identity, time_ms, cost, place);
        if self.batch.is_full() { self.decide() } else { Ok(()) }
    }

    /// Checks the requests of the batch against each limit.
    fn decide(&mut self) -> Result<(), Failure> {
        for simulation in &mut self.simulations {
            simulation.run(&self.batch, &self.args.key, self.identities.len())?;
        }
        self.batch.clear();
        Ok(())
    }

    fn finish(self, logs: Vec<ReadLog>, began: Instant) -> Result<Replayed, Failure> {
        if logs.iter().all(|log| log.layout.is_none()) {
            let names: Vec<String> = logs.iter().map(|log| log.source.to_string()).collect();
            return Err(Failure::NoLog(format!("{}: there are no requests", names.join(", "))));
        }
        let outcomes = self.simulations.into_iter().map(Simulation::finish).collect::<Result<_, _>>()?;
        Ok(Replayed {
            logs,
            tally: self.tally,
            identities: self.identities,
            timeline: self.timeline,
            outcomes,
            spent: began.elapsed(),
        })
    }
}

impl Tally {
    fn count(&mut self, time_ms: u64) {
        self.requests += 1;
        let (from, to) = self.span_ms.unwrap_or((time_ms, time_ms));
        self.read.count(time_ms);
        self.has_seconds = self.has_seconds || !time_ms.is_multiple_of(60_000);
        self.span_ms = Some((from.min(time_ms), to.max(time_ms)));
    }
}
