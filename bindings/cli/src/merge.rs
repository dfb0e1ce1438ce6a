//! Merges the requests of several logs by time.
//!
//! Rotated logs are consecutive, while logs from different servers overlap. A log is kept open only during its time
//! range.

use crate::failure::Failure;
use crate::requests::{Query, ReadLog, Request, Requests};
use crate::source::Source;
use indicatif::ProgressBar;

/// How many logs keep their file open. The usual soft limit is 256 descriptors on macOS, and 1,024 on Linux.
const MAX_DESCRIPTORS: usize = 200;

/// Several logs that are read together.
#[derive(Debug)]
pub(crate) struct Merge<'a> {
    query: &'a Query<'a>,
    progress: &'a ProgressBar,
    logs: Vec<Log<'a>>,
}

/// One of the logs.
#[derive(Debug)]
struct Log<'a> {
    source: Source,
    /// The time of the next request, or `None` at the end.
    next_ms: Option<u64>,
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
        let log = |source: Source| {
            let is_opened_again = !is_only && source.is_repeatable();
            let bar = if is_opened_again { &ProgressBar::hidden() } else { progress };
            let requests = Requests::open(source.clone(), query, bar, true)?;
            let next_ms = requests.next_ms();
            Ok(match next_ms {
                Some(_) if is_opened_again => Log { source, next_ms, open: None, read: None },
                Some(_) => Log { source, next_ms, open: Some(Box::new(requests)), read: None },
                None => Log { source, next_ms, open: None, read: Some(requests.finish()) },
            })
        };
        Ok(Merge { query, progress, logs: sources.into_iter().map(log).collect::<Result<_, _>>()? })
    }

    /// Gives some of the next requests to `take`, with the index of their log. Returns `false` at the end of all logs.
    pub(crate) fn next(&mut self, mut take: impl FnMut(usize, &[u8], &Request)) -> Result<bool, Failure> {
        let times = || self.logs.iter().enumerate().filter_map(|(index, log)| Some((log.next_ms?, index)));
        let Some((_, index)) = times().min() else { return Ok(false) };
        let others_ms = times().filter(|(_, other)| *other != index).map(|(next_ms, _)| next_ms).min();
        let open_logs = || self.logs.iter().filter(|log| log.open.is_some()).count();
        let has_descriptor = self.logs[index].open.is_some() || open_logs() < MAX_DESCRIPTORS;
        let log = &mut self.logs[index];
        let mut requests = match log.open.take() {
            Some(requests) => requests,
            None => Box::new(Requests::open(log.source.clone(), self.query, self.progress, has_descriptor)?),
        };
        requests.take(others_ms.unwrap_or(u64::MAX), |key, request| take(index, key, request))?;
        log.next_ms = requests.next_ms();
        if log.next_ms.is_some() {
            log.open = Some(requests);
        } else {
            log.read = Some(requests.finish());
        }
        Ok(true)
    }

    /// Returns what the logs contained, in the order in which they were given.
    pub(crate) fn finish(self) -> Vec<ReadLog> {
        self.logs.into_iter().filter_map(|log| log.read).collect()
    }
}
