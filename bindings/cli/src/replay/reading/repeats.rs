//! Leaves out the lines that repeat a request, in logs that have a main line for each.
//!
//! Lines are not merged by request ID, because many IDs are constant, or the same for a whole trace.

use crate::replay::log::{Forwarding, Kind, Server};
use crate::replay::reading::read_log::{Parsed, ReadLog};
use foldhash::HashSet;
use std::collections::BTreeMap;

/// A log normally has one main line per request. Suppose that an application logs completions only for failures: its
/// few main lines would then replace all requests. Above this ratio, the other lines therefore count too.
const MAX_REQUESTS_PER_MAIN_LINE: u64 = 4;
/// Above this ratio, most requests have no main line, and the report warns that they were left out.
const MAX_REQUESTS_PER_MAIN_LINE_WITHOUT_WARNING: u64 = 2;
/// How many request IDs are remembered to count distinct requests. It must be well above the requests in flight.
const MAX_IDS: usize = 3000;

/// The lines of one log that may be repeats. They are held for a batch, because a main line can come after them.
#[derive(Debug, Default)]
pub(crate) struct Repeats {
    held: Vec<HeldLine>,
    servers: BTreeMap<Server, LineCounts>,
    recent_ids: HashSet<u64>,
}

#[derive(Debug)]
struct HeldLine {
    kind: Kind,
    parsed: Parsed,
    forwarding: Forwarding,
}

/// Counts of one server's lines that have the key and the cost.
#[derive(Debug, Default)]
struct LineCounts {
    main_lines: u64,
    /// An estimate of the number of requests that the other lines are about.
    other_requests: u64,
    /// Some other lines were not left out.
    has_counted_others: bool,
}

impl Repeats {
    /// Returns the number of held lines.
    pub(crate) fn len(&self) -> usize {
        self.held.len()
    }

    /// Holds a line until [`resolve`](Repeats::resolve). `parsed` has an index into the batch, so the batch must not
    /// shrink before then.
    pub(crate) fn hold(&mut self, kind: Kind, parsed: Parsed, forwarding: Forwarding) {
        match (kind, parsed) {
            (Kind::Main(server), Parsed::Limited { .. }) => self.servers.entry(server).or_default().main_lines += 1,
            (Kind::Other(server, id), Parsed::Limited { .. }) => {
                if self.recent_ids.len() == MAX_IDS {
                    self.recent_ids.clear();
                }
                if id.is_none_or(|id| self.recent_ids.insert(id)) {
                    self.servers.entry(server).or_default().other_requests += 1;
                }
            }
            _ => {}
        }
        self.held.push(HeldLine { kind, parsed, forwarding });
    }

    /// Counts the held lines in `log`, and returns the indexes in the batch of the requests that are repeats.
    pub(crate) fn resolve(&mut self, log: &mut ReadLog) -> Vec<usize> {
        let mut left_out = Vec::new();
        for line in self.held.drain(..) {
            let Kind::Other(server, _) = line.kind else {
                log.count(line.parsed, &line.forwarding);
                continue;
            };
            let counts = self.servers.entry(server).or_default();
            if counts.has_enough_main_lines(server) {
                log.repeated += 1;
                left_out.extend(line.parsed.index());
            } else {
                log.count(line.parsed, &line.forwarding);
                counts.has_counted_others |= line.parsed.index().is_some();
            }
        }
        log.lacks_main_lines = self.servers.iter().any(|(server, counts)| counts.lacks_main_lines(*server));
        left_out
    }
}

impl LineCounts {
    /// Returns whether the server has enough main lines to leave out its other lines.
    fn has_enough_main_lines(&self, server: Server) -> bool {
        let are_enough = match server {
            Server::PinoHttp | Server::Fastify => self.other_requests <= self.main_lines * MAX_REQUESTS_PER_MAIN_LINE,
            // A rotated log can begin with many disconnections.
            Server::Daphne => true,
        };
        self.main_lines > 0 && are_enough
    }

    /// Returns whether the figures need a warning. They are too high if other lines were counted beside main lines, and
    /// too low if most requests were left out for lack of a main line.
    fn lacks_main_lines(&self, server: Server) -> bool {
        let are_most_left_out = self.other_requests > self.main_lines * MAX_REQUESTS_PER_MAIN_LINE_WITHOUT_WARNING;
        match server {
            Server::PinoHttp | Server::Fastify => self.main_lines > 0 && (self.has_counted_others || are_most_left_out),
            // If a WebSocket has no main line, it connected before the log began.
            Server::Daphne => false,
        }
    }
}
