//! serde for policies: written as fields, and read as fields or as a policy string.

use super::Policy;
use crate::error::Error;
use core::fmt;
use core::time::Duration;
use serde::de::value::{MapAccessDeserializer, SeqAccessDeserializer};
use serde::de::{self, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// A policy as fields. Users store this form, such as in job queues, so it must stay readable.
#[derive(Serialize, Deserialize)]
#[serde(remote = "Policy", rename = "Policy", tag = "algorithm", rename_all = "snake_case", deny_unknown_fields)]
enum Fields {
    FixedWindow {
        limit: u64,
        #[serde(rename = "window_ms", with = "milliseconds")]
        window: Duration,
    },
    TokenBucket {
        capacity: u64,
        refill: u64,
        #[serde(rename = "refill_period_ms", with = "milliseconds")]
        refill_period: Duration,
    },
    SlidingWindow {
        limit: u64,
        #[serde(rename = "window_ms", with = "milliseconds")]
        window: Duration,
    },
}

/// Writes the algorithm and its fields: `{"algorithm": "fixed_window", "limit": 100, "window_ms": 60000}`.
impl Serialize for Policy {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        Fields::serialize(self, serializer)
    }
}

/// Reads what `Serialize` writes. Human-readable formats, such as JSON and TOML, can also hold a policy string with one
/// policy: `"sliding 100/minute"`. A string is validated at once, and fields when a limiter is created.
impl<'de> Deserialize<'de> for Policy {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Policy, D::Error> {
        if deserializer.is_human_readable() {
            deserializer.deserialize_any(StringOrFields)
        } else {
            read_fields(deserializer)
        }
    }
}

fn read_fields<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Policy, D::Error> {
    Ok(match Fields::deserialize(deserializer)? {
        Policy::TokenBucket { capacity, refill, refill_period } => {
            Policy::token_bucket(capacity, refill, refill_period)
        }
        window => window,
    })
}

struct StringOrFields;

impl<'de> Visitor<'de> for StringOrFields {
    type Value = Policy;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a policy string such as \"100/minute\", or an algorithm with its fields")
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<Policy, E> {
        text.parse().map_err(|error| match error {
            Error::PolicyCount { count: 2.., .. } => {
                E::custom(format_args!("{error}; write a list with one policy in each string, for a Vec<Policy>"))
            }
            _ => E::custom(error),
        })
    }

    fn visit_map<A: MapAccess<'de>>(self, fields: A) -> Result<Policy, A::Error> {
        read_fields(MapAccessDeserializer::new(fields))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, fields: A) -> Result<Policy, A::Error> {
        read_fields(SeqAccessDeserializer::new(fields))
    }
}

/// Writes durations as `window_ms` and `refill_period_ms`.
mod milliseconds {
    use core::time::Duration;
    use serde::{Deserialize, Deserializer, Serializer, ser::Error};

    pub(super) fn serialize<S: Serializer>(duration: &Duration, serializer: S) -> Result<S::Ok, S::Error> {
        match u64::try_from(duration.as_millis()) {
            Ok(ms) if duration.subsec_nanos().is_multiple_of(1_000_000) => serializer.serialize_u64(ms),
            _ => Err(S::Error::custom("duration must be whole milliseconds")),
        }
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Duration, D::Error> {
        u64::deserialize(deserializer).map(Duration::from_millis)
    }
}
