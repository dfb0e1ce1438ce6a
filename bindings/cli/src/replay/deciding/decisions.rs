//! Writes decisions as lines of JSON, and computes their digest. docs/internals/decision-log.md describes the lines.

use crate::failure::Failure;
use crate::key_parts;
use ratelimit_core::driver::hex;
use ratelimit_core::{Decision, KeyRef};
use serde::Serialize;
use sha2::{Digest, Sha256};
use std::fs::File;
use std::io::{BufWriter, Write};
use std::path::{Path, PathBuf};

/// The decisions of one limit in their order, as a digest and, if asked, as a file.
#[derive(Debug)]
pub(crate) struct DecisionLog {
    line: Vec<u8>,
    digest: Sha256,
    file: Option<(PathBuf, BufWriter<File>)>,
}

impl DecisionLog {
    /// Creates a log. A file at `path` is replaced.
    pub(crate) fn new(path: Option<&Path>) -> Result<DecisionLog, Failure> {
        let file = path
            .map(|path| Ok((path.to_owned(), BufWriter::new(File::create(path).map_err(Failure::at(path))?))))
            .transpose()?;
        Ok(DecisionLog { line: Vec::new(), digest: Sha256::new(), file })
    }

    /// Adds the decision of a call at `now_ms`.
    pub(crate) fn add(&mut self, key: KeyRef<'_>, now_ms: u64, decision: &Decision) -> Result<(), Failure> {
        self.line.clear();
        let line = Line::new(key, now_ms, decision);
        serde_json::to_writer(&mut self.line, &line).map_err(|error| Failure::output(error.into()))?;
        self.line.push(b'\n');
        self.digest.update(&self.line);
        match &mut self.file {
            Some((path, file)) => file.write_all(&self.line).map_err(Failure::at(path)),
            None => Ok(()),
        }
    }

    /// Finishes the file, and returns the digest as hexadecimal text.
    pub(crate) fn finish(self) -> Result<String, Failure> {
        if let Some((path, mut file)) = self.file {
            file.flush().map_err(Failure::at(&path))?;
        }
        Ok(hex(&self.digest.finalize()))
    }
}

/// Returns whether a line is one of a decision log.
pub(crate) fn is_line(line: &[u8]) -> bool {
    let Ok(object) = serde_json::from_slice::<serde_json::Value>(line) else { return false };
    ["key", "cost", "at_ms", "kind", "reset_after_ms", "policy"].iter().all(|name| object.get(name).is_some())
}

/// One line. The order of its members is part of the format.
///
/// The line records the decision for a call at `decision.at_ms`. The logged request can be earlier, because log times
/// are not monotonic; its decision differs only in having longer waits. Replaying the lines in order at their own times
/// therefore reproduces them.
#[derive(Serialize)]
struct Line {
    key: HexKey,
    cost: u32,
    at_ms: u64,
    kind: &'static str,
    limit: u32,
    remaining: u32,
    reset_after_ms: u64,
    retry_after_ms: Option<u64>,
    policy: u8,
}

#[derive(Serialize)]
#[serde(untagged)]
enum HexKey {
    Plain(String),
    Parts(Vec<String>),
}

impl Line {
    fn new(key: KeyRef<'_>, now_ms: u64, decision: &Decision) -> Line {
        let ahead_ms = decision.at_ms.saturating_sub(now_ms);
        Line {
            key: match key.is_parts() {
                true => HexKey::Parts(key_parts::parts(key.bytes()).into_iter().map(hex).collect()),
                false => HexKey::Plain(hex(key.bytes())),
            },
            cost: decision.cost,
            at_ms: decision.at_ms,
            kind: decision.kind.as_str(),
            limit: decision.limit,
            remaining: decision.remaining,
            reset_after_ms: decision.reset_after_ms.saturating_sub(ahead_ms),
            retry_after_ms: decision.retry_after_ms.map(|wait_ms| wait_ms.saturating_sub(ahead_ms)),
            policy: decision.policy,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ratelimit_core::{AsKey, Key, Limiter};

    fn line(key: impl AsKey, now_ms: u64, decision: &Decision) -> String {
        serde_json::to_string(&Line::new(key.as_key(), now_ms, decision)).unwrap() + "\n"
    }

    #[test]
    fn a_line_is_written_to_the_byte() {
        let limiter: Limiter = "2/s; 3/min".parse().unwrap();
        let decision = limiter.check_at("k\u{7f}", 1500, 2).unwrap();
        assert_eq!(
            line("k\u{7f}", 1500, &decision),
            "{\"key\":\"6b7f\",\"cost\":2,\"at_ms\":1500,\"kind\":\"allowed\",\"limit\":2,\"remaining\":0,\
             \"reset_after_ms\":500,\"retry_after_ms\":0,\"policy\":0}\n"
        );
        let decision = limiter.check_at("k", 1500, 3).unwrap();
        assert_eq!(
            line("", 1500, &decision),
            "{\"key\":\"\",\"cost\":3,\"at_ms\":1500,\"kind\":\"exceeds_limit\",\"limit\":2,\"remaining\":0,\
             \"reset_after_ms\":0,\"retry_after_ms\":null,\"policy\":0}\n"
        );
    }

    #[test]
    fn a_list_of_parts_is_a_list() {
        let limiter: Limiter = "1/s".parse().unwrap();
        let decision = limiter.check_at("k", 0, 1).unwrap();
        for (key, text) in
            [(Key::parts(&["ann", ""]), r#"{"key":["616e6e",""],"#), (Key::parts::<&str>(&[]), r#"{"key":[],"#)]
        {
            assert!(line(key, 0, &decision).starts_with(text));
        }
        assert!(line("3:ann", 0, &decision).starts_with(r#"{"key":"333a616e6e","#));
    }

    #[test]
    fn a_call_that_came_early_is_written_as_one_at_the_time_that_was_used() {
        let limiter: Limiter = "2/s; bucket 3/min".parse().unwrap();
        let mirror: Limiter = "2/s; bucket 3/min".parse().unwrap();
        for now_ms in [1900, 1200, 1100, 2000, 1500, 1999, 0, 5000, 4000] {
            let decision = limiter.check_at("k", now_ms, 1).unwrap();
            let again = mirror.check_at("k", decision.at_ms, 1).unwrap();
            assert_eq!(line("k", now_ms, &decision), line("k", decision.at_ms, &again), "at {now_ms}");
        }
    }
}
