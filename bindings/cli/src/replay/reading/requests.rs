//! Reads the requests of one log in batches, and leaves out those that are far ahead of their neighbours.

use crate::calendar;
use crate::failure::Failure;
use crate::replay::deciding::order::Order;
use crate::replay::input::lines::Lines;
use crate::replay::input::source::Source;
use crate::replay::reading::neighbours::{self, NEIGHBOURS, Neighbours};
use crate::replay::reading::parser::{BATCH_SIZE, Parser, Request};
use crate::replay::reading::query::Query;
use crate::replay::reading::read_log::{PROBED, ReadLog};
use indicatif::ProgressBar;

/// Reads the requests of one log, some hundreds at a time.
#[derive(Debug)]
pub(crate) struct Requests<'a> {
    query: &'a Query<'a>,
    lines: Lines,
    ended: bool,
    parser: Parser<'a>,
    neighbours: Neighbours,
    /// The requests that can be taken now are `parser.requests()[next..ready]`.
    next: usize,
    ready: usize,
}

impl<'a> Requests<'a> {
    /// Opens a log. Its first requests are ready after [`fill`](Requests::fill).
    pub(crate) fn open(
        source: Source,
        query: &'a Query<'a>,
        progress: &ProgressBar,
        holds_descriptor: bool,
    ) -> Result<Requests<'a>, Failure> {
        let lines = source.open(progress, holds_descriptor)?;
        let parser = Parser::new(source, query);
        Ok(Requests { query, lines, ended: false, parser, neighbours: Neighbours::default(), next: 0, ready: 0 })
    }

    /// Returns whether a file that was just opened is an access log: one of its first lines is a request.
    pub(crate) fn is_log(&mut self) -> bool {
        while self.parser.log.layout.is_none() && self.parser.log.bad < PROBED {
            let Ok(Some((number, line))) = self.lines.next() else { break };
            // Only a table with a time column fails here, as when its dates need `--date-format`.
            if self.parser.line(&line, number).is_err() {
                return true;
            }
        }
        self.parser.log.layout.is_some() || self.parser.log.first_prefixed.is_some()
    }

    /// Returns the time of the first request of a log that was just opened. It reads as few lines as it can.
    pub(crate) fn first_ms(&mut self) -> Result<Option<u64>, Failure> {
        self.read(1 + NEIGHBOURS)?;
        if let [first, after @ ..] = self.parser.requests() {
            let after_ms = || after.iter().take(NEIGHBOURS).map(|request| request.written_ms);
            if !Neighbours::default().is_far_ahead(first.written_ms, after_ms) {
                return Ok(Some(first.time_ms));
            }
        }
        self.fill()?;
        Ok(self.next_ms())
    }

    /// Returns the time of the next request, or `None` at the end of the log.
    pub(crate) fn next_ms(&self) -> Option<u64> {
        self.parser.requests()[self.next..self.ready].first().map(|request| request.time_ms)
    }

    /// Gives the next requests and the texts of their keys to `take`, up to the first one that is later than `until_ms`.
    pub(crate) fn take(&mut self, until_ms: u64, mut take: impl FnMut(&[u8], &Request)) -> Result<(), Failure> {
        for request in &self.parser.requests()[self.next..self.ready] {
            if request.time_ms > until_ms {
                return Ok(());
            }
            take(self.parser.key(request), request);
            self.next += 1;
        }
        self.fill()
    }

    /// Returns what the log contained.
    pub(crate) fn finish(self) -> ReadLog {
        self.parser.log
    }

    /// Reads more requests if none is ready. Requests are ready when enough of those after them were read.
    pub(crate) fn fill(&mut self) -> Result<(), Failure> {
        while self.next == self.ready {
            self.parser.drop_first(self.next);
            self.read(BATCH_SIZE)?;
            let unsure = if self.ended { 0 } else { NEIGHBOURS };
            (self.next, self.ready) = (0, self.parser.requests().len() - unsure);
            self.leave_out_far_ahead();
            self.parser.count_formats(self.ready);
            if self.ended {
                break;
            }
        }
        Ok(())
    }

    /// Reads until the parser holds `count` requests, or the log ends.
    fn read(&mut self, count: usize) -> Result<(), Failure> {
        while !self.ended && self.parser.requests().len() < count {
            self.read_with_repeats(count)?;
            self.parser.leave_out_repeats();
        }
        Ok(())
    }

    /// Reads lines until the parser holds `count` requests, some of which may be repeats, or the log ends.
    fn read_with_repeats(&mut self, count: usize) -> Result<(), Failure> {
        while !self.ended && self.parser.requests().len() < count {
            match self.lines.next().map_err(|error| self.parser.log.source.failed(error))? {
                Some((number, line)) => {
                    self.parser.log.lines = number;
                    self.parser.line(&line, number)?;
                    self.parser.log.has_nul |= self.lines.is_after_nul();
                }
                None => {
                    self.ended = true;
                    self.parser.end()?;
                }
            }
            self.parser.check(self.ended)?;
        }
        Ok(())
    }

    /// Removes requests that are far ahead of their neighbours, and reports them as bad lines.
    fn leave_out_far_ahead(&mut self) {
        let requests = self.parser.requests();
        let mut far_ahead = Vec::new();
        for (at, request) in requests[..self.ready].iter().enumerate() {
            let after = || requests[at + 1..].iter().take(NEIGHBOURS).map(|request| request.written_ms);
            if self.neighbours.is_far_ahead(request.written_ms, after) {
                far_ahead.push(at);
            }
        }
        let are_kept = || match self.query.order {
            Order::File => false,
            Order::Time => {
                neighbours::are_unsorted(requests[..self.ready].iter().map(|request| request.written_ms), &far_ahead)
            }
            Order::Sort => true,
        };
        if far_ahead.is_empty() || are_kept() {
            return;
        }
        for &at in &far_ahead {
            let Request { line, written_ms, .. } = self.parser.requests()[at];
            let reason = || format!("left out: {} is far ahead of the lines around it", calendar::text(written_ms));
            self.parser.log.add_bad(line, reason);
        }
        self.ready -= far_ahead.len();
        self.parser.remove(&far_ahead);
    }
}
