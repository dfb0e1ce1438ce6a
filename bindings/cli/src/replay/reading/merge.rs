//! Merges the requests of several logs by time.
//!
//! Rotated logs are consecutive, while logs from different servers overlap. A log is kept open only during its time
//! range.

use crate::failure::Failure;
use crate::replay::input::source::Source;
use crate::replay::reading::parser::Request;
use crate::replay::reading::query::Query;
use crate::replay::reading::read_log::ReadLog;
use crate::replay::reading::requests::Requests;
use indicatif::ProgressBar;
use std::cmp::Reverse;
use std::collections::BinaryHeap;

/// How many logs keep their file open. The usual soft limit is 256 descriptors on macOS, and 1,024 on Linux.
const MAX_DESCRIPTORS: usize = 200;

/// Several logs that are read together.
#[derive(Debug)]
pub(crate) struct Merge<'a> {
    query: &'a Query<'a>,
    progress: &'a ProgressBar,
    logs: Vec<Log<'a>>,
    /// The time of the next request and the index of each log that has not ended, the earliest first.
    upcoming: BinaryHeap<Reverse<(u64, usize)>>,
    open_logs: usize,
}

/// One of the logs.
#[derive(Debug)]
struct Log<'a> {
    source: Source,
    open: Option<Box<Requests<'a>>>,
    read: Option<ReadLog>,
}

impl<'a> Merge<'a> {
    /// Reads the first requests of each log.
    pub(crate) fn new(
        sources: Vec<Source>,
        query: &'a Query<'a>,
        progress: &'a ProgressBar,
    ) -> Result<Merge<'a>, Failure> {
        let is_only = sources.len() == 1;
        let hidden = ProgressBar::hidden();
        let mut merge = Merge { query, progress, logs: Vec::new(), upcoming: BinaryHeap::new(), open_logs: 0 };
        for (index, source) in sources.into_iter().enumerate() {
            merge.logs.push(Log { source: source.clone(), open: None, read: None });
            if is_only || !source.is_repeatable() {
                let requests = merge.open(index)?;
                merge.put_back(index, requests);
                continue;
            }
            let mut requests = Requests::open(source, query, &hidden, true)?;
            match requests.first_ms()? {
                Some(first_ms) => merge.upcoming.push(Reverse((first_ms, index))),
                None => merge.logs[index].read = Some(requests.finish()),
            }
        }
        Ok(merge)
    }

    /// Gives some of the next requests to `take`, with the index of their log. Returns `false` at the end of all logs.
    pub(crate) fn next(&mut self, mut take: impl FnMut(usize, &[u8], &Request)) -> Result<bool, Failure> {
        let Some(Reverse((_, index))) = self.upcoming.pop() else { return Ok(false) };
        let others_ms = self.upcoming.peek().map_or(u64::MAX, |Reverse((next_ms, _))| *next_ms);
        let mut requests = match self.logs[index].open.take() {
            Some(requests) => requests,
            None => self.open(index)?,
        };
        requests.take(others_ms, |key, request| take(index, key, request))?;
        self.put_back(index, requests);
        Ok(true)
    }

    /// Opens a log and reads its first requests.
    fn open(&mut self, index: usize) -> Result<Box<Requests<'a>>, Failure> {
        let source = self.logs[index].source.clone();
        let holds_descriptor = self.open_logs < MAX_DESCRIPTORS || !source.is_repeatable();
        let mut requests = Requests::open(source, self.query, self.progress, holds_descriptor)?;
        requests.fill()?;
        self.open_logs += 1;
        Ok(Box::new(requests))
    }

    /// Queues an open log for its next request, or closes it at its end.
    fn put_back(&mut self, index: usize, requests: Box<Requests<'a>>) {
        if let Some(next_ms) = requests.next_ms() {
            self.upcoming.push(Reverse((next_ms, index)));
            self.logs[index].open = Some(requests);
        } else {
            self.logs[index].read = Some(requests.finish());
            self.open_logs -= 1;
        }
    }

    /// Returns what the logs contained, in the order in which they were given.
    pub(crate) fn finish(self) -> Vec<ReadLog> {
        self.logs.into_iter().filter_map(|log| log.read).collect()
    }
}
