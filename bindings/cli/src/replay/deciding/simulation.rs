//! Checks the requests of logs against one limit.

use crate::failure::Failure;
use crate::limit::Limit;
use crate::replay::deciding::batch::{Batch, Place};
use crate::replay::deciding::decisions::DecisionLog;
use crate::replay::deciding::timeline::Timeline;
use crate::replay::key::KeySpec;
use ratelimit_core::{Config, Decision, Kind, Limiter};
use std::time::{Duration, Instant};

/// How many of the first denials, and of the longest waits, are kept.
const KEPT: usize = 3;

/// A denied request.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Denial {
    pub(crate) identity: usize,
    pub(crate) time_ms: u64,
    pub(crate) place: Place,
    pub(crate) decision: Decision,
}

/// A limiter and what it decided.
#[derive(Debug)]
pub(crate) struct Simulation {
    limit: Limit,
    limiter: Limiter,
    log: Option<DecisionLog>,
    timeline: Option<Timeline>,
    /// The number of denials per identity.
    refused: Vec<u64>,
    first: Vec<Denial>,
    longest: Vec<Denial>,
    peak: u64,
    /// The number of allowed requests until the rows are counted again.
    until_count: u64,
    spent: Duration,
}

/// The results of a simulation.
#[derive(Debug)]
pub(crate) struct Outcome {
    pub(crate) limit: Limit,
    pub(crate) allowed: u64,
    pub(crate) denied: u64,
    pub(crate) saturated: u64,
    pub(crate) exceeds_limit: u64,
    /// The peak number of rows. It is sampled, so it can be low by up to 1/64.
    pub(crate) peak: u64,
    /// The number of denials per identity.
    pub(crate) refused: Vec<u64>,
    /// The first denials, in log order.
    pub(crate) first: Vec<Denial>,
    /// The longest waits, at most one for each identity. The longest is first.
    pub(crate) longest: Vec<Denial>,
    pub(crate) timeline: Option<Timeline>,
    pub(crate) digest: Option<String>,
    /// The time that the decisions needed.
    pub(crate) spent: Duration,
}

impl Simulation {
    /// Creates a limiter. The core validates `max_identities`.
    pub(crate) fn new(
        limit: Limit,
        max_identities: u64,
        log: Option<DecisionLog>,
        with_timeline: bool,
    ) -> Result<Simulation, Failure> {
        let config = Config::stack(limit.policies.clone()).max_identities(max_identities);
        let limiter = Limiter::from_config(config).map_err(|error| Failure::Usage(error.to_string()))?;
        Ok(Simulation {
            limit,
            limiter,
            log,
            timeline: with_timeline.then(Timeline::default),
            refused: Vec::new(),
            first: Vec::new(),
            longest: Vec::new(),
            peak: 0,
            until_count: 1,
            spent: Duration::ZERO,
        })
    }

    /// Checks the requests of a batch in their order. Up to now the logs have this many `identities`.
    pub(crate) fn run(&mut self, batch: &Batch, keys: &KeySpec, identities: usize) -> Result<(), Failure> {
        let began = Instant::now();
        self.refused.resize(identities, 0);
        for (bytes, request) in batch.iter() {
            let key = keys.key(bytes);
            let decision = self
                .limiter
                .check_at(key, request.time_ms, u64::from(request.cost))
                .map_err(|error| Failure::Usage(error.to_string()))?;
            if let Some(log) = &mut self.log {
                log.add(key, request.time_ms, &decision)?;
            }
            if decision.is_allowed() {
                self.count_rows();
            } else {
                let (identity, time_ms, place) = (request.identity, request.time_ms, request.place);
                self.add_denial(Denial { identity, time_ms, place, decision });
            }
        }
        self.spent += began.elapsed();
        Ok(())
    }

    /// Returns the results.
    pub(crate) fn finish(mut self) -> Result<Outcome, Failure> {
        self.peak = self.peak.max(self.limiter.len());
        let stats = self.limiter.stats();
        Ok(Outcome {
            limit: self.limit,
            allowed: stats.allowed,
            denied: stats.denied,
            saturated: stats.saturated,
            exceeds_limit: stats.exceeds_limit,
            peak: self.peak,
            refused: self.refused,
            first: self.first,
            longest: self.longest,
            timeline: self.timeline,
            digest: self.log.map(DecisionLog::finish).transpose()?,
            spent: self.spent,
        })
    }

    /// Samples the row count, because counting visits every row. Only an allowed request adds a row, so the error
    /// between two samples is at most 1/64.
    fn count_rows(&mut self) {
        self.until_count -= 1;
        if self.until_count == 0 {
            let rows = self.limiter.len();
            self.peak = self.peak.max(rows);
            self.until_count = rows / 64 + 1;
        }
    }

    fn add_denial(&mut self, refusal: Denial) {
        self.refused[refusal.identity] += 1;
        if refusal.decision.kind == Kind::Saturated {
            self.peak = self.limiter.max_identities();
        }
        if let Some(timeline) = &mut self.timeline {
            timeline.count(refusal.time_ms);
        }
        if self.first.len() < KEPT {
            self.first.push(refusal);
        }
        self.rank(refusal);
    }

    /// Keeps the longest waits. A longer wait replaces that of the same identity, or else the shortest. Of two equal
    /// waits the earlier one stays.
    fn rank(&mut self, refusal: Denial) {
        let wait = |refusal: &Denial| refusal.decision.retry_after_ms;
        if wait(&refusal).is_none() {
            return;
        }
        if self.longest.len() == KEPT && self.longest.iter().all(|kept| wait(kept) >= wait(&refusal)) {
            return;
        }
        match self.longest.iter().position(|kept| kept.identity == refusal.identity) {
            Some(same) if wait(&self.longest[same]) >= wait(&refusal) => return,
            Some(same) => self.longest[same] = refusal,
            None => self.longest.push(refusal),
        }
        self.longest.sort_by_key(|kept| std::cmp::Reverse(wait(kept)));
        self.longest.truncate(KEPT);
    }
}
