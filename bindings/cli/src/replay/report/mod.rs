//! The report of a replay, as a table or as JSON. Both have the same figures.

mod proxies;
mod table;
mod warnings;

use crate::key_parts;
use crate::replay::args::ReplayArgs;
use crate::replay::deciding::simulation::{Denial, Outcome};
use crate::replay::key::KeySpec;
use crate::replay::log::{Format, Header};
use crate::replay::reading::read_log::{ReadLog, SHOWN};
use crate::replay::run::Replayed;
use crate::text;
use serde::{Serialize, Serializer};
use std::cmp::Reverse;
use std::time::Duration;

/// How many of the most denied identities are listed.
const TOP_DENIED: usize = 5;

/// The figures of a replay. The JSON has its members in this order.
#[derive(Debug, Serialize)]
pub(crate) struct Report {
    logs: Vec<LogReport>,
    key: String,
    cost: Option<String>,
    max_identities: u64,
    /// Requests that were checked against each limit.
    requests: u64,
    not_limited: NotLimited,
    identities: usize,
    /// The earliest and the latest time of a request.
    from_ms: Option<u64>,
    to_ms: Option<u64>,
    /// Requests that are earlier than one before them, and the greatest difference.
    backward: u64,
    backward_ms: u64,
    bad_lines: u64,
    first_bad_lines: Vec<BadLine>,
    /// Hints that the results may be misleading.
    warnings: Vec<String>,
    spent_us: u64,
    requests_per_second: u64,
    limits: Vec<LimitReport>,
}

#[derive(Debug, Serialize)]
struct LogReport {
    name: String,
    format: Option<Format>,
    /// What is before each line, as it comes from syslog or Docker.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    headers: Vec<Header>,
    /// The number of the word that is the client's address, if other words are before it.
    #[serde(skip_serializing_if = "Option::is_none")]
    client_word: Option<usize>,
    /// Requests of a proxy, whose client is in `X-Forwarded-For`.
    #[serde(skip_serializing_if = "Option::is_none")]
    forwarded: Option<u64>,
    /// Where the times are from, if they are the starts of the requests and not the lines' timestamps.
    #[serde(skip_serializing_if = "Option::is_none")]
    time_source: Option<String>,
    lines: u64,
    /// Lines that are left out, because another line counts their request.
    #[serde(skip_serializing_if = "Option::is_none")]
    repeated_lines: Option<u64>,
    bad_lines: u64,
}

/// Requests that were not checked, by reason.
#[derive(Debug, Serialize)]
struct NotLimited {
    without_key: u64,
    without_cost: u64,
}

#[derive(Debug, Serialize)]
struct BadLine {
    log: String,
    line: u64,
    reason: String,
}

#[derive(Debug, Serialize)]
struct LimitReport {
    limit: String,
    allowed: u64,
    denied: u64,
    saturated: u64,
    exceeds_limit: u64,
    /// The greatest number of identities with a row at one time.
    peak_tracked: u64,
    /// Identities with at least one denial.
    identities_refused: usize,
    requests_per_second: u64,
    first_refusals: Vec<DenialReport>,
    longest_waits: Vec<DenialReport>,
    most_refused: Vec<DeniedKey>,
    #[serde(skip_serializing_if = "Option::is_none")]
    digest: Option<String>,
}

#[derive(Debug, Serialize)]
struct DenialReport {
    log: String,
    line: u64,
    time_ms: u64,
    key: KeyText,
    kind: &'static str,
    policy: u8,
    retry_after_ms: Option<u64>,
}

#[derive(Debug, Serialize)]
struct DeniedKey {
    key: KeyText,
    refused: u64,
    requests: u64,
}

/// A key as a string, or a list of strings if it is composite. Invalid UTF-8 is replaced.
#[derive(Debug)]
enum KeyText {
    Plain(Vec<u8>),
    Parts(Vec<Vec<u8>>),
}

impl Report {
    /// Creates the report of a replay.
    pub(crate) fn new(args: &ReplayArgs, replayed: &Replayed) -> Report {
        let tally = &replayed.tally;
        let first_bad = replayed.logs.iter().flat_map(|log| {
            log.first_bad.iter().map(|(line, reason)| BadLine {
                log: log.source.to_string(),
                line: *line,
                reason: reason.clone(),
            })
        });
        Report {
            logs: replayed.logs.iter().map(LogReport::new).collect(),
            key: args.key.text().to_owned(),
            cost: args.cost.clone(),
            max_identities: args.max_identities,
            requests: tally.requests,
            not_limited: NotLimited {
                without_key: replayed.logs.iter().map(|log| log.keyless).sum(),
                without_cost: replayed.logs.iter().map(|log| log.costless).sum(),
            },
            identities: replayed.identities.len(),
            from_ms: tally.span_ms.map(|(from, _)| from),
            to_ms: tally.span_ms.map(|(_, to)| to),
            backward: tally.read.requests,
            backward_ms: tally.read.most_ms,
            bad_lines: replayed.logs.iter().map(|log| log.bad).sum(),
            first_bad_lines: first_bad.take(SHOWN).collect(),
            warnings: warnings::find(args, replayed),
            spent_us: u64::try_from(replayed.spent.as_micros()).unwrap_or(u64::MAX),
            requests_per_second: per_second(tally.requests, replayed.spent),
            limits: replayed.outcomes.iter().map(|outcome| LimitReport::new(outcome, &args.key, replayed)).collect(),
        }
    }

    /// Returns the report as indented JSON.
    pub(crate) fn json(&self) -> serde_json::Result<String> {
        serde_json::to_string_pretty(self).map(|json| json + "\n")
    }
}

impl LogReport {
    fn new(log: &ReadLog) -> LogReport {
        let layout = log.layout.as_ref();
        LogReport {
            name: log.source.to_string(),
            format: layout.map(|layout| layout.format),
            headers: layout.map(|layout| layout.headers.clone()).unwrap_or_default(),
            client_word: layout.map(|layout| layout.client_word).filter(|word| *word > 1),
            forwarded: Some(log.forwarded).filter(|forwarded| *forwarded > 0),
            time_source: log.start.map(|start| start.to_string()),
            lines: log.lines,
            repeated_lines: Some(log.repeated).filter(|repeated| *repeated > 0),
            bad_lines: log.bad,
        }
    }
}

impl LimitReport {
    fn new(outcome: &Outcome, keys: &KeySpec, replayed: &Replayed) -> LimitReport {
        let refusals =
            |refusals: &[Denial]| refusals.iter().map(|refusal| DenialReport::new(refusal, keys, replayed)).collect();
        let refused = outcome.refused.iter().filter(|&&refused| refused > 0).count();
        LimitReport {
            limit: outcome.limit.to_string(),
            allowed: outcome.allowed,
            denied: outcome.denied,
            saturated: outcome.saturated,
            exceeds_limit: outcome.exceeds_limit,
            peak_tracked: outcome.peak,
            identities_refused: refused,
            requests_per_second: per_second(replayed.tally.requests, outcome.spent),
            first_refusals: refusals(&outcome.first),
            longest_waits: refusals(&outcome.longest),
            most_refused: most_refused(outcome, keys, replayed),
            digest: outcome.digest.clone(),
        }
    }
}

impl DenialReport {
    fn new(refusal: &Denial, keys: &KeySpec, replayed: &Replayed) -> DenialReport {
        DenialReport {
            log: replayed.logs.get(refusal.place.log).map(|log| log.source.to_string()).unwrap_or_default(),
            line: refusal.place.line,
            time_ms: refusal.time_ms,
            key: KeyText::new(replayed.identities.get(refusal.identity).0, keys),
            kind: refusal.decision.kind.as_str(),
            policy: refusal.decision.policy,
            retry_after_ms: refusal.decision.retry_after_ms,
        }
    }
}

/// Returns the identities with the most denials. Ties go to the one seen first.
fn most_refused(outcome: &Outcome, keys: &KeySpec, replayed: &Replayed) -> Vec<DeniedKey> {
    let mut ranked: Vec<(usize, u64)> =
        outcome.refused.iter().copied().enumerate().filter(|&(_, refused)| refused > 0).collect();
    ranked.sort_by_key(|&(identity, refused)| (Reverse(refused), identity));
    ranked.truncate(TOP_DENIED);
    let listed = |(identity, refused)| {
        let (key, requests) = replayed.identities.get(identity);
        DeniedKey { key: KeyText::new(key, keys), refused, requests }
    };
    ranked.into_iter().map(listed).collect()
}

impl KeyText {
    fn new(bytes: &[u8], keys: &KeySpec) -> KeyText {
        if keys.is_parts() {
            KeyText::Parts(key_parts::parts(bytes).into_iter().map(<[u8]>::to_vec).collect())
        } else {
            KeyText::Plain(bytes.to_vec())
        }
    }

    /// Returns the key as text that is safe to print on a terminal.
    fn printable(&self) -> String {
        match self {
            KeyText::Plain(bytes) => text::printable(bytes),
            KeyText::Parts(parts) => parts.iter().map(|part| text::printable(part)).collect::<Vec<_>>().join(", "),
        }
    }
}

impl Serialize for KeyText {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            KeyText::Plain(bytes) => serializer.serialize_str(&String::from_utf8_lossy(bytes)),
            KeyText::Parts(parts) => serializer.collect_seq(parts.iter().map(|part| String::from_utf8_lossy(part))),
        }
    }
}

/// Returns the number of requests per second.
fn per_second(requests: u64, spent: Duration) -> u64 {
    let rate = u128::from(requests) * 1_000_000_000 / spent.as_nanos().max(1);
    u64::try_from(rate).unwrap_or(u64::MAX)
}
