//! The script that decides: its text, its argument and its answers.

use ratelimit_core::driver::Reply;
use ratelimit_core::{Decision, Kind, Policy};
use redis::{Cmd, Value};
use std::sync::Arc;

/// The files of the algorithms, in the order of their numbers.
const ALGORITHMS: [&str; 3] = [
    include_str!("lua/fixed_window.lua"),
    include_str!("lua/token_bucket.lua"),
    include_str!("lua/sliding_window.lua"),
];
/// Bytes of a decision as the script writes it.
pub(crate) const DECISION_BYTES: usize = 27;

/// What is asked for a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Question {
    pub(crate) verb: Verb,
    pub(crate) cost: u32,
    /// Replaces the server's clock.
    pub(crate) now_ms: Option<u64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verb {
    Take,
    Peek,
    Refund { taken_ms: u64 },
    Reset,
}

/// The script for the policies of a limiter.
pub(crate) struct Script {
    /// How the names of the limiter's keys begin.
    pub(crate) prefix: Arc<str>,
    /// The name under which a server keeps the text.
    pub(crate) hash: Arc<str>,
    pub(crate) limits: Vec<u32>,
    text: String,
    /// The policies as the script reads them.
    policies: Vec<u8>,
}

impl Script {
    /// Returns the script with the algorithms that the policies use, because the server runs all of it at each call.
    pub(crate) fn new(prefix: &str, policies: &[Policy]) -> Script {
        let data: Vec<_> = policies.iter().map(Policy::data).collect();
        let is_used = |number: usize| data.iter().any(|policy| usize::from(policy.number) == number);
        let used = (1..).zip(ALGORITHMS).filter(|(number, _)| is_used(*number)).map(|(_, text)| text);
        let files = [include_str!("lua/begin.lua")].into_iter().chain(used).chain([include_str!("lua/step.lua")]);
        // Each connection sends the text once, so comments are left out.
        let lines = files.flat_map(str::lines).map(str::trim_start).filter(|line| !line.starts_with("--"));
        let text = lines.collect::<Vec<_>>().join("\n");
        let numbers = |policy: &ratelimit_core::PolicyData| {
            [policy.number.into(), policy.limit, policy.window_ms, policy.refill.unwrap_or(0)]
        };
        Script {
            prefix: prefix.into(),
            hash: redis::Script::new(&text).get_hash().into(),
            limits: data.iter().map(|policy| u32::try_from(policy.limit).unwrap_or(u32::MAX)).collect(),
            text,
            policies: data.iter().flat_map(numbers).flat_map(seven_bytes).collect(),
        }
    }

    /// Returns the command that asks `times` times for each key.
    pub(crate) fn command(&self, with_text: bool, question: Question, keys: &[&[u8]], times: u8) -> Cmd {
        let (verb, taken_ms) = match question.verb {
            Verb::Take => (b't', 0),
            Verb::Peek => (b'p', 0),
            Verb::Refund { taken_ms } => (b'r', taken_ms),
            Verb::Reset => (b'd', 0),
        };
        let argument = [
            &[verb, times, question.now_ms.is_some().into()][..],
            &seven_bytes(question.now_ms.unwrap_or(0)),
            &question.cost.to_be_bytes(),
            &seven_bytes(taken_ms),
            &self.policies,
        ];
        let mut command = Cmd::with_capacity(4 + keys.len(), 256);
        command.arg(if with_text { ("EVAL", &*self.text) } else { ("EVALSHA", &*self.hash) });
        command.arg(keys.len()).arg(keys).arg(argument.concat());
        command
    }

    /// Returns the replies for so many calls, or nothing if the answer is none of the script.
    pub(crate) fn replies(&self, question: Question, calls: usize, answer: &Value) -> Option<Vec<Reply>> {
        let Value::BulkString(bytes) = answer else { return None };
        let split = |size| (bytes.len() == size * calls).then(|| bytes.chunks(size));
        match question.verb {
            Verb::Take | Verb::Peek => split(DECISION_BYTES)?.map(|one| self.decision(question.cost, one)).collect(),
            Verb::Refund { .. } | Verb::Reset => Some(split(4)?.map(number).map(Reply::Count).collect()),
        }
    }

    fn decision(&self, cost: u32, bytes: &[u8]) -> Option<Reply> {
        let mut decision = Decision::default();
        decision.kind = if bytes[0] == 1 { Kind::Allowed } else { Kind::Denied };
        (decision.policy, decision.limit) = (bytes[1], *self.limits.get(usize::from(bytes[1]))?);
        (decision.cost, decision.remaining) = (cost, number(&bytes[2..6]).try_into().ok()?);
        (decision.reset_after_ms, decision.retry_after_ms) = (number(&bytes[6..13]), Some(number(&bytes[13..20])));
        decision.at_ms = number(&bytes[20..]);
        Some(Reply::Decision(decision))
    }
}

fn seven_bytes(number: u64) -> [u8; 7] {
    let [_, bytes @ ..] = number.min(u64::MAX >> 8).to_be_bytes();
    bytes
}

fn number(bytes: &[u8]) -> u64 {
    bytes.iter().fold(0, |number, byte| number << 8 | u64::from(*byte))
}
