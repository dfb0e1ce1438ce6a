//! The vectors of limits over HTTP: each is a question with one answer.

use std::fs;
use std::io::Result;
use std::path::Path;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer};

use crate::vectors::{malformed, read};
use crate::{Decision, Failure, Policy};

/// Bytes. In the files they are text or hex.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(try_from = "crate::Key")]
pub struct Bytes(pub Vec<u8>);

impl TryFrom<crate::Key> for Bytes {
    type Error = String;

    fn try_from(key: crate::Key) -> std::result::Result<Bytes, String> {
        match key {
            crate::Key::Text(text) => Ok(Bytes(text.into_bytes())),
            crate::Key::Bytes(bytes) => Ok(Bytes(bytes)),
            crate::Key::Parts(_) => Err("expected bytes, not a list of parts".to_owned()),
        }
    }
}

/// The trusted proxies: their number or their networks.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(untagged)]
#[allow(missing_docs, reason = "the words are the contract's own")]
pub enum Proxies {
    Hops(u64),
    Networks(Vec<String>),
}

/// How to find a client. Options that are left out have defaults.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs, reason = "the words are the contract's own")]
pub struct ClientOptions {
    pub trusted_proxies: Option<Proxies>,
    pub forwarding_field: Option<String>,
    pub ipv6_prefix: Option<u64>,
}

/// The policies of a limit: as numbers, or as a policy string if they have calendars or steps.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(untagged)]
#[allow(missing_docs, reason = "the words are the contract's own")]
pub enum Policies {
    Numbers(Vec<Policy>),
    /// Only in the files that the index lists as `concurrency_http_files`.
    Concurrency(u32),
    /// Only in `calendar_http_files`.
    Text(String),
}

/// A limit with its decision. Options that are left out have defaults.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs, reason = "the words are the contract's own")]
pub struct Limit {
    pub policies: Policies,
    #[serde(default)]
    pub names: Vec<String>,
    pub fields: Option<String>,
    pub saturated_status: Option<u64>,
    /// None for a limit that was not asked.
    pub decision: Option<Decided>,
}

/// A decision, and whether it was made without the store.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[allow(missing_docs, reason = "the words are the contract's own")]
pub struct Decided {
    #[serde(flatten)]
    pub decision: Decision,
    #[serde(default)]
    pub degraded: bool,
}

/// The response to a refused request.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs, reason = "the words are the contract's own")]
pub struct Refusal {
    pub status: u64,
    pub content_type: String,
    pub body: String,
}

/// What happened to a request: the handler's status, `refused_within` or `none`.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(untagged)]
#[allow(missing_docs, reason = "the words are the contract's own")]
pub enum Ended {
    Status(u16),
    Word(String),
}

/// The question of a case, with the expected answer.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case", deny_unknown_fields)]
#[allow(missing_docs, reason = "the words are the contract's own")]
pub enum Question {
    /// The key of an address, or none.
    Address { text: Bytes, ipv6_prefix: u8, expect: AddressIs },
    /// The client, from the peer and all lines of the forwarding header.
    Client { options: ClientOptions, peer: Option<Bytes>, lines: Vec<Bytes>, expect: Outcome<ClientIs> },
    /// The key from a header's lines, or none.
    Header { lines: Vec<Bytes>, expect: HeaderIs },
    /// The key of several parts, or none.
    Parts { parts: Vec<Option<Bytes>>, expect: Joined },
    /// The headers of a response, outermost limit first, and the denial if the last limit denied. There is a warning if
    /// a policy's name in the response is not the one that the user gave it.
    Answer { limits: Vec<Limit>, accept: Vec<Bytes>, expect: Outcome<Answer> },
    /// The denial of a request without a key.
    MissingKey { accept: Vec<Bytes>, expect: Refused },
    /// Whether a request's permits are refunded after its response.
    Refund { refund_if: Vec<[u64; 2]>, outcome: Ended, expect: Outcome<Refund> },
}

/// An answer or an error.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(untagged)]
#[allow(missing_docs, reason = "the words are the contract's own")]
pub enum Outcome<T> {
    Error { error: Failure },
    Is(T),
}

macro_rules! answers {
    ($($name:ident { $($field:ident: $kind:ty),* })*) => {$(
        #[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
        #[serde(deny_unknown_fields)]
        #[allow(missing_docs, reason = "the words are the contract's own")]
        pub struct $name { $(pub $field: $kind),* }
    )*};
}

answers! {
    AddressIs { key: Option<String> }
    ClientIs { key: String, untrusted_field: bool }
    HeaderIs { key: Option<Bytes> }
    Joined { joined: Option<Bytes> }
    Answer { fields: Vec<(String, String)>, refusal: Option<Refusal>, warning: Option<String> }
    Refused { refusal: Refusal }
    Refund { refund: bool }
    Pause { pause_ms: u64 }
}

/// A response to a paced client, with the pause that it asks for.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[allow(missing_docs, reason = "the words are the contract's own")]
#[serde(deny_unknown_fields)]
pub struct PauseQuestion {
    #[serde(rename = "type")]
    _type: String,
    pub status: u16,
    /// Pairs of name and value.
    pub headers: Vec<(Bytes, Bytes)>,
    pub now_ms: u64,
    pub max_pause_ms: u64,
    pub backoff_ms: u64,
    pub expect: Pause,
}

/// One case.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HttpCase<Q = Question> {
    /// File and name.
    pub place: String,
    /// The reason for the case, printed if it fails.
    pub why: String,
    /// The question, with the expected answer.
    pub question: Q,
}

#[derive(Deserialize)]
struct Index {
    http_files: Vec<Listed>,
    calendar_http_files: Vec<Listed>,
    concurrency_http_files: Vec<Listed>,
    pause_files: Vec<Listed>,
}

#[derive(Deserialize)]
struct Listed {
    file: String,
    cases: usize,
}

#[derive(Deserialize)]
#[serde(bound = "Q: DeserializeOwned")]
struct Written<Q> {
    cases: Vec<WrittenCase<Q>>,
}

struct WrittenCase<Q> {
    name: String,
    why: String,
    question: Q,
}

impl<'de, Q: DeserializeOwned> Deserialize<'de> for WrittenCase<Q> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> std::result::Result<WrittenCase<Q>, D::Error> {
        let mut case = serde_json::Map::<String, serde_json::Value>::deserialize(from)?;
        let mut text = |name| match case.remove(name) {
            Some(serde_json::Value::String(text)) => text,
            _ => String::new(),
        };
        let (name, why) = (text("name"), text("why"));
        case.remove("fault");
        let question = serde_json::from_value(serde_json::Value::Object(case))
            .map_err(|error| serde::de::Error::custom(format!("{name}: {error}")))?;
        Ok(WrittenCase { name, why, question })
    }
}

/// Reads all cases of the files that `tests/vectors/index.json` lists under a name that ends in `http_files`.
///
/// # Errors
/// If a file cannot be read, is malformed, or has another number of cases than in the index.
pub fn http_cases() -> Result<Vec<HttpCase>> {
    listed_cases(|index| {
        index.http_files.into_iter().chain(index.calendar_http_files).chain(index.concurrency_http_files).collect()
    })
}

/// Reads all cases of the files that `tests/vectors/index.json` lists under `pause_files`.
///
/// # Errors
/// If a file cannot be read, is malformed, or has another number of cases than in the index.
pub fn pause_cases() -> Result<Vec<HttpCase<PauseQuestion>>> {
    listed_cases(|index| index.pause_files)
}

fn listed_cases<Q: DeserializeOwned>(files: fn(Index) -> Vec<Listed>) -> Result<Vec<HttpCase<Q>>> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../vectors");
    let index: Index = read(&folder.join("index.json"))?;
    let mut cases = Vec::new();
    for Listed { file, cases: count } in files(index) {
        let path = fs::canonicalize(folder.join(&file))?;
        let written: Written<Q> = read(&path)?;
        if written.cases.len() != count {
            return Err(malformed(&path, "has not as many cases as the index says"));
        }
        let file = file.trim_end_matches(".json");
        cases.extend(written.cases.into_iter().map(|WrittenCase { name, why, question }| HttpCase {
            place: format!("{file}/{name}"),
            why,
            question,
        }));
    }
    Ok(cases)
}
